/**
 * Lowers the table threshold for this process and its children, and counts what the maps, sorted maps and
 * sets of this thread do with tables. Without the counts, a test could pass because no table ever existed.
 */
import * as assert from 'uvu/assert';
import {
  TABLE_HOOKS,
  type TableBacked,
  type TableHooks,
} from '../../../runtime/objects/base/table-state.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { TangoMap } from '../../map/tango-map.ts';
import { TangoSortedMap } from '../../map/tango-sorted-map.ts';
import { TangoSet } from '../../set/tango-set.ts';
import type { Tango } from '../../tango.ts';

/** `rebased` counts the views that moved onto a table, and `shrunk` the views that left their table. */
export type TableEvent = 'restored' | 'rebased' | 'shrunk';

const counts = new Map<TableEvent, number>();
/** The rebases of each view that are not over yet. One may wait while another is running. */
const rebasing = new WeakMap<object, Set<object>>();

for (const type of [TangoMap, TangoSortedMap, TangoSet]) {
  const prototype = type.prototype as TableBacked;
  const original = prototype[TABLE_HOOKS];
  prototype[TABLE_HOOKS] = function () {
    const hooks = original?.call(this);
    return hooks && observe(this, hooks);
  };
}

/** Sets the threshold of the logs that are opened from now on. */
export function setTableThreshold(bytes: number): void {
  process.env.TANGOLOG_TEST_TABLE_BYTES = String(bytes);
}

/** Throws unless each of the events has occurred since the previous call. */
export function expectTableEvents(...events: readonly TableEvent[]): void {
  const missing = events.filter((event) => !counts.has(event));
  const seen = JSON.stringify(Object.fromEntries(counts));
  counts.clear();
  assert.equal(missing, [], `tables were used: counts=${seen}`);
}

/** Throws unless some view has been restored from a table, or rebased onto one. */
export function expectAnyTable(): void {
  expectTableEvents(counts.has('rebased') ? 'rebased' : 'restored');
}

/** Resolves once the client has played the log, and the rebase of its view `object` is over. */
export async function rebased(tango: Tango, object: object): Promise<void> {
  await tango.sync();
  await until('the rebase is over', () => !rebasing.get(object)?.size);
}

function observe(object: object, hooks: TableHooks): TableHooks {
  const count = (event: TableEvent) => counts.set(event, (counts.get(event) ?? 0) + 1);
  return {
    countBytes: (enough) => hooks.countBytes(enough),
    replacedShare: () => hooks.replacedShare(),
    freezeTable: () => hooks.freezeTable(),
    restoringTable(...args) {
      count('restored');
      return hooks.restoringTable(...args);
    },
    startRebase() {
      const rebase = hooks.startRebase();
      rebasing.set(object, (rebasing.get(object) ?? new Set<object>()).add(rebase));
      return {
        *onto(table, ...rest) {
          yield* rebase.onto(table, ...rest);
          count(table === undefined ? 'shrunk' : 'rebased');
        },
        cancel() {
          rebasing.get(object)?.delete(rebase);
          rebase.cancel();
        },
      };
    },
  };
}
