// Increments random counters. Run it with: tangolog bench ./my-workload.mjs --clients 1,2 --keys 10,1000

/** @type {import('tangolog/bench').WorkloadDefinition<{ keys: number }>} */
export default {
  knobs: { keys: 1000 },
  async setUp({ tango, knobs }) {
    const map = await tango.map('counters');
    await Promise.all(Array.from({ length: knobs.keys }, (_, key) => map.set(key, 0)));
  },
  async client({ tango, knobs }) {
    const map = await tango.map('counters');
    const key = () => Math.floor(Math.random() * knobs.keys);
    return {
      call: () => map.update(key(), (count) => count + 1),
      callSync: () => map.updateSync(key(), (count) => count + 1),
    };
  },
  async verify({ tango, operations }) {
    const sum = (await tango.map('counters')).values().reduce((a, b) => a + b);
    if (sum !== operations) throw new Error(`increments were lost: ${sum} of ${operations}`);
  },
};
