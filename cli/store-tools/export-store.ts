/** Writes all objects of a store as lines of JSON (docs/store-tools.md). */
import { TangoError } from '../../actors/tango-error.ts';
import type { StoreShape } from '../../runtime/journal/store-shape.ts';
import { DIRECTORY_ID } from '../../runtime/objects/base/checkpoint-index.ts';
import type { Snapshot } from '../../runtime/objects/history/history.ts';
import type { NamedObject } from '../../runtime/objects/hosting/directory.ts';
import type { Tango } from '../../runtime/tango.ts';
import { UNIT_BYTES_MAX } from '../../shared-memory/unit-memory.ts';
import type { Fields } from '../../tango-objects/export/class-lines.ts';
import { classOfObject, isLocks } from '../../tango-objects/export/classes.ts';
import { firstLine, lastLine } from '../../tango-objects/export/export-marks.ts';
import { lineOf } from '../../tango-objects/export/json-lines.ts';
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
    const chunks = new Chunks(write);
    await chunks.add(lineOf(firstLine(sizesFor(shape, tango))));
    const missing: string[] = [];
    let objects = 0;
    for (const object of at.named()) {
      if (isLocks(object)) continue;
      try {
        await exportObject(at, object, chunks);
        objects++;
      } catch (error) {
        if (!(error instanceof TangoError) || error.code !== 'ERR_UNSUPPORTED') throw error;
        missing.push(`${JSON.stringify(object.name)} (${object.type}): ${error.message}`);
      }
    }
    await chunks.add(lineOf(lastLine(chunks.lines - 1)));
    await chunks.end();
    let otherEntries = 0;
    for await (const { streams } of tango.log.entries()) {
      if (streams.some((stream) => stream < DIRECTORY_ID)) otherEntries++;
    }
    return { objects, missing, otherEntries };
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

async function exportObject(at: Snapshot, object: NamedObject, chunks: Chunks): Promise<void> {
  const head = { object: object.name, class: object.type };
  const lines = await classOfObject(object).read(at, object);
  const before = chunks.lines;
  for await (const fields of lines) await chunks.add(lineOf({ ...head, ...fields }));
  if (chunks.lines === before) await chunks.add(lineOf(head));
}

/** Lines are short: one call for many of them. */
class Chunks {
  lines = 0;
  readonly #write: (text: string) => Promise<void>;
  #texts: string[] = [];
  #length = 0;

  constructor(write: (text: string) => Promise<void>) {
    this.#write = write;
  }

  async add(line: string): Promise<void> {
    this.lines++;
    this.#texts.push(line);
    this.#length += line.length;
    if (this.#length >= CHUNK_LENGTH) await this.end();
  }

  async end(): Promise<void> {
    const texts = this.#texts;
    this.#texts = [];
    this.#length = 0;
    // Two lines together may be longer than a string can be.
    if (texts.length === 1) return this.#write(texts[0]);
    const last = texts.pop();
    if (texts.length > 0) await this.#write(texts.join(''));
    if (last !== undefined) await this.#write(last);
  }
}
