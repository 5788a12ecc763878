/**
 * One look at a position: what the last replica of its chain holds. A value that is missing there is not
 * complete, and no reader may return it before it has been copied down.
 *
 *   at(position) ──▶ 'entry' ──▶ copy what `reader` has located ──▶ isValid()? ──▶ use the copy
 *
 * The projection may be replaced during the look. So nothing that was found counts, least of all that a
 * position is lost, until the projection has proved to be the latest one still.
 */
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { EntryReader } from '../../shared-memory/entry-reader.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';

/** 'undecided': not written, or not trimmed on every replica. readPosition() brings that to an end. */
export type Found = 'entry' | 'junk' | 'trimmed' | 'undecided';

export class Look {
  readonly #client: LogAccess;
  /** Has located the entry that was found. */
  reader!: EntryReader;
  /** Of that entry, in its storage unit or in the file. */
  address = 0;

  constructor(client: LogAccess) {
    this.#client = client;
  }

  /** Throws ERR_CORRUPT when every replica of `position` is lost. */
  at(position: Position): Found {
    const client = this.#client;
    for (;;) {
      const { map } = client;
      const found = this.#under(position);
      // AFTER the look: only now is it known that the unit was the last of the chain, and not wiped.
      if (found === 'entry' || (client.map === map && client.isCurrent)) {
        if (found !== 'lost') return found;
        throw lostError(client, position);
      }
      client.refreshProjection();
    }
  }

  /** As at(), with what `copy` has taken of an entry that proved valid afterwards. undefined: it was not. */
  read<T>(position: Position, copy: (reader: EntryReader, position: Position) => T | undefined) {
    for (;;) {
      const found = this.at(position);
      if (found !== 'entry') return found;
      const copied = copy(this.reader, position);
      if (copied !== undefined && this.reader.confirm(this.address) && this.isValid())
        return copied;
    }
  }

  /** AFTER what was found has been read, and confirmed by `reader`. False: look again. */
  isValid(): boolean {
    if (this.#client.isCurrent) return true;
    this.#client.refreshProjection();
    return false;
  }

  #under(position: Position): Found | 'lost' {
    const client = this.#client;
    const { memory } = client;
    // A prefix trim takes place in one step for every chain, whatever its units know of it yet.
    if (position < memory.sequencer.trimMark()) return 'trimmed';
    if (client.isEvicted(position)) return this.#inFile(position);
    const found = this.#inUnits(position);
    // AFTER the units: the window mark is raised before they drop a position.
    return found !== 'entry' && client.isEvicted(position) ? this.#inFile(position) : found;
  }

  #inFile(position: Position): Found {
    const { file } = this.#client.memory;
    assert(file !== undefined, 'a log with a window has a file');
    const found = file.at(position);
    this.reader = file.reader;
    this.address = position;
    return found;
  }

  #inUnits(position: Position): Found | 'lost' {
    const client = this.#client;
    const { map, memory } = client;
    const { chain } = map.extentOf(position);
    // At or above the tail nothing can be lost yet.
    if (chain.length === 0) return position < client.tail() ? 'lost' : 'undecided';
    const unit = chain[chain.length - 1];
    this.address = map.addressOf(position);
    this.reader = memory.unit(unit).reader;
    const outcome = memory.locate(unit, this.address, position);
    if (outcome === SlotOutcome.WRITTEN) return 'entry';
    if (outcome === SlotOutcome.JUNK) return 'junk';
    // It is trimmed for good only if no replica holds a value, or may yet.
    const isGone = (replica: number): boolean => {
      const there = memory.unit(replica).slots.look(this.address);
      return there === SlotOutcome.TRIMMED || there === SlotOutcome.JUNK;
    };
    return outcome === SlotOutcome.TRIMMED && chain.every(isGone) ? 'trimmed' : 'undecided';
  }
}

/** Every replica of `position` is gone: nothing can be said about it, and nothing is made up. */
export function lostError({ map }: LogAccess, position: Position): TangoError {
  const { from, to = 'the tail' } = map.rangeOf(position);
  const lost = `position=${position}, lost among positions [${from}, ${to})`;
  const text = `every replica of the position is lost: ${lost}`;
  return new TangoError('ERR_CORRUPT', text, { position, epoch: map.epoch });
}
