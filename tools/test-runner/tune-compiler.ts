/** Reduces the CPU time that V8's compilers use in the test processes of the short run. */
import { setFlagsFromString } from 'node:v8';

export function tuneCompiler(): void {
  // Compiling baseline code in the background costs more than it saves while every core is busy.
  setFlagsFromString('--no-concurrent-sparkplug');
}
