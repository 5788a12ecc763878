/**
 * The entry point of a pool thread. piscina loads it with require(). On Node 20, terminating a thread while
 * it requires an ES module crashes the process (`IsGraphAsync must be used on an instantiated module`), so
 * this file is CommonJS and loads the worker with import(). piscina awaits the export before it reports the
 * thread as ready.
 */
exports.default = import('./pool-worker.ts')
  .then(async ({ loadTasks, runTask }) => {
    await loadTasks();
    return runTask;
  })
  .catch(exitWith);

/** After a rejection, piscina may report the thread as ready, and then fail every task without the cause. */
function exitWith(error: unknown): Promise<never> {
  const { setImmediate } = require('node:timers') as typeof import('node:timers');
  setImmediate(() => {
    // The exit is needed only if a preloaded module handles uncaught errors.
    setImmediate(() => process.exit(1));
    throw error;
  });
  return new Promise(() => {});
}
