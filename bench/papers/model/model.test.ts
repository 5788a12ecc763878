import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import {
  appendRate,
  commandRate,
  latencyOf,
  multiGetRate,
  multiPutRate,
  sealLatency,
  tokenRate,
} from './log-loads.ts';
import { ModelLog } from './model-log.ts';
import { CORFU, TANGO } from './parameters.ts';
import type { Commit } from './played-views.ts';
import { rateOfOneView, readRateOfRegister } from './register-loads.ts';
import { type Batch, TangoNode } from './tango-node.ts';
import {
  commonMap,
  crossMapWrites,
  lockingRates,
  ownMaps,
  replicatedMap,
  transactionRates,
} from './transaction-loads.ts';
import { Station, VirtualTime } from './virtual-time.ts';

const END_MS = 1000;

const model = suite('model');

model('serves jobs at a station in sequence, and simultaneous events in order', () => {
  const time = new VirtualTime();
  const station = new Station();
  const done: string[] = [];
  time.at(2, () => time.at(station.enqueue(time.now(), 3), () => done.push(`b ${time.now()}`)));
  time.at(1, () => time.at(station.enqueue(time.now(), 4), () => done.push(`a ${time.now()}`)));
  time.at(8, () => done.push(`c ${time.now()}`));
  time.run(END_MS);
  assert.equal(done, ['a 5', 'c 8', 'b 8']);
  assert.is(time.now(), END_MS);
});

model('throws if an unlimited run has no more events before it is done', () => {
  const time = new VirtualTime();
  time.at(3, () => {});
  assert.throws(() => time.run(Number.POSITIVE_INFINITY, () => false), /not done: nowMs=3$/);
});

model('is deterministic', () => {
  const load = { ...crossMapWrites(20, 2), units: 4 };
  assert.equal(transactionRates(load, TANGO), transactionRates(load, TANGO));
  assert.is(
    appendRate({ units: 4, clients: 3 }, CORFU),
    appendRate({ units: 4, clients: 3 }, CORFU),
  );
});

model('is never faster than its bottleneck', () => {
  // Allow 2 % more, because operations that started before the measurement may complete within it.
  const most = (limit: number, rate: number): void =>
    assert.ok(rate > 0.9 * limit && rate < 1.02 * limit);
  const slow = { ...TANGO, sequencerUs: 20 };
  most(1e6 / slow.sequencerUs, tokenRate(4, slow));
  most(1e6 / (2 * TANGO.messageUs), tokenRate(1, TANGO));
  // Two units share the link of a server, and there are two servers.
  const entriesPerS = (CORFU.linkMbps * 1e6) / 8 / (CORFU.entryBytes + CORFU.headerBytes);
  most(2 * entriesPerS, multiGetRate({ units: 4, clients: 20 }, 1, CORFU));
  most(entriesPerS, appendRate({ units: 4, clients: 20 }, CORFU));
  most(1e6 / TANGO.unitUs, appendRate({ units: 2, clients: 4 }, TANGO));
});

model('charges an operation for each of its sequential messages', () => {
  const still = { ...CORFU, flashReadUs: 0, flashWriteUs: 0 };
  const slower = { ...still, delayUs: still.delayUs + 1000 };
  const messages = (operation: 'read' | 'append' | 'fill'): number =>
    Math.round((latencyOf(operation, slower) - latencyOf(operation, still)) / 1000);
  assert.is(messages('read'), 2);
  // One round trip for the token, and one for each replica.
  assert.is(messages('append'), 6);
  assert.is(messages('fill'), 6);
  assert.ok(sealLatency(16, still) < 2 * sealLatency(4, still), 'units are sealed concurrently');
});

model('aborts stale reads, and more often with fewer keys', () => {
  const shareOf = (keys: number): number => {
    const { completed, tookEffect } = transactionRates(
      { ...replicatedMap(2, keys, 'uniform'), units: 2 },
      TANGO,
    );
    assert.ok(tookEffect > 0 && tookEffect < completed);
    return tookEffect / completed;
  };
  assert.ok(shareOf(10) < shareOf(1000));
});

model('is slower if transactions span nodes, both with the log and with locks', () => {
  const units = 4;
  for (const rates of [transactionRates, lockingRates]) {
    const none = rates({ ...crossMapWrites(0, 2), units }, TANGO).tookEffect;
    assert.ok(rates({ ...crossMapWrites(100, 2), units }, TANGO).tookEffect < none);
  }
});

inLongRun(model)('is slower if all nodes write one map', () => {
  const units = 4;
  const apart = transactionRates(ownMaps(4, units), TANGO).tookEffect;
  assert.ok(transactionRates({ ...commonMap(100), units }, TANGO).tookEffect < apart);
});

model('is slower with locks if a node does nothing while it waits', () => {
  const rateOf = (percent: number, isOneByOne: boolean): number =>
    lockingRates({ ...crossMapWrites(percent, 3), units: 4 }, TANGO, isOneByOne).tookEffect;
  assert.is(rateOf(0, true), rateOf(0, false));
  assert.ok(rateOf(50, true) < rateOf(50, false) / 2);
});

model('executes the commands of all replicas until a replica is saturated', () => {
  const load = { units: 4, replicas: 2, proposedPerS: 7000, perEntry: 7 };
  const near = (rate: number, expected: number): void =>
    assert.ok(rate > 0.9 * expected && rate < 1.1 * expected, `${rate} of ${expected}`);
  near(commandRate(load, CORFU), 14_000);
  const operationUs = 200;
  const slow = commandRate(load, { ...CORFU, operationUs });
  assert.ok(slow > 2000 && slow <= 1e6 / operationUs, String(slow));
});

model('limits multi-gets by log reads and multi-puts by the map service', () => {
  const shape = { units: 4, clients: 8 };
  const [one, four] = [1, 4].map((keys) => multiGetRate(shape, keys, CORFU));
  assert.ok(one > 3.5 * four && one < 4.5 * four, `${one}, ${four}`);
  const mapUs = 1000;
  const puts = multiPutRate(shape, 1, { ...CORFU, mapUs });
  assert.ok(puts > 0.9 * (1e6 / mapUs) && puts < 1.1 * (1e6 / mapUs), String(puts));
});

model('writes faster if writes share entries', () => {
  const load = { units: 4, window: 64, writeRatio: 1 };
  const alone = rateOfOneView(load, { ...TANGO, recordsPerEntry: 1 });
  assert.ok(rateOfOneView(load, TANGO) > 2 * alone);
});

model('reaches the target read rate below saturation', () => {
  const load = { units: 4, readers: 2, readsPerS: 10_000, writesPerS: 10_000 };
  const rate = readRateOfRegister(load, TANGO);
  assert.ok(rate > 19_000 && rate < 21_000, String(rate));
});

model('decides each transaction identically on every node, using decision records', () => {
  const log = new ModelLog({ units: 4, clients: 3 }, TANGO);
  const batches: Batch[] = [];
  const COMMON = 3;
  const KEYS = 6;
  const nodes = log.clients.map((client) => new TangoNode(client, [client.index, COMMON], batches));
  const outcomes = new Map<Commit, boolean>();
  for (const node of nodes) {
    let left = 40;
    const next = (): void => {
      if (left-- <= 0) return;
      const place = { object: COMMON, key: log.random.below(KEYS) };
      const own = { object: node.client.index, key: log.random.below(KEYS) };
      const reads = [place, own].map((one) => ({ ...one, version: node.views.versionOf(one) }));
      const commit = { reads, writes: [place, own], needsDecision: true };
      node.commit([commit], ([takesEffect]) => {
        outcomes.set(commit, takesEffect);
        next();
      });
    };
    next();
    next();
  }
  log.time.run(END_MS);
  assert.is(outcomes.size, 120);
  const committed = [...outcomes.values()].filter((takesEffect) => takesEffect).length;
  assert.ok(committed > 0 && committed < outcomes.size, 'some commit and some abort');
  let current = 0;
  for (const node of nodes) node.read(() => current++);
  log.time.run(2 * END_MS);
  assert.is(current, nodes.length);
  const seen = nodes.map(({ views }) =>
    Array.from({ length: KEYS }, (_, key) => views.versionOf({ object: COMMON, key })),
  );
  assert.equal(seen[1], seen[0]);
  assert.equal(seen[2], seen[0]);
});

model.run();
