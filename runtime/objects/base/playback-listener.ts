/** What a pass over the log reports. */

import type { Position, Procedure } from '../records/log.ts';
import type { Mark, RecordBatch } from '../records/record.ts';
import type { CheckpointIndex } from './checkpoint-index.ts';

/** What became of a record. A change by itself has what apply() returned as its only result. */
export type RecordOutcome =
  | { readonly committed: true; readonly results: readonly unknown[] }
  | { readonly committed: false };

export const COMMITTED: RecordOutcome = { committed: true, results: [] };
export const ABORTED: RecordOutcome = { committed: false };
export const RETURNED_TRUE: RecordOutcome = { committed: true, results: [true] };

export function resultOf(outcome: RecordOutcome | undefined): unknown {
  return outcome?.committed ? outcome.results[0] : undefined;
}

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
