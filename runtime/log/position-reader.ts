/**
 * Reads a position from the last replica of its chain, without waiting and without locks. An entry that has
 * not reached that replica is incomplete, and no reader may return it until it has been copied down the
 * chain. A position that has been evicted from memory is read from the store's file, which blocks.
 *
 *   at(position) ──▶ 'entry' ──▶ copy what `reader` has located ──▶ isValid()? ──▶ use the copy
 *
 * The projection may be replaced during the read. A result is therefore valid only if the projection is still
 * the latest afterwards. For 'entry', the caller checks that with isValid() after copying; at() checks it for
 * every other result.
 */
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { EntryReader } from '../../shared-memory/entry-reader.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { pause } from './procedure.ts';

/**
 * 'undecided' means unwritten in the last replica, or trimmed on only some replicas. readPosition() in
 * read.ts decides such a position.
 */
export type PositionState = 'entry' | 'junk' | 'trimmed' | 'undecided';
export type Range = [first: Position, end: Position];

export class PositionReader {
  readonly #client: LogAccess;
  /** The reader that has located the entry, after at() has returned 'entry'. */
  reader!: EntryReader;
  /** The address of that entry, in its storage unit or in the file. */
  address = 0;

  constructor(client: LogAccess) {
    this.#client = client;
  }

  /** Returns what `position` holds. Throws ERR_CORRUPT if every replica of the position is lost. */
  at(position: Position): PositionState {
    const client = this.#client;
    for (;;) {
      const { map } = client;
      const found = this.#find(position);
      // Check the projection AFTER the read, to know that the unit was last in its chain and not wiped.
      if (found === 'entry' || (client.map === map && client.isCurrent)) {
        if (found !== 'lost') return found;
        throw lostError(client, position);
      }
      client.refreshProjection();
    }
  }

  /**
   * Like at(), but returns the result of `copy` for an entry. Retries until the copy is confirmed as valid.
   * `copy` returns undefined if it detects an inconsistent entry itself.
   */
  read<T>(position: Position, copy: (reader: EntryReader, position: Position) => T | undefined) {
    for (;;) {
      const found = this.at(position);
      if (found !== 'entry') return found;
      const copied = copy(this.reader, position);
      if (copied !== undefined && this.reader.confirm(this.address) && this.isValid())
        return copied;
    }
  }

  /**
   * Call AFTER copying an entry and confirming it with `reader`. If it returns false, read the entry again.
   */
  isValid(): boolean {
    if (this.#client.isCurrent) return true;
    this.#client.refreshProjection();
    return false;
  }

  #find(position: Position): PositionState | 'lost' {
    const client = this.#client;
    const { memory } = client;
    // The trim mark makes a prefix trim atomic for all chains, even if some units have not been trimmed
    // yet.
    if (position < memory.sequencer.trimMark()) return 'trimmed';
    if (client.isEvicted(position)) return this.#inFile(position);
    const found = this.#inUnits(position);
    // Check for eviction again AFTER the units: the window mark is raised before they drop a position.
    return found !== 'entry' && client.isEvicted(position) ? this.#inFile(position) : found;
  }

  #inFile(position: Position): PositionState {
    const { file } = this.#client.memory;
    assert(file !== undefined, 'a log with a window must have a file');
    const found = file.at(position);
    this.reader = file.reader;
    this.address = position;
    return found;
  }

  #inUnits(position: Position): PositionState | 'lost' {
    const client = this.#client;
    const { map, memory } = client;
    const { chain } = map.extentOf(position);
    // A position at or above the tail cannot be lost, because nothing has been written there.
    if (chain.length === 0) return position < client.tail() ? 'lost' : 'undecided';
    const unit = chain[chain.length - 1];
    this.address = map.addressOf(position);
    this.reader = memory.unit(unit).reader;
    const outcome = memory.locate(unit, this.address, position);
    if (outcome === SlotOutcome.WRITTEN) return 'entry';
    if (outcome === SlotOutcome.JUNK) return 'junk';
    // The position counts as trimmed only if no replica holds an entry or could still accept one.
    const isGone = (replica: number): boolean => {
      const state = memory.unit(replica).slots.stateOf(this.address);
      return state === SlotOutcome.TRIMMED || state === SlotOutcome.JUNK;
    };
    return outcome === SlotOutcome.TRIMMED && chain.every(isGone) ? 'trimmed' : 'undecided';
  }
}

/** The error for a position whose replicas are all gone. It is never reported as junk or as trimmed. */
export function lostError({ map }: LogAccess, position: Position): TangoError {
  const { from, to = 'the tail' } = map.rangeOf(position);
  const lost = `position=${position}, range=[${from}, ${to})`;
  const text = `every replica of the position is lost: ${lost}`;
  return new TangoError('ERR_CORRUPT', text, { position, epoch: map.epoch });
}

/** The number of positions to check before yielding to other work. */
const POSITIONS_PER_SLICE = 4096;

/**
 * Counts the trimmed positions in [from, to). Applications mostly trim their oldest entries, so the scan
 * runs backwards and reads those positions last, when their state is most up to date. A backup or a
 * migration compares counts to detect a concurrent trim. `into` receives the trimmed ranges, highest first.
 */
export function* countTrimmed(client: LogAccess, from: Position, to: Position, into?: Range[]) {
  const reader = new PositionReader(client);
  let count = 0;
  for (let position = to - 1; position >= from; position = client.before(position)) {
    if ((to - position) % POSITIONS_PER_SLICE === 0) yield* pause(0);
    if (!isTrimmed(reader, position)) continue;
    const end = position + 1;
    if (position < client.memory.sequencer.trimMark()) position = from;
    count += end - position;
    if (into?.at(-1)?.[0] === end) into.at(-1)![0] = position;
    else into?.push([position, end]);
  }
  return count;
}

function isTrimmed(reader: PositionReader, position: Position): boolean {
  try {
    return reader.at(position) === 'trimmed';
  } catch (error) {
    // A lost position does not count as trimmed.
    if (error instanceof TangoError && error.code === 'ERR_CORRUPT') return false;
    throw error;
  }
}
