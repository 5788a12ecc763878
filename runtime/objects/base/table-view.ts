/** The runtime's side of one view that implements the hooks in table-state.ts. */

import { unknownFormat } from '../../../common/unknown-format.ts';
import { noteSharedGarbage } from '../../../shared-memory/shared-table.ts';
import type { LogReference } from '../records/log-reference.ts';
import type { EncodedBytes } from '../values/value-format.ts';
import type { Section } from './checkpoint-index.ts';
import { encodeTable, type FrozenBytes, tableIn, versionOfState } from './object-state.ts';
import type { ViewVersion } from './object-version.ts';
import {
  APPLY_TO_TABLE,
  type Rebase,
  TABLE_HOOKS,
  type TableBacked,
  type TableHooks,
  type TableRestoring,
} from './table-state.ts';

/** Returns undefined if the object's class has no table hooks. */
export function tableViewOf(object: object): TableView | undefined {
  return TABLE_HOOKS in object ? new TableView(object as TableBacked) : undefined;
}

/** Starts to restore a view from a state of the form TABLE. Throws if the view cannot read the state. */
export function restoringTableOf(
  view: TableView | undefined,
  state: Uint8Array,
  viewVersion: ViewVersion,
): TableRestoring {
  const [version] = viewVersion.checkState(versionOfState(state));
  const restoring = view?.tryRestoring(state, version);
  if (restoring === undefined) throw unknownFormat('state', 'form=table');
  return restoring;
}

export class TableView {
  readonly #object: TableBacked;
  /** The size of the view's table, or 0 if it has none. Read-only outside. */
  tableBytes = 0;
  /** The rebase that began at the last mark, until it runs or is cancelled. Read-only outside. */
  waiting: Rebase | undefined;
  /** The state that `waiting` will move to, if its checkpoint was played while another rebase was running. */
  waitingSection: Section | undefined;
  /** The rebase that is loading its table or running its steps. Read-only outside. */
  running: Rebase | undefined;
  /** The bytes of the updates played since the last mark. Playback adds to it. */
  playedBytes = 0;
  /** Playback calls onGrown() when `playedBytes` reaches this value. */
  notifiesAt = Number.POSITIVE_INFINITY;
  /** Called when the view may have become large. */
  onGrown = (): void => {};

  constructor(object: TableBacked) {
    this.#object = object;
  }

  get hasTable(): boolean {
    return this.tableBytes > 0;
  }

  /** See APPLY_TO_TABLE in table-state.ts. */
  tryApply(operation: EncodedBytes, at: LogReference): boolean {
    return this.#object[APPLY_TO_TABLE]?.(operation, at) ?? false;
  }

  /** Whether a checkpoint would store the state as a table. */
  isLarge(bytesMin: number): boolean {
    return (this.#hooks()?.stateBytes() ?? 0) >= bytesMin;
  }

  /**
   * Estimates the bytes that a new checkpoint would move from the heap into a table. Changes before the last
   * mark do not count, so a view that has missed a rebase does not cause one checkpoint after another.
   */
  newBytes(): number {
    return Math.min(this.playedBytes, this.#hooks()?.overlayBytes() ?? 0);
  }

  /** Captures the state as a table. Returns undefined if the state is smaller than `bytesMin`. */
  tryFreeze(bytesMin: number): FrozenBytes | undefined {
    const frozen = this.isLarge(bytesMin) ? this.#hooks()?.freezeTable() : undefined;
    return frozen && { pieces: encodeTable(frozen.pieces), thaw: () => frozen.thaw?.() ?? [] };
  }

  /** See restoringTableOf(). Returns undefined if this instance cannot read tables. */
  tryRestoring(state: Uint8Array, version?: number): TableRestoring | undefined {
    const restoring = this.#hooks()?.restoringTable(tableIn(state), version);
    if (restoring === undefined) return undefined;
    const { length } = state;
    const end = (): void => {
      restoring.end();
      this.tableBytes = length;
      // This accounts for the table in advance, because nothing reports when a snapshot is discarded.
      noteSharedGarbage(length);
      this.onGrown();
    };
    return { steps: restoring.steps, end };
  }

  /** Call BEFORE the state is replaced: the changes that a rebase has recorded no longer lead to it. */
  beforeRestore(): void {
    this.cancelRebases();
    this.tableBytes = 0;
    this.playedBytes = 0;
    if (Number.isFinite(this.notifiesAt)) this.notifiesAt = 0;
  }

  /** Call at a mark. */
  startRebase(): void {
    this.cancelWaiting();
    this.waiting = this.#hooks()?.startRebase();
  }

  /** Makes the waiting rebase the running one, which later marks do not cancel. */
  runWaiting(): void {
    this.running = this.waiting;
    this.waiting = this.waitingSection = undefined;
  }

  /** Returns the steps of `rebase`. Run a step only while it is still `running`. */
  *rebaseSteps(rebase: Rebase, state: Uint8Array | undefined): Generator<void, void> {
    yield* rebase.onto(state && tableIn(state));
    const released = this.tableBytes;
    this.tableBytes = state?.length ?? 0;
    this.endRunning();
    noteSharedGarbage(released);
  }

  cancelWaiting(): void {
    this.waiting?.cancel();
    this.waiting = this.waitingSection = undefined;
  }

  endRunning(): void {
    this.running?.cancel();
    this.running = undefined;
  }

  cancelRebases(): void {
    this.cancelWaiting();
    this.endRunning();
  }

  /** Returns undefined if this instance uses only slices. Must not be called during its construction. */
  #hooks(): TableHooks | undefined {
    return this.#object[TABLE_HOOKS]?.();
  }
}
