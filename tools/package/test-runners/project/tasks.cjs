module.exports = {
  add: async (tango, by) => (await tango.counter('counter')).add(by),
  hang: () => new Promise(() => {}),
  crash: (tango) => new Promise(() => void tango.map(7)),
};
