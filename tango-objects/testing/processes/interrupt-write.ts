/** Interrupts a thread in the middle of a write to a shared store, while it holds the write lock. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

type Write = (fd: number, bytes: Uint8Array, offset: number, length: number, at?: number) => number;

/**
 * Makes this thread's next write at a file offset stop after `share` of its bytes, and call `interrupt`. If
 * that returns, the write continues.
 */
export function interruptNextWrite(share: number, interrupt: () => void): void {
  const original: Write = fs.writeSync;
  const install = (writeSync: Write): void => {
    Object.assign(fs, { writeSync });
    syncBuiltinESMExports();
  };
  install((fd, bytes, offset, length, at) => {
    if (typeof at !== 'number') return original(fd, bytes, offset, length, at);
    install(original);
    const count = original(fd, bytes, offset, Math.max(1, Math.floor(share * length)), at);
    interrupt();
    return count;
  });
}
