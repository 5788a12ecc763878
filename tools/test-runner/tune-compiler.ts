/** Reduces the CPU time that V8's compilers use in the test processes of the short run. */
import { subscribe } from 'node:diagnostics_channel';
import { setFlagsFromString } from 'node:v8';
import type { Worker } from 'node:worker_threads';

/** V8's default for `--interrupt-budget` in Node 20. Later versions of Node do not have this flag. */
const DEFAULT_BUDGET = 66 * 1024;
const DELAYING_BUDGET = 400_000;

export function tuneCompiler(): void {
  // Compiling baseline code in the background costs more than it saves while every core is busy.
  if (!process.version.startsWith('v20.')) return setFlagsFromString('--no-concurrent-sparkplug');
  // Delay optimization, because most tests finish before it pays off. Restore the default while there are
  // threads: V8 rejects a code cache under other flags, so each would compile Node's modules and the library.
  let threads = 0;
  const setBudget = (change: number): void => {
    threads += change;
    setFlagsFromString(`--interrupt-budget=${threads > 0 ? DEFAULT_BUDGET : DELAYING_BUDGET}`);
  };
  setBudget(0);
  subscribe('worker_threads', (message) => {
    setBudget(1);
    (message as { worker: Worker }).worker.once('exit', () => setBudget(-1));
  });
}
