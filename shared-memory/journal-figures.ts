/** What the journal has done for a log. The thread with the pen writes it, for the stats of all threads. */
import { JOURNAL_FIGURES_OFFSET } from './sequencer-layout.ts';

/** Indexes of the figures. */
export const Figure = {
  SYNCS: 0,
  BYTES: 1,
  SLOWEST_MS: 2,
  FILE_BYTES: 3,
  /** Why the disk lacks the end of a closed log, such as DISK_FULL; 0: it does not. */
  LACKS_END: 4,
  /** Set to 1 by any thread, BEFORE its first change that does not wait for the disk. */
  TOLD_EARLY: 5,
  LAST_MS: 6,
} as const;

export function journalFiguresIn(sequencer: SharedArrayBuffer): Float64Array {
  return new Float64Array(sequencer, JOURNAL_FIGURES_OFFSET, Object.keys(Figure).length);
}
