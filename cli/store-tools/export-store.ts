/** Writes all objects of a store as lines of JSON (docs/store-tools.md). */
import type { StoreShape } from '../../runtime/journal/store-shape.ts';
import { DIRECTORY_ID } from '../../runtime/objects/base/checkpoint-index.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import type { Tango } from '../../runtime/tango.ts';
import { UNIT_BYTES_MAX } from '../../shared-memory/unit-memory.ts';
import type { Fields } from '../../tango-objects/export/class-lines.ts';
import { exportLines } from '../../tango-objects/export/export-lines.ts';
import { isLocks } from '../../tango-objects/watching/object-info.ts';
import { withStored } from './stored-log.ts';

/** Characters that are written at once. */
const CHUNK_LENGTH = 64 * 1024;

export interface Exported {
  readonly objects: number;
  /** What could not be exported, a sentence each. */
  readonly missing: readonly string[];
  /** Entries in streams of the application's own: no objects, and not exported. */
  readonly otherEntries: number;
}

/** `write` is called with whole lines. Errors: see withStored. */
export function exportStore(
  directory: string,
  write: (text: string) => Promise<void>,
): Promise<Exported> {
  return withStored(directory, async (at, tango, { shape }) => {
    const objects = at.named().filter((object) => !isLocks(object));
    const missing: string[] = [];
    const leftOut = ({ name, type }: NamedObject, { message }: Error): void => {
      missing.push(`${JSON.stringify(name)} (${type}): ${message}`);
    };
    const lines = exportLines({ source: at, objects, sizes: sizesFor(shape, tango), leftOut });
    let chunk = '';
    for await (const line of lines) {
      // BEFORE they are joined: two lines together may be longer than a string can be.
      if (chunk.length + line.length > CHUNK_LENGTH) {
        await write(chunk);
        chunk = '';
      }
      chunk += line;
    }
    await write(chunk);
    let otherEntries = 0;
    for await (const { streams } of tango.log.entries()) {
      if (streams.some((stream) => stream < DIRECTORY_ID)) otherEntries++;
    }
    return { objects: objects.length - missing.length, missing, otherEntries };
  });
}

/** What the store was made with; more memory if it was open with more, and has filled it. */
function sizesFor(shape: StoreShape, { handle }: Tango): Fields {
  const { entryBytesMax, storageUnits, replicas, backpointers } = shape;
  const { sizes } = handle.buffers;
  const needed = (sizes.storageUnits * sizes.logBytes * replicas) / storageUnits;
  // What fills a log does not leave room for a checkpoint.
  const logBytes = needed > shape.logBytes ? Math.min(2 * needed, UNIT_BYTES_MAX) : shape.logBytes;
  return { logBytes, entryBytesMax, storageUnits, replicas, backpointers };
}
