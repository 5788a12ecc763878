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
import { type JournalWriter, StoreReplaced } from './journal-writer.ts';
import type { LogBatches } from './log-batches.ts';

export class JournalStep {
  readonly writer: JournalWriter;
  readonly batches: LogBatches;
  /** Never falls: as many positions may have been granted. */
  window = 0;
  readonly #client: LogClient;
  readonly #isInPlace: PlaceCheck;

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
  write(isClosed = false): void {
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
      const written = this.writer.write(batch, head);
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

  /** Tells all threads what the disk has. */
  tell(): void {
    const { sequencer, views } = this.#client.memory;
    sequencer.raiseDurableMark(this.writer.mark);
    views.ring(LOG_NEWS);
    sequencer.grantBelow(this.writer.mark + this.window);
  }
}
