require('./scenarios.cjs')(jest, async (name) => {
  // An adapter must accept the maps of a log that was opened before the reset.
  jest.resetModules();
  return require(name);
});
