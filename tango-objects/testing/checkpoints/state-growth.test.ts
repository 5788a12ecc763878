/**
 * Tests the size and expiry hooks of `Player` by comparing estimates with the actual change in encoded
 * size.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { detachedObject } from '../../../runtime/objects/base/detached-binding.ts';
import type { ObjectPlayer } from '../../../runtime/objects/base/object-binding.ts';
import type { ObjectType } from '../../../runtime/objects/base/object-type.ts';
import {
  ALWAYS_ALLOWED,
  FREES_UNKNOWN,
  LOG_VALUE_WEIGHT,
  OBJECT_BYTES,
} from '../../../runtime/objects/base/state-growth.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { Directory } from '../../../runtime/objects/hosting/directory.ts';
import { recordBytes, type Update } from '../../../runtime/objects/records/record.ts';
import { updateOf, updateWith } from '../../../runtime/objects/records/record-writer.ts';
import { encodeKey } from '../../../runtime/objects/values/object-key.ts';
import { TangoCounter } from '../../counter/tango-counter.ts';
import * as job from '../../jobs/state/job-operation.ts';
import { TangoJobs } from '../../jobs/tango-jobs.ts';
import { TangoLedgers } from '../../ledgers/tango-ledgers.ts';
import { TangoList } from '../../list/tango-list.ts';
import { END_SESSION, LockTable, REQUEST } from '../../lock/lock-table.ts';
import * as map from '../../map/map-operation.ts';
import { TangoLogMap } from '../../map/tango-log-map.ts';
import { TangoMap } from '../../map/tango-map.ts';
import { TangoSortedMap } from '../../map/tango-sorted-map.ts';
import * as node from '../../namespace/node-operations.ts';
import { TangoNamespace } from '../../namespace/tango-namespace.ts';
import { TangoQueue } from '../../queue/tango-queue.ts';
import { TangoRegister } from '../../register/tango-register.ts';
import { TangoSet } from '../../set/tango-set.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const test = suite('state growth');
const ID = 7;
const NOW = 1_800_000_000_000;
const FIRST_POSITION = 100_000;
const text = (length: number, letter = 'x') => letter.repeat(length);
const user = (id: number) => ({
  identifier: id,
  displayName: `user ${id}`,
  roles: [{ name: 'a' }],
});

/** A detached view, to which operations are applied in their stored form. */
class View {
  readonly player: Required<ObjectPlayer>;
  readonly #log: Update[] = [];

  constructor(type: ObjectType<unknown>, ...operations: unknown[]) {
    const read = ({ position }: { position: number }) => this.#log[position - FIRST_POSITION];
    const { player } = detachedObject(type, ID, 'object', undefined, read);
    this.player = player as Required<ObjectPlayer>;
    for (const operation of operations) this.apply(updateFor(operation));
  }

  apply(update: Update): void {
    const position = FIRST_POSITION + this.#log.push(update) - 1;
    this.player.apply(update, { position, index: 0, update: 0, from: position });
    assert.is(this.player.failure(), undefined);
  }

  /**
   * Applies the operation and asserts that the estimate is within 10 %. `outsideState` is expected growth
   * outside the encoded state.
   */
  near(operation: unknown, outsideState = 0): void {
    const { estimate, real } = this.#measure(operation);
    const expected = real + outsideState;
    const isNear = Math.abs(Number(estimate) - expected) <= Math.abs(expected) / 10;
    assert.ok(isNear && expected !== 0, `estimate=${estimate}, expected=${expected}`);
  }

  /** Applies the operations, each of which must have exactly this estimate. */
  exactly(expected: number | undefined, ...operations: unknown[]): void {
    for (const operation of operations) {
      assert.is(this.#measure(operation).estimate, expected, JSON.stringify(operation));
    }
  }

  #measure(operation: unknown): { estimate: number | undefined; real: number } {
    const update = updateFor(operation);
    const before = this.player.state();
    const estimate = this.player.growthOf(update);
    assert.equal(this.player.state(), before, 'the estimate has changed the view');
    this.apply(update);
    return { estimate, real: this.player.state().length - before.length };
  }
}

function updateFor(operation: unknown): Update {
  return updateOf(ID, [encodeKey('k')], operation, () => 1);
}

function weighted(operation: unknown): number {
  return LOG_VALUE_WEIGHT * recordBytes(updateFor(operation));
}

for (const type of [TangoMap, TangoSortedMap, TangoLogMap]) {
  const inLog = (value: unknown) => (type === TangoLogMap ? weighted([map.SET, 'k', value]) : 0);

  test(`${type.typeName}: estimates growth and counts entries`, () => {
    const view = new View(type, [map.SET, 'a', user(1)]);
    view.near([map.SET, 'b', user(2)], inLog(user(2)));
    view.near([map.SET_UNTIL, 'c', text(20), NOW], inLog(text(20)));
    view.near([map.SET_IF_ABSENT, 'd', new Uint8Array(900)], inLog(new Uint8Array(900)));
    view.near([map.SET_IF_VERSION_UNTIL, 'e', text(50), undefined, NOW], inLog(text(50)));
    view.near([map.SET, 'a', text(3000)], inLog(text(3000)) - inLog(user(1)));
    view.near([map.SET, 'a', text(100)], inLog(text(100)) - inLog(text(3000)));
    view.exactly(0, [map.SET, 'a', text(100, 'y')], [map.SET_UNTIL, 'a', text(100), NOW]);
    view.exactly(0, [map.SET_IF_ABSENT, 'a', text(500)], [map.SET_IF_VERSION, 'z', 1, 5]);
    view.exactly(0, [map.TOUCH, 'b', NOW]);
    assert.is(view.player.count(), 5);
    view.near([map.DELETE, 'd'], -inLog(new Uint8Array(900)));
    view.near([map.EXPIRE, 'c', NOW], -inLog(text(20)));
    view.exactly(ALWAYS_ALLOWED, [map.DELETE, 'z'], [map.EXPIRE, 'e', NOW + 1]);
    if (type === TangoSortedMap) view.exactly(FREES_UNKNOWN, [map.CLEAR_RANGE, { gte: 'e' }, 0]);
    view.exactly(FREES_UNKNOWN, [map.CLEAR]);
    assert.is(view.player.count(), 0);
  });

  test(`${type.typeName}: a detached view reports its deadlines`, () => {
    const view = new View(type, [map.SET, 'forever', 0]);
    const { player } = view;
    assert.is(player.nextDeadline(), Infinity);
    for (let i = 0; i < 100; i++) view.apply(updateFor([map.SET_UNTIL, [i], 0, NOW + i]));
    assert.is(player.nextDeadline(), NOW);
    assert.equal([...player.dueUpdates(NOW - 1, 5), ...player.dueUpdates(NOW, 0)], []);
    assert.is(player.dueUpdates(NOW + 9, 3).length, 3);
    const due = player.dueUpdates(NOW + 1, 5);
    const keys = due.map((update) => update.keys);
    assert.equal(keys, [[encodeKey([0])], [encodeKey([1])]]);
    for (const update of due) view.apply(update);
    assert.is(player.nextDeadline(), NOW + 2);
    for (const update of player.dueUpdates(Infinity, 1000)) view.apply(update);
    assert.equal([player.count(), player.nextDeadline()], [1, Infinity]);
  });
}

test('a log map reads the old value from a real log', async () => {
  const logs = new OpenedLogs();
  try {
    const tango = await logs.open();
    const values = await tango.map('values', { values: 'log' });
    await values.set('k', text(3000));
    assert.ok(values.has('k'));
    const { directory, hosted } = viewsOf(tango);
    const player = hosted.healthy(directory.find('values')!.id);
    assert.is(player?.growthOf?.(updateFor([map.SET, 'k', text(3000, 'y')])), 0);
    assert.is(player?.growthOf?.(updateFor([map.SET, 'k', text(6000)])), 2000);
  } finally {
    await logs.close();
  }
});

test('counts property names that are used as data', () => {
  const dictionary = Object.fromEntries(Array.from({ length: 200 }, (_, i) => [text(30) + i, 1]));
  new View(TangoMap).near([map.SET, 'k', dictionary]);
});

test('set', () => {
  const [ADD, DELETE, CLEAR] = [0, 1, 2];
  const view = new View(TangoSet, [ADD, user(1)]);
  view.near([ADD, user(2)]);
  view.exactly(0, [ADD, user(2)]);
  assert.is(view.player.count(), 2);
  view.near([DELETE, user(2)]);
  view.exactly(ALWAYS_ALLOWED, [DELETE, user(2)]);
  view.exactly(FREES_UNKNOWN, [CLEAR]);
});

test('queue', () => {
  const [PUSH, SHIFT, CLEAR] = [0, 1, 2];
  const view = new View(TangoQueue, [PUSH, user(1)]);
  view.near([PUSH, user(2), text(100), 5]);
  view.near([SHIFT]);
  assert.is(view.player.count(), 3);
  view.exactly(FREES_UNKNOWN, [CLEAR]);
  view.exactly(ALWAYS_ALLOWED, [SHIFT]);
});

test('list', () => {
  const [APPEND, SET, INSERT, DELETE, CLEAR] = [0, 1, 2, 3, 4];
  const view = new View(TangoList, [APPEND, user(1)]);
  view.near([APPEND, text(10), user(2)]);
  view.near([INSERT, 1, text(40)]);
  view.near([SET, 1, text(400)]);
  view.exactly(0, [SET, 1, text(400, 'y')], [SET, 9, 1], [INSERT, 9, 1]);
  view.near([DELETE, 1]);
  assert.is(view.player.count(), 3);
  view.exactly(ALWAYS_ALLOWED, [DELETE, 9]);
  view.exactly(FREES_UNKNOWN, [CLEAR]);
});

test('estimates growth for registers, counters and locks', () => {
  const register = new View(TangoRegister);
  register.near([user(1)]);
  register.exactly(0, [user(2)], [text(500), 'not the value']);
  register.near([1, user(2)]);
  const counter = new View(TangoCounter);
  counter.exactly(0, 1, 2 ** 40);
  const [TRY, GIVE_UP] = [1, 2];
  const locks = new View(LockTable);
  locks.exactly(0, [REQUEST, 5, 1, 'a'], [TRY, 5, 2, 'b']);
  locks.exactly(ALWAYS_ALLOWED, [GIVE_UP, 5, 1, 'a'], [END_SESSION, 5, true, ['b']]);
  for (const { player } of [register, counter, locks]) {
    const hooks = [player.count(), player.nextDeadline(), player.dueUpdates(NOW, 1)];
    assert.equal(hooks, [undefined, Infinity, []]);
  }
});

test('ledgers', () => {
  const [CREATE, APPEND, SEAL, DELETE] = [0, 1, 2, 3];
  const append = (ledger: number) => [APPEND, ledger, 9, new Uint8Array(300)];
  const view = new View(TangoLedgers, [CREATE, 9], append(0));
  view.near([CREATE, 9]);
  view.near(append(1), weighted(append(1)));
  const undo = view.player.begin();
  view.player.make(updateFor(append(1)));
  assert.is(view.player.count(), 3);
  undo();
  assert.is(view.player.count(), 2);
  const restored = new View(TangoLedgers).player;
  restored.restore(view.player.state());
  assert.is(restored.count(), 2);
  view.exactly(ALWAYS_ALLOWED, [SEAL, 1], [DELETE, 5]);
  view.exactly(0, append(1));
  view.exactly(FREES_UNKNOWN, [DELETE, 1]);
  assert.is(view.player.count(), 1);
});

test('namespace', () => {
  const create = (path: string, owner = 0, isSequential = false) => {
    return [node.CREATE, path, text(30), owner, isSequential, NOW];
  };
  const remove = (path: string) => [node.DELETE, path, node.ANY_VERSION];
  const view = new View(TangoNamespace, create('/a'));
  view.near(create('/b'));
  view.near(create('/a/', 5, true));
  view.near([node.SET, '/b', text(300), node.ANY_VERSION, NOW]);
  view.exactly(0, [node.SET, '/b', text(300, 'y'), node.ANY_VERSION, NOW], create('/b'));
  view.near([node.MULTI, [create('/c'), create('/c/d'), [node.CHECK, '/c', 0]]]);
  view.exactly(0, [node.MULTI, [create('/e'), remove('/absent')]]);
  assert.is(view.player.count(), 6);
  view.near([node.MULTI, [remove('/c/d'), remove('/c')]]);
  view.near(remove('/b'));
  view.exactly(ALWAYS_ALLOWED, remove('/b'), remove('/a'), [node.END_SESSION, 6, true]);
  view.exactly(FREES_UNKNOWN, [node.END_SESSION, 5, true]);
});

test('jobs', () => {
  const WORKER = 5;
  const submit = (key: string, data: unknown, everyMs?: number) => {
    return [job.SUBMIT, key, data, NOW, 0, 0, 3, 1000, everyMs];
  };
  const take = [job.TAKE, WORKER, NOW];
  const run = (key: string, number: number) => [key, number, 1, WORKER, NOW];
  const view = new View(TangoJobs, submit('a', text(10)));
  view.near(submit('b', text(10)));
  view.near(submit('a', text(200)));
  view.exactly(0, submit('a', text(200, 'y')));
  view.exactly(ALWAYS_ALLOWED, take, [job.RELEASE, ...run('a', 1)], take, take);
  view.near(submit('b', text(100)));
  view.exactly(0, submit('b', text(100, 'y')));
  assert.is(view.player.count(), 2);
  view.near([job.COMPLETE, ...run('a', 1)]);
  view.exactly(ALWAYS_ALLOWED, [job.REJECT, ...run('b', 2), text(100)]);
  view.near([job.DELETE, 'b']);
  view.near(submit('repeats', text(100), 1000));
  view.exactly(ALWAYS_ALLOWED, take, [job.COMPLETE, ...run('repeats', 3)]);
  view.exactly(
    ALWAYS_ALLOWED,
    [job.DELETE, 'absent'],
    [job.COMPLETE, ...run('absent', 9)],
    [job.LATE_ERROR, 'a', text(100), 1, NOW, 'late'],
    [job.FLAG_THREADS, [1], job.ThreadFlag.TERMINATING],
    [job.RECOVER, 1, NOW, []],
    [job.DRAIN, 1, 2],
  );
  const large = text(2000);
  for (const key of ['c', 'd', 'e', 'f']) view.near([...submit(key, text(100)), undefined, 60_000]);
  view.exactly(ALWAYS_ALLOWED, take, take, take, take);
  view.near([job.COMPLETE, ...run('c', 6), undefined, large]);
  view.exactly(ALWAYS_ALLOWED, [job.COMPLETE, ...run('d', 7), undefined, undefined, true]);
  view.near([job.SET_RESULT, ...run('d', 7).slice(0, -1), large]);
  view.near([job.REJECT, ...run('e', 8), large]);
  view.near([job.ABANDON, ...run('f', 9), large]);
  view.near([job.LATE_ERROR, 'g', large, 1, NOW, large]);
});

test('estimates growth for the directory and for dropping an object', () => {
  const view = new View(Directory, { name: 'first', type: 'map' });
  view.near({ name: text(300), type: 'queue' }, OBJECT_BYTES);
  view.exactly(0, { name: 'first', type: 'map' });
  view.exactly(FREES_UNKNOWN, { drop: 'first', trimmed: 0 });
  view.exactly(ALWAYS_ALLOWED, { drop: 'first', trimmed: 0 });
  const drop = updateWith(ID, [], new Uint8Array(0));
  assert.is(new View(TangoMap).player.growthOf(drop), FREES_UNKNOWN);
});

test('returns no estimate for a custom apply() or an unknown operation', () => {
  class Custom extends TangoObject {
    protected apply(): void {}
    protected checkpoint(): void {}
    protected restore(): void {}
  }
  class Overriding extends TangoMap {
    protected override apply(): undefined {}
  }
  class Extending extends TangoMap {}
  new View(Custom).exactly(undefined, 1);
  new View(Overriding).exactly(undefined, [map.SET, 'k', 1]);
  new View(Extending).near([map.SET, 'k', text(200)]);
  const { player } = new View(TangoMap);
  assert.is(player.growthOf(updateFor([99])), undefined);
  assert.is(player.growthOf(updateWith(ID, [], Uint8Array.of(0))), undefined);
  assert.is(player.failure(), undefined);
});

test.run();
