/** Allocates the shared memory of a new log. If that fails, the error names the option to lower. */
import {
  allocateLog,
  type LogBuffers,
  type LogSizes,
  mailboxBytes,
  nominalBytes,
} from '../../actors/log-memory.ts';
import { hostingThreads } from '../../actors/placement.ts';
import { UNIT_BYTES_MAX } from '../../shared-memory/unit-memory.ts';
import { memoryError } from '../log/memory-error.ts';

const MIB = 1024 * 1024;

/** The address space that a unit reserves if the full reservation fails. See smallUnitBytes(). */
const SMALL_UNIT_BYTES = 384 * MIB;

/**
 * Allocates the log's buffers, and retries with smaller units if address space is limited. Throws
 * ERR_OUT_OF_MEMORY if that fails too.
 */
export function allocateLogBuffers(given: LogSizes): LogBuffers {
  // Node reports the absence of a limit as 0, or as a number near 2^63 or 2^64.
  const memoryLimit = process.constrainedMemory?.();
  const sizes = memoryLimit > 0 && memoryLimit < 2 ** 53 ? { ...given, memoryLimit } : given;
  try {
    return allocateLog(sizes);
  } catch {
    try {
      return allocateLog(sizes, { unitBytesMax: smallUnitBytes(sizes) });
    } catch (error) {
      throw memoryError(error, adviceFor(sizes));
    }
  }
}

/**
 * Returns the bytes of address space that a unit reserves on the second attempt: SMALL_UNIT_BYTES, clamped to
 * between 1.5 and 6 times the log's nominal size. The log needs 1.5 times during a checkpoint.
 */
function smallUnitBytes(sizes: LogSizes): number {
  const forLimit = 1.5 * nominalBytes(sizes);
  return Math.min(UNIT_BYTES_MAX, Math.max(forLimit, Math.min(SMALL_UNIT_BYTES, 4 * forLimit)));
}

/** Names the options to lower. Storage units use most of the memory, unless `attachMax` is very large. */
function adviceFor(sizes: LogSizes): string {
  const { storageUnits, spareUnits, attachMax } = sizes;
  const logBytes = nominalBytes(sizes);
  const units = (storageUnits + spareUnits) * logBytes;
  const mailboxes = mailboxBytes(sizes);
  const wanted = `it needs ${Math.ceil((units + mailboxes) / MIB)} MiB`;
  if (mailboxes > units) {
    // Unlike the option, `sizes.actorThreads` includes the housekeeper's thread and the backend thread.
    return `${wanted}; lower attachMax=${attachMax} or actorThreads=${hostingThreads(sizes)}`;
  }
  const each = `${storageUnits} storageUnits and ${spareUnits} spareUnits of that size`;
  return `${wanted}; lower logBytes=${logBytes}, with ${each}`;
}
