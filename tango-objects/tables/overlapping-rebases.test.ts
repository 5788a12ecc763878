/** Tests that a rebase finishes although checkpoints and changes arrive faster than its steps run. */
import { deepStrictEqual } from 'node:assert';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { withoutSharing } from '../../runtime/objects/base/index-memory.ts';
import type { Steps } from '../../runtime/objects/base/table-state.ts';
import { until } from '../../shared-memory/testing/within.ts';
import { contentOf } from '../base/stored-value.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { mapCursor, NEVER } from '../collections/versioned-entries.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import { OpenedLogs, viewsOf } from '../testing/support/opened-logs.ts';
import type { ViewEntries } from './table-access.ts';
import { EntryTableHooks } from './table-hooks.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const rebases = withCaseFilter(suite('overlapping rebases'));
const logs = new OpenedLogs({ logBytes: 32 * 2 ** 20, compaction: false, link: 'direct' });
const KEYS = 300;
const ROUNDS_MAX = 500;

rebases.after.each(() => logs.close());

class View {
  entries: ViewEntries<number, number> = new KeyedMap();
  readonly hooks = new EntryTableHooks<number, number>({
    entries: () => this.entries,
    replace: (next) => {
      this.entries = next;
    },
  });

  fill(count: number, value: number): void {
    for (let key = 0; key < count; key++) this.entries.set(key, value, value, NEVER);
  }

  /** Returns the steps of a rebase that begins now. */
  mark(hasTable: boolean): Steps {
    const table = new Uint8Array(Buffer.concat([...this.hooks.freezeTable().pieces]));
    return this.hooks.startRebase().onto(hasTable ? table : undefined, withoutSharing);
  }

  pairs(): number[][] {
    return [...mapCursor(this.entries.cursor(), ({ key, value }) => [key, contentOf(value)])];
  }
}

function storedOf(map: object): ViewEntries<number, unknown> {
  return (map as { stored: ViewEntries<number, unknown> }).stored;
}

rebases('a rebase catches up with more changes per step than a step normally handles', () => {
  const view = new View();
  const steps = view.mark(true);
  view.fill(1000, 0);
  let count = 0;
  for (const _step of steps) {
    assert.ok(++count < 10, 'the backlog shrinks');
    view.fill(1000, count);
  }
  assert.ok(view.entries.rows);
  assert.is(view.entries.get(999), count);
});

rebases('a burst of changes does not lengthen the steps of a rebase', () => {
  const view = new View();
  const steps = view.mark(true);
  view.fill(1000, 0);
  steps.next();
  view.fill(3000, 1);
  assert.ok([...steps].length > 4000 / 20);
  assert.equal([view.entries.rows !== undefined, view.entries.get(2999)], [true, 1]);
});

rebases('a later rebase keeps recording when an earlier rebase switches the view', () => {
  for (const forms of [0b00, 0b01, 0b10, 0b11]) {
    const view = new View();
    view.fill(3, 0);
    Array.from(view.mark(true));
    const first = view.mark((forms & 1) !== 0);
    view.fill(4, 1);
    const second = view.mark((forms & 2) !== 0);
    view.entries.delete(0);
    Array.from(first);
    view.fill(2, 2);
    Array.from(second);
    assert.is(view.pairs().join(' '), '1,2 2,1 3,1 0,2');
    assert.is(view.entries.rows?.table.size, (forms & 2) !== 0 ? 4 : undefined);
  }
});

rebases('a slow index does not keep a view from switching to new tables', async () => {
  const tango = await logs.open();
  const slow = (value: number): number => {
    for (const endMs = performance.now() + 0.2; performance.now() < endMs;);
    return value;
  };
  const map = await tango.map<number, number>('map', { indexes: { slow } });
  await Promise.all(Array.from({ length: KEYS }, (_, key) => map.set(key, -1)));
  const tables = new Set<unknown>([undefined]);
  let round = 0;
  for (; tables.size <= 2; round++) {
    assert.ok(round < ROUNDS_MAX, 'the view switches while checkpoints continue');
    await map.set(KEYS + round, round);
    await tango.checkpoint();
    tables.add(storedOf(map).rows?.table);
  }
  await until('the rebases', () => viewsOf(tango).largeViews.running === 0);
  assert.is(storedOf(map).rows?.table.size, KEYS + round, 'the view ends on the newest table');
  for (let i = 0; i < round; i++) deepStrictEqual(map.find('slow', i), [[KEYS + i, i]]);
});

rebases.run();
