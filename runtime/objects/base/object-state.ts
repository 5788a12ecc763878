/**
 * The state of an object as a checkpoint stores it: what the object returned or, if it could not be asked,
 * an earlier state and the changes since.
 *
 *   STATE     slices
 *   HISTORY   one slice: the state before (encoded, or nothing) · changes with their places
 *
 *   slice     length (32 bits) · a value
 *
 * A tag comes first; if it includes REFERS, the lowest position of the log that the state refers to
 * follows. A state in many slices is neither encoded nor restored in one go: the thread does other work in
 * between.
 */

import { crc32 } from 'node:zlib';
import { TangoError } from '../../../common/tango-error.ts';
import { unknownFormat } from '../../../common/unknown-format.ts';
import type { Position } from '../records/log.ts';
import type { LogReference } from '../records/log-reference.ts';
import { NO_BYTES, type Update } from '../records/record.ts';
import { decodeValue, encodeValue } from '../values/value-codec.ts';
import { Role } from '../values/value-encoder.ts';

const STATE = 0;
const HISTORY = 1;
const REFERS = 2;
const LOWEST_BYTES = 8;
const LENGTH_BYTES = 4;
/** How many references are checked before a piece without bytes is returned, to let others run. */
const REFERENCES_AT_ONCE = 1024;
const NOTHING = new Uint8Array(0);

/** The operation, encoded, and its place. */
type Recorded = [bytes: Uint8Array, position: number, index: number, update: number, from: number];

/** A state that does not change while it is encoded, whatever happens to the view. */
export interface FrozenState {
  /** Each slice has a bounded number of elements. */
  readonly slices: Iterable<unknown>;
  /** Places in the log that the state refers to; undefined for a step that found none. If missing: none. */
  readonly references?: Iterable<LogReference | undefined>;
  /** Called once, when the state is not needed any more. Works in steps. */
  thaw?(): Iterable<void>;
}

/** As FrozenState, but for relocating what the state refers to. */
export type FrozenReferences = Pick<Required<FrozenState>, 'references' | 'thaw'>;

/** Builds a view anew from the slices of a state. The old view stays in use until end(). */
export interface Restoring {
  take(slice: unknown): void;
  end(): void;
}

/** For a state that is written as a single slice. Throws ERR_UNSUPPORTED for a second one. */
export function restoringWhole(restore: (state: unknown) => void): Restoring {
  const slices: unknown[] = [];
  return {
    take: (slice) => {
      if (slices.push(slice) > 1) throw unknownFormat('state', `slices=${slices.length}`);
    },
    end: () => restore(slices[0]),
  };
}

/** As FrozenState, but in bytes: joined, they are what encodeState() returns. Pieces may be empty. */
export interface FrozenBytes {
  readonly pieces: Iterable<Uint8Array>;
  thaw?(): Iterable<void>;
}

/** As in FrozenState: only the lowest position of each reference is needed. */
type References = Iterable<Pick<LogReference, 'from'> | undefined>;

/** A state in one slice. */
export function encodeState(state: unknown, what: string, references: References = []): Uint8Array {
  return joinedPieces(encodeFrozen({ slices: [state], references }, what));
}

/** Encodes slices one after the other. Throws ERR_INVALID_ARGUMENT for what cannot be encoded. */
export function* encodeFrozen(
  { slices, references = [] }: { slices: Iterable<unknown>; references?: References },
  what: string,
  role: Role = Role.VALUE,
): Iterable<Uint8Array> {
  let lowest = Number.POSITIVE_INFINITY;
  let seen = 0;
  for (const at of references) {
    if (at !== undefined && at.from < lowest) lowest = at.from;
    if (++seen % REFERENCES_AT_ONCE === 0) yield NOTHING;
  }
  yield headOf(STATE, lowest);
  for (const slice of slices) yield sliceOf(encodeValue(slice, what, role));
}

export function joinedPieces(pieces: Iterable<Uint8Array>): Uint8Array {
  const all = [...pieces];
  const whole = new Uint8Array(all.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of all) {
    whole.set(piece, at);
    at += piece.length;
  }
  return whole;
}

/** The lowest position of the log that the state refers to; Infinity: none. */
export function lowestOfState(state: Uint8Array): Position {
  if ((state[0] & REFERS) === 0) return Number.POSITIVE_INFINITY;
  return new DataView(state.buffer, state.byteOffset).getFloat64(1, true);
}

/** What a state is restored into. */
export interface Restorable {
  /** Makes the view as it was before its first change. */
  reset(): void;
  restoring(): Restoring;
  /** Applies an encoded operation. */
  apply(bytes: Uint8Array, at: LogReference): void;
}

/** Throws ERR_CORRUPT if the bytes are not a state. */
export function restoreState(bytes: Uint8Array, into: Restorable): void {
  if (isInSlices(bytes)) {
    const restoring = into.restoring();
    for (const slice of slicesIn(bytes)) restoring.take(slice);
    return restoring.end();
  }
  const [before, changes] = historyIn(bytes);
  if (before === undefined) into.reset();
  else restoreState(before, into);
  for (const [change, position, index, update, from] of changes) {
    into.apply(change, { position, index, update, from });
  }
}

/** An earlier state, if there is one, and the changes since. */
function historyIn(state: Uint8Array): [before: Uint8Array | undefined, changes: Recorded[]] {
  return slicesIn(state)[0] as [Uint8Array | undefined, Recorded[]];
}

function slicesIn(state: Uint8Array): unknown[] {
  const reader = new StateReader();
  const slices = Array.from(reader.read(state), (slice) => decodeValue(slice));
  reader.checkEnd();
  return slices;
}

/** Takes the bytes of a state as they arrive, and returns its slices. */
export class StateReader {
  #tag: number | undefined;
  /** Of an incomplete slice, and joined once it is complete: one slice may be all of a large state. */
  #rest: Uint8Array[] = [];
  #restBytes = 0;
  /** How many bytes there have to be before anything can be read. */
  #needed = 0;

  /** The slices that these bytes complete, still encoded; they refer to the bytes. */
  *read(bytes: Uint8Array): Iterable<Uint8Array> {
    this.#rest.push(bytes);
    this.#restBytes += bytes.length;
    if (this.#restBytes < this.#needed) return;
    let rest = this.#rest.length === 1 ? bytes : joinedPieces(this.#rest);
    for (;;) {
      const end = this.#endOfNext(rest);
      this.#needed = end;
      if (rest.length < end) break;
      if (this.#tag === undefined) this.#tag = checkTag(rest[0]);
      else yield rest.subarray(LENGTH_BYTES, end);
      rest = rest.subarray(end);
    }
    this.#rest = rest.length === 0 ? [] : [rest];
    this.#restBytes = rest.length;
  }

  /** Where the head or the next slice ends, or at least what tells that. */
  #endOfNext(rest: Uint8Array): number {
    if (this.#tag === undefined) return (rest[0] & REFERS) === 0 ? 1 : 1 + LOWEST_BYTES;
    if (rest.length < LENGTH_BYTES) return LENGTH_BYTES;
    return LENGTH_BYTES + new DataView(rest.buffer, rest.byteOffset).getUint32(0, true);
  }

  /** Throws ERR_CORRUPT if the bytes were not a complete state. */
  checkEnd(): void {
    if (this.#restBytes === 0 && this.#tag !== undefined) return;
    throw new TangoError('ERR_CORRUPT', 'a state is not intact');
  }
}

/** Given the first bytes of a state: whether a StateReader returns slices of the state, and not changes. */
export function isInSlices(state: Uint8Array): boolean {
  return (state[0] & ~REFERS) === STATE;
}

/** Stands in for an object whose class this thread does not have, or whose view has failed here. */
export class RecordedHistory {
  readonly #refers: boolean;
  #before: Uint8Array | undefined;
  #changes: Recorded[] = [];

  /** `refers`: the object may keep any of its places in the log, and this thread does not know which. */
  constructor(refers = false) {
    this.#refers = refers;
  }

  apply({ bytes, start, end, operation }: Update, at: LogReference): void {
    const own = bytes === NO_BYTES ? encodeValue(operation, 'the change') : bytes.slice(start, end);
    this.#changes.push([own, at.position, at.index, at.update, at.from]);
  }

  state(): Uint8Array {
    const content = encodeValue([this.#before, this.#changes], 'the changes of an object');
    let lowest = Number.POSITIVE_INFINITY;
    if (this.#before !== undefined) lowest = lowestOfState(this.#before);
    if (this.#refers) for (const [, , , , from] of this.#changes) lowest = Math.min(lowest, from);
    return joinedPieces([headOf(HISTORY, lowest), sliceOf(content)]);
  }

  /** Goes on with the changes that a checkpoint had: one within the other would become ever deeper. */
  restore(state: Uint8Array): void {
    [this.#before, this.#changes] = isInSlices(state) ? [state, []] : historyIn(state);
  }
}

/** The digest of a state that says nothing about the view: it was copied from the log, not asked for. */
export const NO_DIGEST = -1;

/** A state that is written into a checkpoint. */
export class EncodedState {
  readonly pieces: Uint8Array[] = [];
  length = 0;
  #crc = 0;

  /** The head is in the first piece that is not empty. */
  add(piece: Uint8Array): void {
    if (piece.length === 0) return;
    this.pieces.push(piece);
    this.length += piece.length;
    this.#crc = crc32(piece, this.#crc);
  }

  /** Equal views have equal digests. */
  get digest(): number {
    return isInSlices(this.pieces[0]) ? this.#crc : NO_DIGEST;
  }

  /** See lowestOfState(). */
  get lowest(): Position {
    return lowestOfState(this.pieces[0]);
  }
}

function checkTag(tag: number): number {
  const kind = tag & ~REFERS;
  if (kind === STATE || kind === HISTORY) return tag;
  throw unknownFormat('state', `tag=${tag}`);
}

function headOf(kind: number, lowest: Position): Uint8Array {
  if (lowest === Number.POSITIVE_INFINITY) return Uint8Array.of(kind);
  const head = new Uint8Array(1 + LOWEST_BYTES);
  head[0] = kind | REFERS;
  new DataView(head.buffer).setFloat64(1, lowest, true);
  return head;
}

function sliceOf(bytes: Uint8Array): Uint8Array {
  const slice = new Uint8Array(LENGTH_BYTES + bytes.length);
  new DataView(slice.buffer).setUint32(0, bytes.length, true);
  slice.set(bytes, LENGTH_BYTES);
  return slice;
}
