/**
 * Moves a view onto the state that a checkpoint has stored. The view records its changes from the mark on.
 * They are applied again to new entries, which then replace the view's entries in one step.
 */
import type { Rebase } from '../../runtime/objects/base/table-state.ts';
import { SortedEntries } from '../collections/sorted-entries.ts';
import type { RankedEntries } from '../map/ranked-cursor.ts';
import { BEFORE_ALL_DEADLINES, type Cursor, type HeapEntries } from '../map/versioned-entries.ts';
import { EntryTable } from './entry-table.ts';
import { type Change, Overlay } from './overlay.ts';
import { SortedOverlay } from './sorted-overlay.ts';
import { DELETED, type Follower, type ViewEntries } from './table-access.ts';

/** The object that owns the entries. They are a plain collection while it is small, and else an Overlay. */
export interface TableHost<K, V> {
  entries(): ViewEntries<K, V>;
  replace(next: ViewEntries<K, V>): void;
  /** See Follow in table-access.ts. */
  follow?(next: ViewEntries<K, V>): Follower<K> | undefined;
}

/** The number of entries or changes that one step handles. */
const STEP_ITEMS_MAX = 256;

/** Returns the kind of overlay that suits `added`. */
export function overlayOn<K, V>(
  added: HeapEntries<K, V>,
  table: EntryTable | undefined,
): Overlay<K, V> {
  return added instanceof SortedEntries
    ? new SortedOverlay<K, V>(added, table)
    : new Overlay(added, table);
}

export class OverlayRebase<K, V> implements Rebase {
  readonly #host: TableHost<K, V>;
  /** The entries that record the changes. Undefined once the rebase is over, to release the old table. */
  #old: Overlay<K, V> | undefined;
  /** The entries at the mark, in case the checkpoint stores no table. Undefined if #isWrapper. */
  #atMark: Cursor<K, V> | undefined;
  /** Whether #old exists only to record the changes of a plain collection. */
  readonly #isWrapper: boolean;

  constructor(host: TableHost<K, V>) {
    this.#host = host;
    const entries = host.entries();
    this.#isWrapper = !(entries instanceof Overlay);
    const old: Overlay<K, V> =
      entries instanceof Overlay ? entries : overlayOn(entries as HeapEntries<K, V>, undefined);
    old.recorded = [];
    this.#old = old;
    if (this.#isWrapper) host.replace(old);
    else this.#atMark = old.cursor();
  }

  *onto(table: Uint8Array | undefined): Iterable<void> {
    const old = this.#old;
    if (old === undefined || (table === undefined && this.#isWrapper)) return;
    const empty = old.createEmpty();
    const next = table === undefined ? empty : overlayOn(empty, new EntryTable(table));
    if (table === undefined) yield* fill(next, this.#atMark!);
    this.#atMark = undefined;
    const follower = this.#host.follow?.(next);
    yield* follower?.build() ?? [];
    let count = 0;
    for (let changes = old.recorded ?? []; changes.length > 0; changes = old.recorded ?? []) {
      old.recorded = [];
      for (const change of changes) {
        for (const _key of replay(change, next, follower))
          if (++count % STEP_ITEMS_MAX === 0) yield;
        if (++count % STEP_ITEMS_MAX === 0) yield;
      }
    }
    // Do not yield between finding no more changes and the switch. Give up during speculation, because an
    // open undo scope refers to the old entries.
    if (this.#old !== old || this.#host.entries() !== old || old.isSpeculating) return;
    this.#host.replace(next);
    follower?.switchOver();
    this.cancel();
  }

  cancel(): void {
    const old = this.#old;
    this.#old = this.#atMark = undefined;
    if (old === undefined) return;
    old.recorded = undefined;
    if (this.#isWrapper && this.#host.entries() === old) this.#host.replace(old.added);
  }
}

function* fill<K, V>(next: ViewEntries<K, V>, cursor: Cursor<K, V>): Iterable<void> {
  for (let count = 1; cursor.advance(BEFORE_ALL_DEADLINES); count++) {
    next.set(cursor.key, cursor.value, cursor.version, cursor.deadline);
    if (count % STEP_ITEMS_MAX === 0) yield;
  }
}

const NO_STEPS: readonly undefined[] = [];

/** Applies a recorded change. Returns the steps that report a deleted range to the follower. */
function replay<K, V>(
  change: Change<K>,
  next: ViewEntries<K, V>,
  follower: Follower<K> | undefined,
): Iterable<void> {
  switch (change.kind) {
    case 'key': {
      const { key, row } = change;
      if (row === DELETED) next.delete(key);
      else next.set(key, row.value as V, row.version, row.deadline);
      follower?.changed(key);
      return NO_STEPS;
    }
    case 'clear':
      next.clear();
      follower?.cleared();
      return NO_STEPS;
    case 'ranks':
      return deleteRanks(next as RankedEntries<K, V>, change.from, change.to, follower);
  }
}

function* deleteRanks<K, V>(
  next: RankedEntries<K, V>,
  from: number,
  to: number,
  follower: Follower<K> | undefined,
): Iterable<void> {
  const before = follower && next.cursor();
  next.deleteRanks(from, to);
  if (before === undefined) return;
  before.boundary = from;
  while (before.boundary < to && before.advance(BEFORE_ALL_DEADLINES))
    yield follower?.changed(before.key);
}
