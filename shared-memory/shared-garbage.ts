/**
 * Makes V8 collect SharedArrayBuffers that this thread no longer uses. Such a buffer is freed only when every
 * thread that has seen it has run a full collection. V8 does not count shared memory towards its limits, so a
 * thread that allocates little would never run one.
 */

/** A collection is requested once this much shared memory may have become garbage. */
const GARBAGE_BYTES_MAX = 32 * 2 ** 20;
/** V8 starts an incremental collection when ordinary buffers have grown by more than 64 MiB. */
const PRESSURE_BYTES = 65 * 2 ** 20;

let garbageBytes = 0;

/** Call AFTER dropping the references to `bytes` of shared memory. */
export function noteSharedGarbage(bytes: number): void {
  garbageBytes += bytes;
  if (garbageBytes < GARBAGE_BYTES_MAX) return;
  garbageBytes = 0;
  try {
    // The buffer is never written, so it uses address space but no memory.
    Buffer.allocUnsafeSlow(PRESSURE_BYTES);
  } catch {
    // V8 has run a collection before it gave up on the allocation.
  }
}
