/** Puts what a log holds into batches: the next decided positions, in order, for a store's file. */
import { footprintMax } from '../../actors/log-memory.ts';
import { TangoError } from '../../common/tango-error.ts';
import { entryFootprint } from '../../shared-memory/entry-layout.ts';
import type { LogAccess } from '../log/log-access.ts';
import { Look } from '../log/look.ts';
import { Absent, BATCH_HEADER_BYTES, BatchWriter } from './batch.ts';
import type { JournalWriter } from './journal-writer.ts';

/** Small beside a segment, and large enough that its sync costs little. */
const BATCH_BYTES_MAX = 256 * 1024;
/** Opening verifies the first batch of every segment, so that batch ends once it has this many bytes. */
export const FIRST_BATCH_BYTES = 16 * 1024;

export class LogBatches {
  readonly batch: BatchWriter;
  /** How many of the trimmed positions the batch has. */
  trimmed = 0;
  /** How many positions of all batches so far were found trimmed. */
  trimmedPositions = 0;
  /** The highest incarnation that has written any of it. */
  writtenBy = 0;
  readonly #client: LogAccess;
  readonly #look: Look;
  readonly #segmentBytes: number;
  /** There is more, and it may need a segment of its own. */
  #lacksRoom = false;

  constructor(client: LogAccess, segmentBytes: number) {
    this.#client = client;
    this.#segmentBytes = segmentBytes;
    const largest = footprintMax(client.memory.sizes) + BATCH_HEADER_BYTES;
    this.batch = new BatchWriter(Math.min(segmentBytes, Math.max(largest, BATCH_BYTES_MAX)));
    this.#look = new Look(client);
  }

  /**
   * What follows on the last batch of `writer`, below `end`, up to the first undecided position; `isLast`:
   * those are junk. `trimmed`: positions that the file has, and that hold nothing any more.
   */
  collect(writer: JournalWriter, end: number, isLast = false, trimmed: Iterable<number> = []) {
    this.#fill(writer.mark, writer.roomFor(0), end, isLast, trimmed);
    if (this.batch.positions > 0 || !this.#lacksRoom) return;
    this.#fill(writer.mark, writer.roomFor(Number.POSITIVE_INFINITY), end, isLast, trimmed);
  }

  #fill(from: number, room: number, end: number, isLast: boolean, trimmed: Iterable<number>): void {
    this.batch.begin(room);
    this.trimmed = 0;
    this.#lacksRoom = false;
    for (const position of trimmed) {
      this.#lacksRoom = !this.batch.addTrimmed(from - position);
      if (this.#lacksRoom) return;
      this.trimmed++;
    }
    let position = from;
    const enough = room === this.#segmentBytes ? FIRST_BATCH_BYTES : Number.POSITIVE_INFINITY;
    while (position < end && this.batch.bytes < enough && this.#add(position, isLast)) position++;
  }

  #add(position: number, isLast: boolean): boolean {
    for (;;) {
      const found = this.#found(position);
      if (found === 'junk') return this.#addAbsent(Absent.JUNK);
      if (found === 'trimmed') {
        const isAdded = this.#addAbsent(Absent.TRIMMED);
        if (isAdded) this.trimmedPositions++;
        return isAdded;
      }
      if (found === 'lost') return this.#addAbsent(Absent.LOST);
      if (found === 'undecided') return isLast && this.#addAbsent(Absent.JUNK);
      const { reader, address } = this.#look;
      const { backpointers } = this.#client.memory.sizes;
      const bytes = entryFootprint(reader.payloadBytes, reader.streamCount, backpointers);
      if (!this.batch.addEntry(reader.bytes, reader.entryOffset, bytes)) {
        this.#lacksRoom = true;
        return false;
      }
      // The bytes were copied first: they are what is checked, and what is written.
      const { writerThread } = reader;
      if (reader.confirm(address) && this.#look.isValid()) {
        this.writtenBy = Math.max(this.writtenBy, writerThread);
        return true;
      }
      this.batch.takeBack(bytes);
    }
  }

  #addAbsent(what: Absent): boolean {
    this.#lacksRoom = !this.batch.addAbsent(what);
    return !this.#lacksRoom;
  }

  #found(position: number) {
    try {
      return this.#look.at(position);
    } catch (error) {
      // Damage in the file must fail a backup: the copy would hide it behind valid checksums.
      const isCorrupt = error instanceof TangoError && error.code === 'ERR_CORRUPT';
      if (isCorrupt && !this.#client.isEvicted(position)) return 'lost';
      throw error;
    }
  }
}
