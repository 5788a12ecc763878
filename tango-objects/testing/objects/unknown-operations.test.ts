/**
 * Data written by a later version must cause ERR_UNSUPPORTED in every built-in object, and must never be
 * lost.
 */

import * as assert from 'uvu/assert';
import type { TangoError } from '../../../common/tango-error.ts';
import {
  DIRECTORY_ID,
  decodeIndex,
  FIRST_OBJECT_ID,
} from '../../../runtime/objects/base/checkpoint-index.ts';
import { detachedObject } from '../../../runtime/objects/base/detached-binding.ts';
import { concatPieces, encodeFrozen } from '../../../runtime/objects/base/object-state.ts';
import type { ObjectType } from '../../../runtime/objects/base/object-type.ts';
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { Directory } from '../../../runtime/objects/hosting/directory.ts';
import { decodeRecord, readBatch } from '../../../runtime/objects/records/record.ts';
import { RecordReader } from '../../../runtime/objects/records/record-bytes.ts';
import { decodeValue, encodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { codeAndOutcomeOf, codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { TangoCounter } from '../../counter/tango-counter.ts';
import { TangoLedgers } from '../../ledgers/tango-ledgers.ts';
import { TangoList } from '../../list/tango-list.ts';
import { LockTable } from '../../lock/lock-table.ts';
import { TangoLogMap } from '../../map/tango-log-map.ts';
import { TangoMap } from '../../map/tango-map.ts';
import { TangoSortedMap } from '../../map/tango-sorted-map.ts';
import { newNode } from '../../namespace/node-tree.ts';
import { TangoNamespace } from '../../namespace/tango-namespace.ts';
import { TangoQueue } from '../../queue/tango-queue.ts';
import { TangoRegister } from '../../register/tango-register.ts';
import { TangoSet } from '../../set/tango-set.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { attachScripted, updateOf } from '../support/scripted-tango.ts';

const logs = new OpenedLogs({ compaction: false });
const unknown = logs.suite('unknown operations');

const AT = { position: 7, index: 0, update: 0, from: 7 };
const NO_LOCKS = [[], { floor: 0, idle: [] }];
const NO_NAMES = {
  entries: new Map(),
  dropped: new Map(),
  forgotten: -1,
  drops: 0,
  streams: 0,
  free: [],
};

/**
 * For each type, operations with an unknown code or an extra field, and unknown states as lists of slices.
 */
const LATER: readonly [type: ObjectType<unknown>, operations: unknown[], states: unknown[][]][] = [
  [
    TangoMap,
    [[99, 'k', 1], [0, 'k', 1, 'flag'], ['0', 'k'], null],
    [[[['k', 1, 0, 5, 'flag']]], [{}]],
  ],
  [
    TangoSortedMap,
    [
      [99, 'k', 1],
      [11, {}, 0, 'flag'],
    ],
    [[[['k', 1, 0, 5, 'flag']]]],
  ],
  [
    TangoLogMap,
    [
      [99, 'k', 1],
      [5, 'k', 1, 0, 0, 0, 'flag'],
    ],
    [[[['k', 0, 0, 0, 0, 0, 5, 'flag']]]],
  ],
  [
    TangoSet,
    [
      [99, 1],
      [0, 1, 'flag'],
    ],
    [[{}]],
  ],
  [
    TangoList,
    [
      [99, 0, 1],
      [4, 'flag'],
    ],
    [[{}]],
  ],
  [TangoQueue, [[99], [1, 'flag']], [[{}], [0, {}]]],
  [TangoRegister, [[1, 2, 'flag'], [], 5], [[1, 'more']]],
  [TangoCounter, [[99], '1'], [[[1]], [1, 'more']]],
  [
    TangoLedgers,
    [
      [99, 0],
      [0, 1, 'flag'],
    ],
    [[1, [[0, 1, 'flag']]], [{}]],
  ],
  [
    LockTable,
    [
      [99, 1, 1, 'lock'],
      [0, 1, 1, 'lock', 2, 0, 'flag'],
    ],
    [
      [...NO_LOCKS, [['lock', 1, 1, 1, 2, 1, 'flag']]],
      [[], { floor: 0, idle: [], more: 1 }],
    ],
  ],
  [
    TangoNamespace,
    [
      [99, '/', -1],
      [2, '/a', -1, 'flag'],
      [4, [[99, '/', -1]]],
    ],
    [[[], [{ ...newNode('/', 1, 0, 0, 0), acl: 1 }]]],
  ],
  [
    Directory,
    [{ alias: 'a' }, { name: 'a', type: 'map', flag: 1 }, { drop: 'a', trimmed: 0, flag: 1 }],
    [[{ ...NO_NAMES, more: 1 }]],
  ],
];

function isUnknown(error: unknown): boolean {
  const { code, message = '' } = (error ?? {}) as Partial<TangoError>;
  return code === 'ERR_UNSUPPORTED' && message.startsWith('unknown ');
}

function failureAfter(type: ObjectType<unknown>, operation: unknown): TangoError | undefined {
  const { player } = detachedObject(type, FIRST_OBJECT_ID, 'name');
  player.apply(updateOf(FIRST_OBJECT_ID, operation), AT);
  return player.failure();
}

for (const [type, operations, states] of LATER) {
  unknown(`${type.name} rejects unknown data in apply(), in a feed and in a state`, () => {
    for (const operation of operations) {
      const failure = failureAfter(type, operation);
      assert.ok(isUnknown(failure), `${JSON.stringify(operation)}: ${failure}`);
      assert.match(failure?.message ?? '', /type=[\w-]+, .*object=name, position=7$/);
      const describe = type.parts ?? type.describe;
      if (describe !== undefined) assert.throws(() => describe(operation), isUnknown);
    }
    for (const slices of states) {
      const { player } = detachedObject(type, FIRST_OBJECT_ID, 'name');
      player.restore(concatPieces(encodeFrozen({ slices }, 'the state')));
      assert.ok(isUnknown(player.failure()), `${JSON.stringify(slices)}: ${player.failure()}`);
    }
  });
}

unknown('a map rejects the operations of other kinds of map, and unknown range options', () => {
  assert.ok(isUnknown(failureAfter(TangoMap, [11, { gte: 1 }, 0])));
  assert.ok(isUnknown(failureAfter(TangoSortedMap, [5, 'k', 1, 0, 0, 0])));
  assert.ok(isUnknown(failureAfter(TangoSortedMap, [11, { step: 2 }, 0])));
});

unknown('rejects unknown kinds of records, checkpoint records, states and values', () => {
  assert.throws(() => decodeRecord(Uint8Array.of(99), 7), isUnknown);
  const laterVersion = new Uint8Array(15).fill(2, 0, 1);
  assert.throws(() => readBatch(RecordReader.over(laterVersion, 7)), isUnknown);
  const index = { covered: 1, limit: 0, limitBefore: 0, aborted: [], sections: [] };
  for (const more of [{ flag: 1 }, { sections: [{ object: 1, flag: 1 }] }]) {
    assert.throws(() => decodeIndex(encodeValue({ ...index, ...more }, 'index'), 7), isUnknown);
  }
  assert.throws(() => decodeValue(Uint8Array.of(0x2f)), isUnknown);
  assert.throws(() => decodeValue(Uint8Array.of(22, 99, 0)), isUnknown);
  const { player } = detachedObject(TangoMap, FIRST_OBJECT_ID, 'name');
  player.restore(Uint8Array.of(5));
  assert.ok(isUnknown(player.failure()));
});

/** Simulates a later version of the map that knows every operation. */
class LaterMap extends TangoObject {
  static readonly typeName = 'map';
  #operations: unknown[] = [];
  get operations(): unknown[] {
    return this.query(() => this.#operations);
  }
  protected apply(operation: unknown): void {
    this.#operations.push(operation);
  }
  protected checkpoint(): unknown {
    return this.#operations;
  }
  protected restore(): void {
    throw new Error('the checkpoint has a state that lacks the unknown operation');
  }
}

unknown('a view that has failed removes no element, because it could not return it', async () => {
  const tango = await logs.open();
  const queue = await tango.queue('queue');
  await queue.push('first', 'retained');
  const scripted = logs.add(await attachScripted(tango.handle));
  scripted.write(updateOf(FIRST_OBJECT_ID, [99]));
  // The view fails only while it plays the log for this call.
  assert.is(await codeAndOutcomeOf(() => queue.shiftSync()), 'ERR_UNSUPPORTED unknown');
  const tail = await tango.sync();
  for (const shift of [() => queue.shift(), () => queue.shiftSync()])
    assert.is(await codeAndOutcomeOf(shift), 'ERR_UNSUPPORTED not-applied');
  assert.is(await tango.sync(), tail);
});

for (const isOpen of [true, false]) {
  const where = isOpen ? 'has the object open' : 'does not have the object open';
  unknown(`a checkpoint preserves unknown operations if its thread ${where}`, async () => {
    const tango = await logs.open();
    const map = await (isOpen ? tango : await logs.attach(tango)).map('map');
    const other = await tango.map('other');
    await map.set('a', 1);
    const scripted = logs.add(await attachScripted(tango.handle));
    const position = scripted.write(updateOf(FIRST_OBJECT_ID, [99, 'a'], 'a'));
    assert.throws(() => map.get('a'), /unknown operation.*type=map, operation=99/);
    const feed = tango.changes({ from: position })[Symbol.asyncIterator]();
    assert.is(await codeOf(() => feed.next()), 'ERR_UNSUPPORTED');
    await other.set('works', true);
    assert.ok((await tango.objects()).some(({ object }) => object === 'other'));
    await tango.forget(await tango.checkpoint());

    const later = await (await logs.attach(tango)).object(LaterMap, 'map');
    assert.equal(later.operations, [
      [0, 'a', 1],
      [99, 'a'],
    ]);
  });
}

unknown(
  'an unknown directory operation prevents opening objects and writing checkpoints',
  async () => {
    const tango = await logs.open();
    await tango.map('map');
    logs.add(await attachScripted(tango.handle)).write(updateOf(DIRECTORY_ID, { alias: 'map' }));
    assert.is(await codeOf(() => tango.map('other')), 'ERR_UNSUPPORTED');
    assert.is(await codeOf(() => tango.checkpoint()), 'ERR_UNSUPPORTED');
  },
);

unknown.run();
