/** The shared memory of a new log, or which option to lower. */
import {
  allocateLog,
  type LogBuffers,
  type LogSizes,
  mailboxBytes,
} from '../../actors/log-memory.ts';
import { memoryError } from '../log/memory-error.ts';

const MIB = 1024 * 1024;

/** Throws ERR_OUT_OF_MEMORY with advice; nothing of the log is kept then. */
export function allocateOrAdvise(sizes: LogSizes): LogBuffers {
  try {
    return allocateLog(sizes);
  } catch (error) {
    throw memoryError(error, adviceFor(sizes));
  }
}

/** Storage units take most of it, unless very many threads may attach. */
function adviceFor(sizes: LogSizes): string {
  const { logBytes, storageUnits, spareUnits, actorThreads, attachMax } = sizes;
  const units = (storageUnits + spareUnits) * logBytes;
  const mailboxes = mailboxBytes(sizes);
  const wanted = `it wants ${Math.ceil((units + mailboxes) / MIB)} MiB`;
  if (mailboxes > units) {
    return `${wanted}, lower attachMax=${attachMax} or actorThreads=${actorThreads - 1}`;
  }
  const each = `${storageUnits} storageUnits and ${spareUnits} spareUnits of that`;
  return `${wanted}, lower logBytes=${logBytes}, with ${each}`;
}
