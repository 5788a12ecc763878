/** What playback brings up to date, and what it passes on with each change. */
import type { LogReference } from '../records/log-reference.ts';
import type { Update } from '../records/record.ts';
import type { FrozenBytes, FrozenReferences } from './object-state.ts';
import type { EarlierRemovals } from './state-growth.ts';

/** Where a change takes effect. It may be kept, to read later what is there. */
export interface ApplyContext extends LogReference {}

/** A view. Throws nothing: an object keeps its failures to itself. */
export interface Player {
  /** Incarnation of the thread whose change was played last. */
  writer?: number | undefined;
  apply(update: Update, at: ApplyContext): unknown;
  state(): Uint8Array;
  restore(state: Uint8Array): void;
  /** As state(), but in steps; missing: the state is short. */
  freeze?(): FrozenBytes;
  /** As restore(), for a state in slices, each encoded. Nothing is changed before end(). */
  restoring?(): { take(slice: Uint8Array): void; end(): void };
  /** Places in the log that the view refers to; missing: none. */
  references?(): Iterable<LogReference>;
  /** As references(), of the view as it is now, up to thaw(); undefined: none. */
  frozenReferences?(): FrozenReferences | undefined;
  /** The update that puts the one at `at` into the log again; undefined: it is not known here. */
  relocated?(update: Update, at: LogReference): Update | undefined;
  /**
   * Estimates by how many bytes the update would grow the encoded state of the current view; see
   * state-growth.ts. undefined: unknown, as for a class of the application or a failed view. May read a value
   * from the log, so it must not be called in apply() or in a transaction body. The result includes
   * what the `earlier` updates free.
   */
  growthOf?(update: Update, earlier?: EarlierRemovals): number | undefined;
  /** The number of elements in the view, without catching up. O(1). undefined: it is not a collection. */
  count?(): number | undefined;
  /** The earliest expiry deadline in the view; Infinity if there is none. */
  nextDeadline?(): number;
  /** Up to `count` updates, each of which expires one entry whose deadline is at most `now`. */
  dueUpdates?(now: number, count: number): Update[];
}
