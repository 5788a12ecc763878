/** The shared memory of a new log, or which option to lower. */
import {
  allocateLog,
  type LogBuffers,
  type LogSizes,
  mailboxBytes,
  nominalBytes,
} from '../../actors/log-memory.ts';
import { UNIT_BYTES_MAX } from '../../shared-memory/unit-memory.ts';
import { memoryError } from '../log/memory-error.ts';

const MIB = 1024 * 1024;

/** Where the address space is limited, a unit reserves only this, or half as much again as its limit. */
const SMALL_UNIT_BYTES = 384 * MIB;

/** Throws ERR_OUT_OF_MEMORY with advice; nothing of the log is kept then. */
export function allocateOrAdvise(sizes: LogSizes): LogBuffers {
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

function smallUnitBytes(sizes: LogSizes): number {
  const forLimit = 1.5 * nominalBytes(sizes);
  return Math.min(UNIT_BYTES_MAX, Math.max(forLimit, Math.min(SMALL_UNIT_BYTES, 4 * forLimit)));
}

/** Storage units take most of it, unless very many threads may attach. */
function adviceFor(sizes: LogSizes): string {
  const { storageUnits, spareUnits, actorThreads, attachMax } = sizes;
  const logBytes = nominalBytes(sizes);
  const units = (storageUnits + spareUnits) * logBytes;
  const mailboxes = mailboxBytes(sizes);
  const wanted = `it wants ${Math.ceil((units + mailboxes) / MIB)} MiB`;
  if (mailboxes > units) {
    return `${wanted}, lower attachMax=${attachMax} or actorThreads=${actorThreads - 1}`;
  }
  const each = `${storageUnits} storageUnits and ${spareUnits} spareUnits of that`;
  return `${wanted}, lower logBytes=${logBytes}, with ${each}`;
}
