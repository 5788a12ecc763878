/** Helpers for measuring retained memory. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

/** Returns this thread's heap usage in bytes after a garbage collection. */
export function heapBytes(): number {
  collectGarbage();
  return process.memoryUsage().heapUsed;
}

/** Forces a garbage collection, which also unmaps the memory of closed logs. */
export function collectGarbage(): void {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  // Reset the flag. While it differs from the default, every new thread recompiles Node's built-in modules.
  setFlagsFromString('--no-expose-gc');
}
