/** Blocks this thread's event loop for `ms` milliseconds without using a core. */
export function block(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Blocks until another thread calls unblock() with the same buffer. */
export function blockUntilNotified(signal: SharedArrayBuffer): void {
  Atomics.wait(new Int32Array(signal), 0, 0);
}

export function unblock(signal: SharedArrayBuffer): void {
  const words = new Int32Array(signal);
  Atomics.store(words, 0, 1);
  Atomics.notify(words, 0);
}

/** Increments a count that several threads share. */
export function increment(counts: Int32Array, index: number): void {
  Atomics.add(counts, index, 1);
}
