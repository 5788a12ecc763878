/** Loads the table in a checkpoint into memory that all threads of the process share (protocol.md#tables). */
import { TableRequest } from '../../../actors/table-registry.ts';
import { allocateTable, SharedTable } from '../../../shared-memory/shared-table.ts';
import type { Section } from '../base/checkpoint-index.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import { corruptPartError, partAt } from '../records/large-record.ts';
import { type LogClient, memoryError, type Procedure, pause, TimeSlice } from '../records/log.ts';
import { PART_OVERHEAD_BYTES } from '../records/record.ts';

const POLL_MS = 0.1;
/**
 * A request is sent up to REQUESTS_MAX times, at this interval. Then the thread makes a copy of its own.
 * The requests span the two seconds that protocol.md#tables states.
 */
const REPEAT_MS = 250;
const REQUESTS_MAX = 8;

/**
 * Returns the state in `section`, which must be a table. Reads only the parts that no thread has read yet.
 * Throws ERR_TRIMMED, ERR_CORRUPT or ERR_OUT_OF_MEMORY.
 */
export function* loadTable(
  client: LogClient,
  loader: EntryLoader,
  section: Section,
): Procedure<Uint8Array> {
  const { parts } = section;
  const buffer = (yield* requestMemory(client, section)) ?? allocateOwn(client, section);
  const table = new SharedTable(buffer, parts.length);
  const timeSlice = new TimeSlice(client.context);
  for (let index = table.nextPart(); index !== undefined; index = table.nextPart()) {
    // tryLoadBytes() reuses one buffer. partAt() alone would produce garbage as large as the table.
    const position = parts[index];
    const part =
      loader.tryLoadBytes(position, PART_OVERHEAD_BYTES) ?? (yield* partAt(loader, position));
    if (!table.tryFill(index, part)) throw corruptPartError(position);
    if (timeSlice.isOver()) yield* timeSlice.next();
  }
  return table.bytes;
}

/** Returns the table's memory from a registry, or undefined if there is none or none answers. */
function* requestMemory(
  client: LogClient,
  { object, parts, bytes }: Section,
): Procedure<SharedArrayBuffer | undefined> {
  const { context, memory } = client;
  if (memory.tableChannel === undefined || client.ownTables() !== undefined) return undefined;
  // A request is lost if the registry's thread is still starting.
  const startedMs = context.now() + REPEAT_MS;
  while (memory.threads.hasStandIn(0) && context.now() < startedMs) yield* pause(1);
  const request = new TableRequest(memory.tableChannel, { object, position: parts[0], bytes });
  try {
    for (let sent = 0; sent < REQUESTS_MAX && request.poll() === undefined; sent++) {
      request.send();
      const endMs = context.now() + REPEAT_MS;
      while (request.poll() === undefined && context.now() < endMs) yield* pause(POLL_MS);
    }
    return request.poll();
  } finally {
    request.close();
  }
}

function allocateOwn(client: LogClient, { object, parts, bytes }: Section): SharedArrayBuffer {
  try {
    const id = { object, position: parts[0], bytes };
    return client.ownTables()?.bufferOf(id) ?? allocateTable(bytes);
  } catch (error) {
    throw memoryError(error, `a table needs ${bytes} bytes`);
  }
}
