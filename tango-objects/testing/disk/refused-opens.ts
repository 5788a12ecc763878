/** Helpers that make `open()` fail and that detect changes to a store. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';

/** Returns the name and digest of every file in the directory. */
export function digestsIn(directory: string): string[] {
  return readdirSync(directory).map((name) => {
    const bytes = readFileSync(join(directory, name));
    return `${name} ${createHash('sha1').update(bytes).digest('hex')}`;
  });
}

export function formatIn(directory: string): number {
  return readFileSync(join(directory, 'log')).readUInt32LE(12);
}

/** Rewrites the format number in a closed store's header. */
export function setFormat(directory: string, format: number): void {
  const path = join(directory, 'log');
  const header = readFileSync(path).subarray(0, 4096);
  header.writeUInt32LE(format, 12);
  header.writeUInt32LE(crc32(header.subarray(12)), 8);
  writeFileSync(path, header, { flag: 'r+' });
}

/** Runs `call` while every allocation of shared memory fails. */
export async function withoutMemory<T>(call: () => Promise<T>): Promise<T> {
  const real = globalThis.SharedArrayBuffer;
  globalThis.SharedArrayBuffer = new Proxy(real, {
    construct() {
      throw new RangeError('Array buffer allocation failed');
    },
  });
  try {
    return await call();
  } finally {
    globalThis.SharedArrayBuffer = real;
  }
}

/** Returns a signal that aborts when the next thread starts, which is in the middle of an `open()`. */
export function abortedAtNextThread(): AbortSignal {
  const controller = new AbortController();
  process.once('worker', () => controller.abort());
  return controller.signal;
}
