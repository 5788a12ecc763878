/** Regression tests for the log, each reduced to the shortest program that reproduces its bug. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { clientActor, type UnitId } from '../../../actors/actor-ids.ts';
import { Message, MessageType } from '../../../actors/message.ts';
import { NO_FAULTS } from '../../../actors/simulation/faults.ts';
import { Simulation } from '../../../actors/simulation/simulation.ts';
import { Counter } from '../../../actors/thread-counters.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { completePosition, fillPosition } from '../../log/chain.ts';
import type { LinkKind } from '../../log/client-options.ts';
import { trimPrefix } from '../../log/trims.ts';
import { open } from '../../open.ts';
import { applyProjectionChange } from '../../recovery/projection-change.ts';
import { rebuildOne } from '../../recovery/rebuild.ts';
import { reconfigure } from '../../recovery/reconfigure.ts';
import { SimulatedLog } from '../../simulation/simulated-log.ts';
import { Tango } from '../../tango.ts';
import { LINKS, openLight } from '../in-thread-log.ts';

const regressions = suite('simulation regressions');
const SMALL = { logBytes: 1024 * 1024, entryBytesMax: 4096 };
const text = (payload: Uint8Array): string => new TextDecoder().decode(payload);
const bytes = (value: string): Uint8Array => new TextEncoder().encode(value);

let tango: Tango;
regressions.before.each(async () => {
  tango = await openLight(Tango, { ...SMALL, link: LINKS.at(-1) });
});
regressions.after.each(async () => {
  await within(10_000, 'the log to close', tango.close());
});

regressions('drops a reply addressed to an earlier thread with the same index', () => {
  const log = new SimulatedLog(new Simulation({ seed: 1, faults: NO_FAULTS }));
  const client = log.clients[0];
  let replies = 0;
  const handler = { onReply: () => replies++ };
  const request = new Message();
  log.world.act(clientActor(0), () => {
    request.to = client.map.sequencer;
    request.type = MessageType.SEQUENCER_NEXT;
    request.epoch = client.map.epoch;
    client.request(request, handler);
  });
  const reply = new Message().replyTo(request, MessageType.SEQUENCER_GRANTED, 0);
  reply.tenant = client.incarnation + 1;
  client.receive(reply);
  assert.is(replies, 0);
  reply.tenant = client.incarnation;
  client.receive(reply);
  assert.is(replies, 1);
});

inLongRun(regressions)('completes more concurrent operations than a mailbox holds', async () => {
  await using own = await open({ ...SMALL, link: 'mailbox' });
  await own.log.append(bytes('one'));
  const trims = Array.from({ length: 20_000 }, () => own.log.trimPrefix(1));
  await within(30_000, 'all of them', Promise.all(trims));
  assert.is(own.stats().busy, 0);
});

regressions('a reader that modifies a payload does not affect other readers', async () => {
  const { log } = tango;
  await log.append(bytes('hello'), { streams: [1, 2] });
  for (const stream of [1, 2]) {
    const cursor = log.stream(stream);
    cursor.syncSync();
    const entry = cursor.readnextSync();
    assert.is(entry === undefined ? '' : text(entry.payload), 'hello');
    entry?.payload.fill(0);
  }
});

regressions('every kind of iteration skips an individually trimmed position', async () => {
  const { log } = tango;
  for (const value of ['a', 'b', 'c']) await log.append(bytes(value), { streams: [1] });
  await log.trim(1);
  for (const streams of [undefined, [1]]) {
    const seen: number[] = [];
    const options = streams === undefined ? {} : { streams };
    for await (const entry of log.entries(options)) seen.push(entry.position);
    assert.equal(seen, [0, 2]);
  }
  const cursor = log.stream(1);
  cursor.syncSync();
  assert.equal([cursor.readnextSync()?.position, cursor.readnextSync()?.position], [0, 2]);
});

regressions('each iterator of an iterable starts from the beginning', async () => {
  const { log } = tango;
  for (const value of ['a', 'b']) await log.append(bytes(value));
  const entries = log.entries();
  for (let round = 0; round < 2; round++) {
    const seen: number[] = [];
    for await (const entry of entries) seen.push(entry.position);
    assert.equal(seen, [0, 1]);
  }
});

regressions('redelivers an entry after its handler throws', async () => {
  const { log } = tango;
  for (const value of ['a', 'b']) await log.append(bytes(value), { streams: [1] });
  const cursor = log.stream(1);
  cursor.syncSync();
  const fail = (): void => {
    throw new RangeError('not today');
  };
  assert.throws(() => cursor.playSync(fail), /not today/);
  const seen: number[] = [];
  assert.is(
    cursor.playSync(({ position }) => seen.push(position)),
    2,
  );
  assert.equal(seen, [0, 1]);
  assert.throws(() => cursor.playSync(5 as never), /handler must be a function/);
});

regressions('a cursor may be used from within its own handler', async () => {
  const { log } = tango;
  for (const value of ['a', 'b', 'c']) await log.append(bytes(value), { streams: [1] });
  const cursor = log.stream(1);
  cursor.syncSync();
  const seen: (number | undefined)[] = [];
  cursor.playSync(({ position }) => {
    seen.push(position);
    if (position === 0) seen.push(cursor.readnextSync()?.position);
  });
  assert.equal(seen, [0, 1, 2]);
});

regressions('a live iteration ends when its signal is aborted', async () => {
  const controller = new AbortController();
  const { signal } = controller;
  const iterator = tango.log.entries({ live: true, signal })[Symbol.asyncIterator]();
  const next = iterator.next();
  controller.abort();
  let code = '';
  await within(
    5000,
    'the iteration to end',
    next.catch((error: { code: string }) => {
      code = error.code;
    }),
  );
  assert.is(code, 'ERR_ABORTED');
});

regressions('completing a value starts over when its head leaves the chain', () => {
  const world = new Simulation({ seed: 1, faults: NO_FAULTS });
  const log = new SimulatedLog(world, {
    ...{ replicas: 2, clients: 3, links: ['direct'], isPaced: () => false },
  });
  log.appended(0, 'a');
  const [head, below] = log.map().chainOf(0);
  // The writer stalls after it has written the head.
  const { slots } = log.clients[2].memory.unit(below);
  const stall = (): never => {
    throw new Error('stalled');
  };
  slots.tryWrite = stall;
  slots.tryWriteGranted = stall;
  assert.throws(() => log.append(2, 'b'), /stalled/);
  const [atHead, atTail] = log.at(1);
  assert.match(atHead, /:b$/);
  assert.is(atTail, 'unwritten');
  // The reconfiguration seals, then waits for the threads that were already in flight.
  const change = log.run(1, (client) =>
    reconfigure(client, ({ map }) => (map.epoch === 1 ? { lost: new Set([head]) } : undefined)),
  );
  const filler = log.clients[0];
  const { locate } = filler.memory;
  let isLate = false;
  filler.memory.locate = (...place) => {
    const found = locate.apply(filler.memory, place);
    if (isLate || place[2] !== 1) return found;
    isLate = true;
    // The reconfiguration does not wait for the filler, which has just read the value at the head.
    world.run({ until: () => change.outcome !== undefined });
    log.ran(1, (client) => fillPosition(client, 1));
    assert.equal(log.at(1), ['junk']);
    return found;
  };
  log.threadOf(0).flight.enter();
  const ended = fillPosition(filler, 1).next();
  assert.equal([isLate, ended], [true, { value: { kind: 'junk', position: 1 }, done: true }]);
});

regressions('leaves no hole where a new projection has voided a token', () => {
  for (const link of ['direct', 'mailbox'] as const) {
    let fills = 0;
    for (let seed = 1; seed <= 20; seed++) fills += fillsOfVoided(seed, link);
    assert.ok(fills > 0, `tokens were voided: ${link}`);
  }
});

function fillsOfVoided(seed: number, link: LinkKind): number {
  const world = new Simulation({ seed, faults: NO_FAULTS });
  const log = new SimulatedLog(world, { clients: 2, spares: 1, links: [link] });
  const [unit] = log.map().chainOf(0);
  const appends = ['a', 'b', 'c', 'd'].map((value) => log.append(0, value));
  const change = log.run(1, (client) =>
    reconfigure(client, ({ map }) => (map.epoch === 1 ? { lost: new Set([unit]) } : undefined)),
  );
  const operations = [change, ...appends];
  world.run({ until: () => operations.every(({ outcome }) => outcome !== undefined) });
  for (let position = 0; position < log.tail; position++) {
    assert.is(log.isHole(position), false, `seed ${seed}, position ${position}`);
  }
  return log.clients[0].counters.get(Counter.FILLS);
}

regressions('a position that was trimmed, and then lost, counts as trimmed', () => {
  const world = new Simulation({ seed: 1, faults: NO_FAULTS });
  const log = new SimulatedLog(world, { replicas: 1, clients: 2, spares: 1 });
  for (const value of ['a', 'b', 'c']) log.appended(0, value);
  const late = log.clients[1];
  const [unit] = late.map.chainOf(0);
  log.ran(0, (client) => trimPrefix(client, 3));
  log.ran(0, (client) =>
    reconfigure(client, ({ map }) => (map.epoch === 1 ? { lost: new Set([unit]) } : undefined)),
  );
  assert.equal(late.map.chainOf(1), [unit]);
  assert.equal(
    log.ran(1, (client) => fillPosition(client, 1)),
    { kind: 'trimmed', position: 1 },
  );
  assert.is(
    log.ran(1, (client) => completePosition(client, 1)),
    undefined,
  );
});

/** Returns a log of two chains with three entries and no sequencer. */
function logWithoutSequencer(spares: number): SimulatedLog {
  const world = new Simulation({ seed: 1, faults: NO_FAULTS });
  const shape = { chains: 2, replicas: 2, clients: 2, spares };
  const log = new SimulatedLog(world, { ...shape, links: ['direct'], isPaced: () => false });
  log.ran(0, (client) => applyProjectionChange(client, { sequencer: 'none' }));
  for (const value of ['a', 'b', 'c']) log.appended(0, value);
  return log;
}

function removeUnit(log: SimulatedLog, unit: UnitId): void {
  const change = { lost: new Set([unit]) };
  log.ran(0, (client) => reconfigure(client, ({ map }) => (map.has(unit) ? change : undefined)));
}

const MERGES = {
  'the spare joins': (log: SimulatedLog) => void log.ran(0, rebuildOne),
  'the spare is lost': (log: SimulatedLog) => {
    const spare = log.map().active.extents[0].chain[1];
    // The memory of the unit that the spare replaced must not become the next spare.
    log.memory.unit(0).claim(0, log.clients[1].incarnation);
    removeUnit(log, spare);
  },
};
for (const [when, merge] of Object.entries(MERGES)) {
  regressions(`the tail does not decrease when two ranges merge because ${when}`, () => {
    const log = logWithoutSequencer(1);
    removeUnit(log, log.map().chainOf(0)[0]);
    assert.equal([log.projection.ranges.length, log.tail], [2, 4]);
    merge(log);
    assert.equal([log.projection.ranges.length, log.tail], [1, 4]);
    log.ran(0, (client) => applyProjectionChange(client, { sequencer: 'replace' }));
    assert.is(log.appended(0, 'd'), 4);
  });
}

regressions('the tail does not decrease when only a removed head had the last entry', () => {
  const log = logWithoutSequencer(0);
  const [head, below] = log.map().chainOf(3);
  const { slots } = log.clients[1].memory.unit(below);
  slots.tryWrite = slots.tryWriteGranted = (): never => {
    throw new Error('stalled');
  };
  assert.throws(() => log.append(1, 'd'), /stalled/);
  assert.is(log.tail, 4);
  removeUnit(log, head);
  assert.is(log.tail, 4);
});

regressions('a write without a sequencer may be served after its thread has died', () => {
  const world = new Simulation({ seed: 1, faults: NO_FAULTS });
  const log = new SimulatedLog(world, { replicas: 1, clients: 2, links: ['mailbox'] });
  log.ran(0, (client) => applyProjectionChange(client, { sequencer: 'none' }));
  log.append(1, 'late');
  // The thread's exit is announced while its write is still in the unit's mailbox.
  world.kill(clientActor(1));
  log.supervisor.announceEnd(log.clients[1].incarnation);
  assert.equal(log.at(0), ['unwritten']);
  world.run({ untilMs: world.now() + 100 });
  assert.match(log.at(0)[0], /:late$/);
  assert.is(log.appended(0, 'next'), 1);
  assert.match(log.at(0)[0], /:late$/);
});

regressions.run();
