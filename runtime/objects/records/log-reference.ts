/**
 * Places in the log that a view keeps instead of the values there, which it reads on demand
 * (protocol.md#references: the index over the log). An entry is written once, so the value at a place never
 * changes. Before the place is trimmed, the view gets another one for the value (relocation.ts).
 */
import { TangoError } from '../../../common/tango-error.ts';
import type { EntryLoader } from './entry-loader.ts';
import type { Position, Procedure } from './log.ts';
import type { Update } from './record.ts';
import { changeAt, recordsIn } from './record-scan.ts';
import { APART_BYTES, type Signposts, signpostsInEntry, signpostsInParts } from './signposts.ts';

/** Where a change is in the log. */
export interface LogReference {
  /** The position of the entry. */
  readonly position: Position;
  /** The index of the record in its entry, from 0. */
  readonly index: number;
  /** The index of the change in its record, from 0: a transaction has several. */
  readonly update: number;
  /** The lowest position that it needs: below `position` if the change is in parts. */
  readonly from: Position;
}

/** The position of changes on trial, which have none yet: it is above every other. */
export const ON_TRIAL: Position = Number.MAX_SAFE_INTEGER;

export function isSamePlace(a: LogReference, b: LogReference): boolean {
  return a.position === b.position && a.index === b.index && a.update === b.update;
}

/** How much is kept of where changes are, in numbers: enough for some GB of the log. */
const KNOWN_MAX = 2 ** 21;
/** What an entry takes beside its signposts. */
const ENTRY_SIZE = 64;

/** Reads changes by their places. What that takes does not depend on how much lies beside them. */
export class ReferenceReader {
  readonly #loader: EntryLoader;
  /** Of the long entries, by position, and the records in parts, by position and index, read last. */
  readonly #known = new Map<Position | string, Signposts>();
  #knownSize = 0;
  /** What tryRead() has to wait for. */
  #open: Position = 0;

  constructor(loader: EntryLoader) {
    this.#loader = loader;
  }

  /** The change at `at`; undefined: read() has to wait for something. Throws ERR_TRIMMED, ERR_CORRUPT. */
  tryRead(at: LogReference): Update | undefined {
    const { position, index, update } = at;
    const known = this.#known.get(keyOf(at));
    if (known !== undefined) {
      const read = found(known.tryRead(this.#loader, isInParts(at) ? 0 : index, update), at);
      if (typeof read !== 'number') return read;
      this.#open = read;
      return undefined;
    }
    const payload = isInParts(at) ? undefined : this.#loader.tryLoadBytes(position);
    this.#open = position;
    if (payload === undefined) return undefined;
    if (payload.length > APART_BYTES) this.#know(at, signpostsInEntry(payload, position));
    return found(changeAt(recordsIn(payload, position), index, update), at);
  }

  /** As tryRead, but waits where it has to. */
  *read(at: LogReference): Procedure<Update> {
    for (;;) {
      if (isInParts(at) && !this.#known.has(keyOf(at))) {
        this.#know(at, found(yield* signpostsInParts(this.#loader, at.position, at.index), at));
      }
      const update = this.tryRead(at);
      if (update !== undefined) return update;
      yield* this.#loader.wait(this.#open);
    }
  }

  /** Forgets the oldest if that becomes too much. */
  #know(at: LogReference, signposts: Signposts): void {
    // Another read may have found them meanwhile.
    if (this.#known.has(keyOf(at))) return;
    this.#known.set(keyOf(at), signposts);
    this.#knownSize += signposts.size + ENTRY_SIZE;
    for (const [key, { size }] of this.#known) {
      if (this.#knownSize <= KNOWN_MAX || this.#known.size === 1) return;
      this.#known.delete(key);
      this.#knownSize -= size + ENTRY_SIZE;
    }
  }
}

function isInParts({ position, from }: LogReference): boolean {
  return from < position;
}

function keyOf(at: LogReference): Position | string {
  return isInParts(at) ? `${at.position}:${at.index}` : at.position;
}

function found<T>(one: T | undefined, { position, index, update }: LogReference): T {
  if (one !== undefined) return one;
  const text = `no change is at this place: position=${position}, index=${index}, update=${update}`;
  throw new TangoError('ERR_CORRUPT', text, { position });
}
