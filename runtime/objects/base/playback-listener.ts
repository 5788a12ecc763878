/** What a pass over the log reports. */

import type { Position, Procedure } from '../records/log.ts';
import type { Mark, RecordBatch } from '../records/record.ts';
import type { CheckpointIndex } from './checkpoint-index.ts';

/** What became of a record. */
export interface RecordOutcome {
  readonly committed: boolean;
  /** For a change by itself: what apply() returned. */
  readonly result: unknown;
}

export const COMMITTED: RecordOutcome = { committed: true, result: undefined };
export const ABORTED: RecordOutcome = { committed: false, result: undefined };
export const RETURNED_TRUE: RecordOutcome = { committed: true, result: true };

export interface PlaybackListener {
  /** An entry that was read from the log has been played. */
  played(batch: RecordBatch, outcomes: readonly RecordOutcome[]): void;
  /** Everything up to the mark at `position` is played, and nothing above it. */
  marked(mark: Mark, writer: number, position: Position): void;
  checkpointed(index: CheckpointIndex): void;
  /** False: an entry below the tail is needed, and a jump to a checkpoint would skip it. */
  mayJump(): boolean;
  /** The views are at `position`, far from the tail: ends when it makes sense to go on. */
  farBehind(position: Position): Procedure<void>;
}

export const NO_LISTENER: PlaybackListener = {
  played: () => {},
  marked: () => {},
  checkpointed: () => {},
  mayJump: () => true,
  *farBehind() {},
};
