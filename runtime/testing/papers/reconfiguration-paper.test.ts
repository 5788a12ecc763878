/**
 * Scripted tests of reconfiguration on the production classes. Each test stops or kills a client or an
 * actor thread at an exact step.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { type UnitId, unitActor } from '../../../actors/actor-ids.ts';
import { MessageType } from '../../../actors/message.ts';
import { joined, type Rebuild, rebuildOf, withoutUnits } from '../../../actors/next-projection.ts';
import { type Projection, ProjectionMap } from '../../../actors/projection.ts';
import type { TangoErrorCode } from '../../../common/tango-error.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import { fillPosition, trimPosition } from '../../log/chain.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { Position } from '../../log/log-entry.ts';
import { call, type Procedure } from '../../log/procedure.ts';
import { readComplete, readPosition } from '../../log/read.ts';
import { trimPrefix } from '../../log/trims.ts';
import { applyProjectionChange } from '../../recovery/projection-change.ts';
import { rebuildOne } from '../../recovery/rebuild.ts';
import { type Change, reconfigure } from '../../recovery/reconfigure.ts';
import { repair } from '../../recovery/repair.ts';
import type { Operation, Outcome } from '../../simulation/simulated-log.ts';
import {
  ANNE,
  BERTA,
  bothLinksOf,
  CARLA,
  once,
  ScriptedLog,
  takeToken,
  textOf,
} from './scripted-log.ts';

const reconfiguration = suite('reconfiguration of the CORFU paper');

const K = 1000;

const onBothLinks = bothLinksOf(reconfiguration);

function lose(...units: UnitId[]): (client: LogClient) => Procedure<Projection> {
  const lost = new Set(units);
  return (client) =>
    reconfigure(client, ({ map }) => (units.some((u) => map.has(u)) ? { lost } : undefined));
}

function count(texts: readonly string[], text: string): number {
  return texts.filter((one) => one === text).length;
}

// protocol.md#chain-order, #reconfigure
onBothLinks(
  'a value on a head that crashes may vanish, and no reader ever returned it',
  { spares: 1 },
  (make) => {
    for (const writerDies of [false, true]) {
      const log = make();
      const append = log.stoppedAppend(ANNE, 'on the head', 1);
      const seen = new Set<string>();
      const read = (): void => {
        seen.add(textOf(readComplete(log.clients[CARLA], 0)));
      };
      read();
      log.killHostOf(unitActor(0));
      if (writerDies) log.killClient(ANNE);
      const repaired = log.run(BERTA, repair);
      const found = log.run(CARLA, (client) => readPosition(client, 0));
      log.runUntil(() => {
        read();
        return repaired.outcome !== undefined && found.outcome !== undefined;
      });
      assert.equal([...seen], ['undecided', 'junk']);
      assert.is(textOf(log.value(found)), 'junk');
      assert.equal(log.map().chainOf(0), [1]);
      log.resume(ANNE);
      if (!writerDies) assert.is(log.value(append), 1);
      assert.is(count(log.texts(BERTA), 'on the head'), writerDies ? 0 : 1);
      assert.equal(log.textsAt(0), ['junk']);
    }
  },
);

// protocol.md#chain-order, #full-copy
onBothLinks(
  'a value that only the crashed tail lacks survives, and is appended once',
  { replicas: 3, clients: 2 },
  (make) => {
    for (const replicas of [1, 2]) {
      const log = make();
      log.appended(BERTA, 'before');
      const append = log.stoppedAppend(ANNE, 'kept', replicas);
      log.killHostOf(unitActor(2));
      log.ran(BERTA, repair);
      assert.equal(log.map().chainOf(1), [0, 1]);
      log.resume(ANNE);
      assert.is(log.value(append), 1);
      assert.equal(log.textsAt(1), ['kept', 'kept']);
      assert.equal(log.texts(BERTA), ['before', 'kept']);
    }
  },
);

// protocol.md#reconfigure
onBothLinks(
  'one of several concurrent reconfigurers wins, and all use its projection',
  { chains: 2, spares: 4, clients: 4 },
  (make) => {
    for (let seed = 1; seed <= 10; seed++) {
      const log = make(seed);
      log.appended(ANNE, 'before');
      const { layoutStore } = log.memory;
      const written: number[] = [];
      const propose = layoutStore.propose.bind(layoutStore);
      layoutStore.propose = (projection) => {
        const outcome = propose(projection);
        if (outcome === 'written') written.push(projection.epoch);
        return outcome;
      };
      const changes = [once({ lost: new Set([1]) }), once({ lost: new Set([3]) })];
      changes.push(once({ sequencer: 'replace' }), once({ add: 2 }));
      const operations = changes.map((change, client) => log.run(client, change));
      const registers = new Map<number, string>();
      log.runUntil(() => {
        for (const epoch of written) {
          const text = JSON.stringify(layoutStore.read(epoch));
          assert.is(registers.get(epoch) ?? text, text, `seed ${seed}: a register was rewritten`);
          registers.set(epoch, text);
        }
        return operations.every(({ outcome }) => outcome !== undefined);
      });
      assert.equal(written, [2], `seed ${seed}`);
      for (const [client, operation] of operations.entries()) {
        assert.equal(log.value(operation), layoutStore.read(2), `seed ${seed}`);
        assert.equal(log.clients[client].map.projection, layoutStore.read(2), `seed ${seed}`);
      }
      for (const client of operations.keys()) log.appended(client, `after ${client}`);
      // A rebuilt sequencer starts at the active range, so ignore the resulting holes.
      const entries = log.texts(ANNE).filter((text) => text !== 'junk');
      assert.equal(entries, ['before', 'after 0', 'after 1', 'after 2', 'after 3']);
    }
  },
);

// protocol.md#reconfigure
onBothLinks(
  'a losing reconfigurer with another goal replans from the winning projection',
  { chains: 2, spares: 4 },
  (make) => {
    for (let seed = 1; seed <= 10; seed++) {
      const log = make(seed);
      const operations = [
        log.run(ANNE, lose(1)),
        log.run(BERTA, lose(3)),
        log.run(CARLA, (client) => reconfigure(client, () => ({ add: 2 }))),
      ];
      const isOver = (): boolean => operations.every(({ outcome }) => outcome !== undefined);
      log.runUntil(isOver);
      for (const operation of operations) log.value(operation);
      const map = log.map();
      assert.is(map.epoch, 4, `seed ${seed}`);
      assert.not(map.has(1));
      assert.not(map.has(3));
      const chains = map.active.extents.map(({ chain }) => chain.length);
      assert.equal(chains, [2, 2, 2], `seed ${seed}`);
    }
  },
);

// protocol.md#reconfigure
onBothLinks(
  'when the sealer dies before it proposes, others complete the change in time',
  { chains: 2, spares: 1 },
  (make) => {
    const changes: Change[] = [{}, { lost: new Set([1]) }, { sequencer: 'replace' }, { add: 0 }];
    for (const change of changes) {
      // Kill the sealer one step later in each round, until it gets as far as proposing.
      for (let steps = 1; ; steps++) {
        const log = make();
        for (let i = 0; i < 6; i++) log.appended(CARLA, `entry ${i}`);
        const half = log.stoppedAppend(ANNE, 'half', 1);
        const sealing = log.run(BERTA, once(change));
        let taken = 0;
        log.stepUntil(BERTA, () => taken++ === steps || sealing.outcome !== undefined);
        if (log.map().epoch > 1) break;
        log.killClient(BERTA);
        const beganMs = log.world.now();
        log.resume(ANNE);
        assert.is(log.appended(CARLA, 'after') > 5, true);
        assert.is(log.value(half), 6);
        const tookMs = log.world.now() - beganMs;
        const { takeoverMs } = log.clients[CARLA].times;
        assert.ok(tookMs < takeoverMs + 10, `after ${steps} steps: ${tookMs} ms`);
        const all = log.texts(CARLA);
        assert.equal(
          all.slice(0, 6),
          Array.from({ length: 6 }, (_, i) => `entry ${i}`),
        );
        assert.equal([count(all, 'half'), count(all, 'after')], [1, 1]);
      }
    }
  },
);

// protocol.md#full-copy
reconfiguration('F6 fails at 50K: the split, the spare at the end, and the merge', () => {
  const old = {
    from: 0,
    to: 40 * K,
    extents: [
      { chain: [0, 1], start: 0 },
      { chain: [2, 3], start: 0 },
    ],
  };
  const active = {
    from: 40 * K,
    extents: [
      { chain: [4, 5], start: 0 },
      { chain: [6, 7], start: 0 },
    ],
  };
  const before = { epoch: 1, sequencer: 1, sequencerSince: 1, ranges: [old, active] };
  const split = withoutUnits(before, {
    lost: new Set([6]),
    spares: [8],
    replicas: 2,
    writtenLimitOf: () => 5 * K,
  }).projection;
  const map = new ProjectionMap(split);
  const at = (position: Position) => [map.chainOf(position), map.addressOf(position)];
  assert.equal(at(45 * K + 1), [[7], 2500]);
  assert.equal(at(50 * K - 1), [[7], 5 * K - 1]);
  assert.equal(at(50 * K), [[4, 5], 5 * K]);
  assert.equal(at(50 * K + 1), [[7, 8], 5 * K]);
  assert.equal(at(80 * K - 1), [[7, 8], 20 * K - 1]);
  const owed = rebuildOf(split) as Rebuild;
  assert.equal([owed.unit, owed.source, owed.from, owed.to], [8, 7, 0, 5 * K]);
  const merged = new ProjectionMap(joined(split, owed));
  assert.equal(
    merged.projection.ranges.slice(1).map(({ from }) => from),
    [40 * K],
  );
  assert.equal([merged.chainOf(45 * K + 1), merged.addressOf(45 * K + 1)], [[7, 8], 2500]);
  assert.equal(merged.chainOf(45 * K), [4, 5]);
});

const SPARE = 4 + 128;
const [SURVIVOR, BEFORE_LOSS] = [3, 20];

/**
 * Creates a log with two chains and loses unit 2 of the second chain at position 20. The range that the
 * spare must copy contains values, junk, a hole, individual trims and a trimmed prefix.
 */
function afterLoss(make: () => ScriptedLog): ScriptedLog {
  const log = make();
  for (let i = 0; i < BEFORE_LOSS; i++) {
    const isHole = i === 9 || i === 13 || i === 17;
    if (isHole) log.ran(ANNE, takeToken);
    else log.appended(ANNE, `entry ${i}`);
  }
  log.ran(ANNE, (client) => fillPosition(client, 9));
  log.ran(ANNE, (client) => trimPrefix(client, 4));
  log.ran(ANNE, (client) => trimPosition(client, 11));
  log.ran(ANNE, (client) => trimPosition(client, 13));
  log.killHostOf(unitActor(2));
  log.ran(ANNE, repair);
  return log;
}

const LOSS = { chains: 2, spares: 1 };

/** Compares the survivor and the spare, address by address. */
function assertCopied(log: ScriptedLog): void {
  const { chain } = log.map().extentOf(1);
  assert.equal(chain, [SURVIVOR, SPARE]);
  assert.is(log.map().projection.ranges.length, 1);
  const { slots } = log.memory.unit(SURVIVOR);
  const copy = log.memory.unit(SPARE).slots;
  assert.is(copy.writtenLimit(), slots.writtenLimit());
  assert.is(copy.watermark(), slots.watermark());
  for (let address = 0; address < slots.writtenLimit(); address++) {
    const position = 2 * address + 1;
    const held = log.held(SURVIVOR, address, position);
    assert.is(log.held(SPARE, address, position), held, `position ${position}`);
    assert.is.not(held, 'unwritten');
  }
}

// protocol.md#full-copy
onBothLinks('a lost unit is replaced while old and new positions are used', LOSS, (make) => {
  const log = afterLoss(make);
  const [old, active] = log.map().projection.ranges;
  assert.equal([old.from, old.to, active.from], [0, BEFORE_LOSS, BEFORE_LOSS]);
  assert.equal(
    old.extents.map(({ chain }) => chain),
    [[0, 1], [SURVIVOR]],
  );
  assert.equal(
    active.extents.map(({ chain }) => chain),
    [
      [0, 1],
      [SURVIVOR, SPARE],
    ],
  );

  const rebuilt = log.run(BERTA, rebuildOne);
  let appended = 0;
  let taken = 0;
  while (rebuilt.outcome === undefined) {
    // Berta runs three steps, then the other clients run.
    const stopAt = taken + 3;
    log.stepUntil(BERTA, () => taken++ === stopAt || rebuilt.outcome !== undefined);
    assert.is(log.appended(ANNE, `later ${appended}`), BEFORE_LOSS + appended);
    assert.is(log.read(CARLA, 15), 'entry 15');
    assert.is(log.read(CARLA, 9), 'junk');
    assert.is(log.read(CARLA, 11), 'trimmed');
    assert.is(log.read(CARLA, 1), 'trimmed');
    appended++;
  }
  assert.is(log.value(rebuilt), true);
  assert.ok(appended > 3);
  log.resume(BERTA);
  log.appended(BERTA, 'last');
  assertCopied(log);
  const expected = Array.from({ length: BEFORE_LOSS }, (_, i) => {
    if (i < 4 || i === 11 || i === 13) return 'trimmed';
    return i === 9 || i === 17 ? 'junk' : `entry ${i}`;
  });
  assert.equal(log.texts(CARLA).slice(0, BEFORE_LOSS), expected);
  assert.is(log.ran(BERTA, rebuildOne), false);
});

// protocol.md#full-copy
onBothLinks('what is trimmed during a rebuild is trimmed on both', LOSS, (make) => {
  let ended = false;
  for (let steps = 0; !ended; steps++) {
    const log = afterLoss(make);
    const rebuilt = log.run(BERTA, rebuildOne);
    let taken = 0;
    log.stepUntil(BERTA, () => taken++ === steps || rebuilt.outcome !== undefined);
    ended = rebuilt.outcome !== undefined;
    for (const position of [15, 17, 19]) log.ran(ANNE, (one) => trimPosition(one, position));
    log.ran(CARLA, (client) => trimPrefix(client, 8));
    log.resume(BERTA);
    log.value(rebuilt);
    assertCopied(log);
    for (const position of [5, 7, 15, 17, 19]) {
      assert.equal(log.textsAt(position), ['trimmed', 'trimmed'], `after ${steps} steps`);
    }
  }
});

// protocol.md#full-copy: the rebuilding thread may die repeatedly
reconfiguration('a restarted rebuild uses no memory for entries already copied', () => {
  const log = new ScriptedLog({ spares: 1, clients: 6, slots: 512, chunkBytes: 1024 });
  const text = 'x'.repeat(60);
  const count = 300;
  for (let i = 0; i < count; i++) log.appended(ANNE, text);
  log.ran(ANNE, lose(0));
  const [, spare] = log.map().active.extents[0].chain;
  const { slots, chunks } = log.memory.unit(spare);
  for (let client = CARLA; client < 6; client++) {
    const rebuilt = log.run(client, rebuildOne);
    let taken = 0;
    // Stop one address further than the previous client, or after enough steps to copy everything again.
    const reached = count - 10 + client;
    log.stepUntil(client, () => slots.writtenLimit() >= reached || taken++ > reached);
    assert.is(rebuilt.outcome, undefined);
    log.killClient(client);
  }
  log.ran(BERTA, rebuildOne);
  assert.equal(log.textsAt(count - 1), [text, text]);
  const survivor = log.memory.unit(1).chunks;
  assert.ok(chunks.freeCount() >= survivor.freeCount() - 6, `${chunks.freeCount()} are free`);
});

// protocol.md#full-copy: ranges are renumbered when earlier ranges are dropped
reconfiguration('a rebuild continues after its range is renumbered', () => {
  for (let steps = 1; steps < 40; steps += 3) {
    const log = new ScriptedLog({ spares: 5 });
    for (let grown = 0; grown < 2; grown++) {
      for (let i = 0; i < 6; i++) log.appended(ANNE, `entry ${log.clients[ANNE].tail()}`);
      log.ran(BERTA, once({ add: 2 }));
    }
    const from = log.map().active.from;
    for (let i = 0; i < 18; i++) log.appended(ANNE, `entry ${from + i}`);
    const newest = log.map().active.extents.at(-1)?.chain ?? [];
    log.ran(BERTA, lose(newest[0]));
    const rebuilt = log.run(BERTA, rebuildOne);
    let taken = 0;
    log.stepUntil(BERTA, () => taken++ === steps || rebuilt.outcome !== undefined);
    log.ran(ANNE, (client) => trimPrefix(client, from));
    log.ran(ANNE, once({ sequencer: 'replace' }));
    log.resume(BERTA);
    assert.is(log.value(rebuilt), true);
    for (let i = 0; i < 18; i++) {
      const text = `entry ${from + i}`;
      assert.equal(log.textsAt(from + i), [text, text], `after ${steps} steps`);
    }
  }
});

// protocol.md#full-copy
onBothLinks(
  'an ejected unit serves nothing until it is wiped and rejoins under a new id',
  {},
  (make) => {
    const log = make();
    const append = log.stoppedAppend(ANNE, 'divergent', 1);
    log.ran(BERTA, lose(0));
    assert.is(textOf(log.ran(BERTA, (client) => fillPosition(client, 0))), 'junk');
    assert.is(log.held(0, 0, 0), 'divergent');
    assert.equal(log.map().units(), [1]);
    // The unit rejects a thread with the old projection, and that thread reads nothing from it.
    const request = { to: unitActor(0), position: 1, epoch: 1 };
    const fill = call({ ...request, type: MessageType.UNIT_FILL });
    assert.is(log.ran(CARLA, () => fill).outcome, SlotOutcome.SEALED);
    assert.is(textOf(readComplete(log.clients[ANNE], 0)), 'junk');
    log.resume(ANNE);
    assert.is(log.value(append), 1);

    log.ran(BERTA, once({ refill: true }));
    const again = 0 + 128;
    assert.equal(log.map().active.extents[0].chain, [1, again]);
    assert.is(log.memory.unitAt(0), again);
    const { slots } = log.memory.unit(again);
    assert.equal([slots.writtenLimit(), slots.watermark()], [0, 0]);
    assert.not.ok([0, 1].some((address) => log.held(again, address, address) === 'divergent'));
    assert.is(log.ran(BERTA, rebuildOne), true);
    assert.equal(log.map().chainOf(0), [1, again]);
    assert.equal(
      [log.textsAt(0), log.textsAt(1)],
      [
        ['junk', 'junk'],
        ['divergent', 'divergent'],
      ],
    );
  },
);

// protocol.md#growth
onBothLinks(
  'growth seals no unit, and a client with the old projection refreshes and succeeds',
  { spares: 2 },
  (make) => {
    const log = make();
    for (let i = 0; i < 3; i++) log.appended(CARLA, `entry ${i}`);
    const sealed = (): number[] => [0, 1].map((unit) => log.memory.unit(unit).slots.sealedEpoch());
    const before = sealed();
    // Anne has a token but has written nothing. Carla is about to request a token.
    const granted = log.append(ANNE, 'granted before');
    log.stepUntil(ANNE, () => log.memory.sequencer.tail() === 4);
    const asking = log.append(CARLA, 'asked before');
    log.stop(CARLA);
    log.ran(BERTA, once({ add: 2 }));
    assert.equal(sealed(), before);
    assert.equal(
      log.map().active.extents.map(({ chain }) => chain),
      [
        [0, 1],
        [130, 131],
      ],
    );
    for (const client of [ANNE, CARLA]) {
      assert.is(log.clients[client].map.epoch, 1);
      log.resume(client);
    }
    log.value(asking);
    log.value(granted);
    for (let i = 0; i < 10; i++) log.appended(BERTA, `later ${i}`);
    const all = log.texts(ANNE);
    assert.equal([count(all, 'granted before'), count(all, 'asked before')], [1, 1]);
    assert.ok(log.memory.unit(130).slots.writtenLimit() >= 5);
    assert.equal(sealed(), before);
  },
);

// protocol.md#growth, #token
onBothLinks(
  'appends between the last tail check and the proposal are not lost',
  { spares: 2 },
  (make) => {
    const log = make();
    log.appended(ANNE, 'before');
    const { layoutStore } = log.memory;
    const propose = layoutStore.propose.bind(layoutStore);
    const appends: Operation<Position>[] = [];
    layoutStore.propose = (projection) => {
      log.world.meanwhile(() => {
        if (appends.length > 0) return;
        for (const text of ['one', 'two', 'three']) appends.push(log.append(CARLA, text));
        let taken = 0;
        log.stepUntil(CARLA, () => taken++ === 12);
      });
      return propose(projection);
    };
    log.ran(BERTA, once({ add: 2 }));
    log.resume(CARLA);
    const positions = appends.map((append) => log.value(append));
    assert.is(new Set(positions).size, 3);
    for (let i = 0; i < 4; i++) log.appended(BERTA, `later ${i}`);
    assert.equal(
      positions.map((position) => log.read(ANNE, position)),
      ['one', 'two', 'three'],
    );
    const entries = log.texts(ANNE).filter((text) => text !== 'junk');
    assert.is(new Set(entries).size, 8);
    assert.is(entries.length, 8);
  },
);

// protocol.md#read-at-tail
onBothLinks(
  'a client that still knows a removed unit never reads a complete position as unwritten',
  {},
  (make) => {
    const log = make();
    log.stop(CARLA);
    const change = (): void => {
      log.ran(BERTA, lose(1));
      assert.is(log.appended(ANNE, 'complete'), 0);
    };
    // Reconfigure and append in the middle of Carla's read, just before she reads the removed tail's slot.
    const { reader } = log.memory.unit(1);
    const locate = reader.locate.bind(reader);
    let lookups = 0;
    reader.locate = (address, position) => {
      if (lookups++ === 0) change();
      return locate(address, position);
    };
    assert.is(log.clients[CARLA].map.epoch, 1);
    assert.is(textOf(readComplete(log.clients[CARLA], 0)), 'complete');
    assert.is(lookups, 1);
    assert.is(log.held(1, 0, 0), 'unwritten');

    // The same for a read that is waiting for a writer when the unit is removed.
    const later = make();
    const half = later.stoppedAppend(ANNE, 'half', 1);
    const reading = later.run(CARLA, (client) => readPosition(client, 0));
    later.stop(CARLA);
    later.ran(BERTA, lose(1));
    later.resume(ANNE);
    assert.is(later.value(half), 0);
    later.resume(CARLA);
    assert.is(textOf(later.value(reading)), 'half');
  },
);

// protocol.md#reconfigure
onBothLinks('a client never goes back to a lower epoch', {}, (make) => {
  const log = make();
  for (let i = 0; i < 4; i++) log.ran(BERTA, once({}));
  const client = log.clients[ANNE];
  assert.is(client.refreshProjection(), true);
  assert.is(client.map.epoch, 5);
  const { layoutStore } = log.memory;
  layoutStore.latest = () => layoutStore.read(4);
  assert.is(client.refreshProjection(), false);
  assert.is(client.map.epoch, 5);
  log.appended(ANNE, 'entry');
  assert.is(client.map.epoch, 5);
});

function codeOf<T>(outcome: Outcome<T>): [TangoErrorCode, Position | undefined] | 'done' {
  return outcome.kind === 'done' ? 'done' : [outcome.code, outcome.position];
}

// protocol.md#full-copy: more units are lost than the chain tolerates
onBothLinks(
  'when a whole chain is lost, its positions are reported and appends continue elsewhere',
  { spares: 2 },
  (make) => {
    for (const isHalfWritten of [false, true]) {
      const log = make();
      for (let i = 0; i < 5; i++) log.appended(ANNE, `entry ${i}`);
      const half = isHalfWritten ? log.stoppedAppend(ANNE, 'half', 1) : undefined;
      for (const unit of [0, 1]) {
        log.memory.unit(unit).markLost();
        log.killHostOf(unitActor(unit));
      }
      const begun = log.append(CARLA, 'begun before any thread knows');
      log.ran(BERTA, repair);
      const position = log.appended(BERTA, 'after');
      assert.is(log.read(CARLA, position), 'after');
      for (let lost = 0; lost < 5; lost++) {
        const rejection = ['ERR_CORRUPT', lost];
        const fills = log.run(CARLA, (client) => fillPosition(client, lost));
        assert.equal(codeOf(log.end(fills)), rejection);
        const reads = log.run(BERTA, (client) => readPosition(client, lost));
        assert.equal(codeOf(log.end(reads)), rejection);
        const trims = log.run(BERTA, (client) => trimPosition(client, lost));
        assert.equal(codeOf(log.end(trims)), rejection);
      }
      // Appends whose entries were only in the lost memory still finish, with either outcome.
      log.resume(ANNE);
      for (const append of half === undefined ? [begun] : [begun, half]) log.end(append);
      log.appended(CARLA, 'and on');
    }
  },
);

onBothLinks(
  'when a whole chain is lost and there is no spare, appends fail with ERR_CORRUPT',
  { clients: 2 },
  (make) => {
    const log = make();
    for (let i = 0; i < 5; i++) log.appended(ANNE, `entry ${i}`);
    for (const unit of [0, 1]) log.memory.unit(unit).markLost();
    log.ran(ANNE, repair);
    const append = log.append(BERTA, 'after');
    assert.is(codeOf(log.end(append))[0], 'ERR_CORRUPT');
    assert.equal(codeOf(log.end(log.run(BERTA, (client) => readPosition(client, 3)))), [
      'ERR_CORRUPT',
      3,
    ]);
  },
);

// protocol.md#reconfigure
onBothLinks(
  'a repair retains the last intact replica if the other is lost after the repair was planned',
  { spares: 2 },
  (make) => {
    const log = make();
    log.appended(ANNE, 'entry');
    const [head, tail] = log.map().chainOf(0);
    log.killHostOf(unitActor(head));
    const repairing = log.run(BERTA, repair);
    log.stepUntil(BERTA, () => log.memory.unit(head).slots.sealedEpoch() >= 1);
    log.memory.unit(tail).markLost();
    log.resume(BERTA);
    assert.is(codeOf(log.end(repairing)), 'done');
    assert.equal(log.map().chainOf(0), [head]);
    assert.is(log.read(CARLA, 0), 'entry');
  },
);

onBothLinks('rejects a request to remove the last intact replica', { spares: 2 }, (make) => {
  for (const isLostFirst of [true, false]) {
    const log = make();
    log.appended(ANNE, 'entry');
    const [head, tail] = log.map().chainOf(0);
    if (isLostFirst) log.memory.unit(tail).markLost();
    const removal = log.run(BERTA, (client) => applyProjectionChange(client, { remove: head }));
    if (!isLostFirst) {
      log.stepUntil(BERTA, () => log.memory.unit(head).slots.sealedEpoch() >= 1);
      log.memory.unit(tail).markLost();
      log.resume(BERTA);
    }
    assert.equal(codeOf(log.end(removal)), ['ERR_INVALID_ARGUMENT', 0]);
    log.ran(CARLA, repair);
    assert.equal(log.map().chainOf(0), [head]);
    assert.equal(log.read(CARLA, log.appended(ANNE, 'after')), 'after');
    assert.is(log.read(CARLA, 0), 'entry');
  }
});

reconfiguration.run();
