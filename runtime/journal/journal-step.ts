/**
 * One step of the journal, taken by the thread that has the pen:
 *
 *   next decided positions, in order ──▶ one batch ──▶ write ──▶ sync ──▶ durable mark
 */

import { assert } from '../../shared-memory/assert.ts';
import { Figure } from '../../shared-memory/journal-figures.ts';
import { LOG_NEWS } from '../../shared-memory/view-table.ts';
import type { LogClient } from '../log/log-client.ts';
import type { PlaceCheck } from './disk-folder.ts';
import { nextWindow } from './grant-windows.ts';
import { isFailedSync, isFull } from './journal-folder.ts';
import { type JournalWriter, StoreReplaced } from './journal-writer.ts';
import type { LogBatches } from './log-batches.ts';
import { shrinkStep } from './shrinking.ts';

/** How long the system's answer about free space is used, unless the file changes its size. */
const GROWTH_CACHE_MS = 100;

export class JournalStep {
  readonly writer: JournalWriter;
  readonly batches: LogBatches;
  /** Never falls: as many positions may have been granted. */
  window = 0;
  readonly #client: LogClient;
  readonly #isInPlace: PlaceCheck;
  /** By how many bytes the file could grow, when the system was asked, and the file's size then. */
  #growth = { bytes: 0, atMs: 0, size: -1 };
  /** When keepReserve() may try again after the disk has refused it. */
  #reserveRetryMs = 0;

  constructor(
    client: LogClient,
    writer: JournalWriter,
    batches: LogBatches,
    isInPlace: PlaceCheck,
  ) {
    this.#client = client;
    this.writer = writer;
    this.batches = batches;
    this.#isInPlace = isInPlace;
  }

  /** AFTER the pen was taken: goes on where its last holder has stopped. */
  takeOver(): void {
    const { journalPen } = this.#client.memory;
    this.writer.goOnFrom(journalPen.end);
    this.window = journalPen.window;
  }

  /** BEFORE the pen is freed. */
  handOver(): void {
    this.#client.memory.journalPen.setEnd(this.writer.end, this.window);
  }

  /** Puts what `batches` has collected on the disk. Throws the system's errors, and StoreReplaced. */
  write(isClosed = false, beginsSegment = false): void {
    const client = this.#client;
    const { sequencer, threads, journalFigures, sharedFile } = client.memory;
    const { batch } = this.batches;
    assert(this.writer.mark >= sequencer.durableMark(), 'what was told is not written over');
    // AFTER the entries: what was trimmed to make room for them is known to be trimmed where they are.
    const trimMark = sequencer.trimMark();
    const ahead = client.tail() - this.writer.mark - batch.positions;
    this.window = nextWindow(client.memory, this.window, ahead);
    const { mark: first } = this.writer;
    const hasNoTrims = this.batches.trimmed === 0 && sharedFile.trimsEnd() <= trimMark;
    const head = {
      trimMark,
      threads: threads.numbered(),
      window: isClosed ? 0 : this.window,
      hasNoTrims,
    };
    const startedMs = client.context.now();
    const bytes = client.outside(() => {
      const written = this.writer.write(batch, head, beginsSegment);
      // BEFORE it is acknowledged.
      if (!this.#isInPlace(this.writer.file)) throw new StoreReplaced();
      return written;
    });
    if (this.batches.trimmed > 0) sharedFile.noteTrims(this.writer.end.number, first);
    const ms = client.context.now() - startedMs;
    journalFigures[Figure.SYNCS]++;
    journalFigures[Figure.BYTES] += bytes;
    journalFigures[Figure.LAST_MS] = ms;
    journalFigures[Figure.SLOWEST_MS] = Math.max(journalFigures[Figure.SLOWEST_MS], ms);
    journalFigures[Figure.FILE_BYTES] = this.writer.bytes;
  }

  /** Takes one step of shrinking the file, and returns whether it was the last. Throws as write() does. */
  shrink(isClosed = false): boolean {
    const client = this.#client;
    return shrinkStep(this.writer, {
      writeEmpty: (beginsSegment) => {
        this.batches.collect(this.writer, this.writer.mark);
        this.write(isClosed, beginsSegment);
      },
      blocking: (call) => client.outside(call),
    });
  }

  /** Grows the file if less than the reserve for deletions is allocated and free. Only for the journal. */
  keepReserve(): void {
    const { writer } = this;
    const client = this.#client;
    if (writer.freeBytes(0) >= client.space.reserveBytes) return;
    if (client.context.now() < this.#reserveRetryMs) return;
    try {
      client.outside(() => writer.segments.grow());
      client.memory.journalFigures[Figure.FILE_BYTES] = writer.bytes;
    } catch (error) {
      if (!isFull(error as Error) || isFailedSync(error)) throw error;
      this.#reserveRetryMs = client.context.now() + GROWTH_CACHE_MS;
      // The cached free space of the disk may be out of date.
      this.#growth.size = -1;
    }
    this.publishFreeSpace();
  }

  /** Publishes how many bytes the file can still take. Only the journal knows that: not for callers. */
  publishFreeSpace(): void {
    const { writer } = this;
    const client = this.#client;
    const [atMs, size] = [client.context.now(), writer.bytes];
    if (size !== this.#growth.size || atMs >= this.#growth.atMs + GROWTH_CACHE_MS) {
      const { file } = writer;
      const bytes = file.growthMax && client.outside(() => file.growthMax?.(size));
      this.#growth = { bytes: bytes ?? Number.POSITIVE_INFINITY, atMs, size };
    }
    client.memory.usage.setDiskFree(writer.freeBytes(this.#growth.bytes));
  }

  /** Tells all threads what the disk has. */
  tell(): void {
    const { sequencer, views } = this.#client.memory;
    sequencer.raiseDurableMark(this.writer.mark);
    views.ring(LOG_NEWS);
    sequencer.grantBelow(this.writer.mark + this.window);
  }
}
