/**
 * Checks the claims of the CORFU paper against the production classes in the simulator. Unless a test says
 * otherwise, there are no faults and a message takes 0.01 ms of virtual time.
 */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { Actor, ActorContext } from '../../../actors/actor.ts';
import { clientActor, unitActor } from '../../../actors/actor-ids.ts';
import { Message, MessageType } from '../../../actors/message.ts';
import type { ProjectionMap } from '../../../actors/projection.ts';
import { NO_FAULTS } from '../../../actors/simulation/faults.ts';
import { Random } from '../../../actors/simulation/random.ts';
import { Simulation } from '../../../actors/simulation/simulation.ts';
import { StorageUnit } from '../../../actors/storage-unit.ts';
import { runSeeds } from '../../../actors/testing/run-seeds.ts';
import { Counter } from '../../../actors/thread-counters.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { stageHeader } from '../../../shared-memory/entry-writer.ts';
import { Quiescence } from '../../../shared-memory/quiescence.ts';
import { REFERENCE_SHIFT, SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import { Staging } from '../../../shared-memory/staging.ts';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { enterFlight, leaveFlight } from '../../../shared-memory/testing/flights.ts';
import { allocateThreadTable, ThreadTable } from '../../../shared-memory/thread-table.ts';
import { allocateUnit, UnitMemory } from '../../../shared-memory/unit-memory.ts';
import { fillPosition, trimPosition } from '../../log/chain.ts';
import { DEFAULT_TIMES } from '../../log/client-options.ts';
import type { Position } from '../../log/log-entry.ts';
import { type Answer, call, type Procedure } from '../../log/procedure.ts';
import { readPosition } from '../../log/read.ts';
import { trimPrefix } from '../../log/trims.ts';
import { type Change, reconfigure } from '../../recovery/reconfigure.ts';
import {
  type Operation,
  SEQUENCER,
  SimulatedLog,
  type SimulatedLogOptions,
} from '../../simulation/simulated-log.ts';
import { Observer } from '../../simulation/simulated-observer.ts';
import { ANNE, BERTA, CARLA, textOf } from './scripted-log.ts';

const corfu = suite('CORFU paper');

const { OK, WRITTEN, JUNK, TRIMMED, SEALED } = SlotOutcome;
const { UNIT_WRITE, UNIT_FILL, UNIT_TRIM, UNIT_TRIM_PREFIX, UNIT_SEAL } = MessageType;
const LONG_MS = 200;

function faultFreeLog(options: SimulatedLogOptions = {}): SimulatedLog {
  return new SimulatedLog(new Simulation({ seed: 1, faults: NO_FAULTS }), {
    clients: 3,
    ...options,
  });
}

function* ask(
  unit: number,
  type: MessageType,
  { epoch = 1, position = 0, value = 0 } = {},
): Procedure<Answer> {
  return yield* call({ to: unitActor(unit), type, epoch, position, value });
}

/** Sends a request to a unit from client ANNE and returns the outcome. */
function requestOutcome(log: SimulatedLog, unit: number, type: MessageType, request = {}): number {
  return log.ran(ANNE, () => ask(unit, type, request)).outcome;
}

/** Stages an entry from client ANNE in a unit and returns its reference. */
function staged(log: SimulatedLog, unit: number, position: Position, text: string): number {
  const client = log.clients[ANNE];
  const bytes = new TextEncoder().encode(text);
  const offset = client.staging(unit).take(64);
  const { words, bytes: area } = log.memory.unit(unit);
  const header = {
    position,
    writerThread: client.incarnation,
    writerSequence: client.nextSequence(),
    payloadBytes: bytes.length,
    streamCount: 0,
    epoch: 1,
    kind: EntryKind.APPLICATION,
  };
  stageHeader(words, offset, header, new Int32Array(0), 0);
  area.set(bytes, offset + 32);
  client.staging(unit).willPublish(offset, position);
  return offset >>> REFERENCE_SHIFT;
}

/** Starts an append, and stalls its client for LONG_MS as soon as `reached` returns true. */
function stoppedAppend(
  log: SimulatedLog,
  client: number,
  text: string,
  reached: () => boolean,
): Operation<Position> {
  const append = log.append(client, text);
  log.world.run({ until: reached });
  log.world.stall(clientActor(client), LONG_MS);
  return append;
}

const headHolds = (log: SimulatedLog, position = 0) => log.at(position)[0] !== 'unwritten';

/** A faulty sequencer that grants whatever position `choose` returns. It does not support streams. */
class LyingSequencer implements Actor {
  readonly role = 'lying sequencer';
  readonly #log: () => SimulatedLog;
  readonly #choose: (tail: Position) => Position;
  readonly #reply = new Message();

  constructor(log: () => SimulatedLog, choose: (tail: Position) => Position) {
    this.#log = log;
    this.#choose = choose;
  }

  receive(message: Message, context: ActorContext): void {
    const { sequencer } = this.#log().memory;
    const reply = this.#reply.replyTo(message, MessageType.SEQUENCER_GRANTED, OK);
    reply.position = this.#choose(sequencer.tail());
    sequencer.setTail(Math.max(sequencer.tail(), reply.position + 1));
    context.send(reply);
  }
}

function lyingLog(
  choose: (tail: Position) => Position,
  options: SimulatedLogOptions = {},
): SimulatedLog {
  const log: SimulatedLog = faultFreeLog({
    ...options,
    wrap: (id, inner) => (id === SEQUENCER ? new LyingSequencer(() => log, choose) : inner),
  });
  return log;
}

/** Returns a `choose` function that grants these positions in order. */
function grants(...positions: Position[]): () => Position {
  return () => {
    const position = positions.shift();
    if (position === undefined) throw new Error('no client needs one more token');
    return position;
  };
}

// protocol.md#epoch
corfu('a unit rejects epochs at or below its sealed epoch and serves all higher ones', () => {
  const log = faultFreeLog();
  requestOutcome(log, 0, UNIT_SEAL, { epoch: 3 });
  for (const type of [UNIT_WRITE, UNIT_FILL, UNIT_TRIM, UNIT_TRIM_PREFIX]) {
    const answer = log.ran(ANNE, () => ask(0, type, { epoch: 3, value: 999 }));
    assert.equal([answer.outcome, answer.value], [SEALED, 3]);
  }
  assert.is(requestOutcome(log, 0, UNIT_FILL, { epoch: 4, position: 0 }), OK);
  assert.is(requestOutcome(log, 0, UNIT_FILL, { epoch: 7, position: 1 }), OK);
});

// protocol.md#write-once
corfu('a sealer waits for the write in progress, and the highest address counts it', () => {
  const log = faultFreeLog();
  const { threads } = log.memory;
  const { slots } = log.memory.unit(0);
  const reference = staged(log, 0, 5, 'in progress');
  enterFlight(threads, log.bystander);
  const change = log.run(ANNE, (client) => reconfigure(client, ({ map }) => nextIn(map, 1)));
  log.world.run({ untilMs: 20 });
  assert.is(slots.sealedEpoch(), 1);
  assert.is(change.outcome, undefined);
  // The write checked the epoch before the seal arrived.
  assert.is(slots.tryWrite(5, reference), OK);
  leaveFlight(threads, log.bystander);
  assert.is(log.value(change).epoch, 2);
  assert.is(slots.writtenLimit(), 6);
  assert.is(log.tail, 6);
  assert.is(requestOutcome(log, 0, UNIT_FILL, { position: 6 }), SEALED);
});

// protocol.md#epoch
corfu('a repeated seal succeeds, and a seal of a lower epoch is rejected', () => {
  const log = faultFreeLog();
  requestOutcome(log, 0, UNIT_FILL, { position: 4 });
  for (let i = 0; i < 2; i++) {
    const { outcome, value } = log.ran(ANNE, () => ask(0, UNIT_SEAL, { epoch: 3 }));
    assert.equal([outcome, value], [OK, 3]);
    assert.is(log.memory.unit(0).slots.writtenLimit(), 5);
  }
  const lower = log.ran(ANNE, () => ask(0, UNIT_SEAL, { epoch: 2 }));
  assert.equal([lower.outcome, lower.value], [SEALED, 3]);
});

// protocol.md#write-once
corfu('a written page is never written again, with the same bytes or others', () => {
  const log = faultFreeLog();
  log.appended(BERTA, 'first');
  const before = log.at(0);
  assert.is(requestOutcome(log, 0, UNIT_WRITE, { value: staged(log, 0, 0, 'first') }), WRITTEN);
  assert.is(requestOutcome(log, 0, UNIT_WRITE, { value: staged(log, 0, 0, 'other') }), WRITTEN);
  assert.is(requestOutcome(log, 0, UNIT_FILL), WRITTEN);
  assert.equal(log.at(0), before);
});

// protocol.md#write-once
corfu('junk rejects writes, reads as junk and uses no bytes', () => {
  const log = faultFreeLog();
  const free = log.memory.unit(0).chunks.freeCount();
  for (let position = 0; position < 40; position++) requestOutcome(log, 0, UNIT_FILL, { position });
  assert.is(log.memory.unit(0).chunks.freeCount(), free);
  assert.is(requestOutcome(log, 0, UNIT_WRITE, { value: staged(log, 0, 0, 'late') }), JUNK);
  assert.is(log.atAddress(0, 0, 0), 'junk');
});

// protocol.md#write-once, #trim
corfu('slots and bytes of a small unit are enough for any number of appends and trims', () => {
  const sizes = { streamHeaderWords: 3, slotCount: 64, chunkBytes: 1024, chunkCount: 6 };
  const memory = new UnitMemory(allocateUnit({ ...sizes }));
  const threads = new ThreadTable(allocateThreadTable(2));
  const quiescence = new Quiescence(threads);
  const unit = new StorageUnit({ memory, quiescence, placement: () => 1 });
  const staging = new Staging(memory.chunks, 1);
  let outcome = -1;
  const timers: number[] = [];
  const context: ActorContext = {
    self: unitActor(0),
    now: () => 0,
    random: () => 0,
    send: (message) => {
      outcome = message.outcome;
    },
    when: () => {},
    after: (_delayMs, timer) => timers.push(timer),
  };
  const message = new Message();
  const send = (type: number, position: number, value = 0): void => {
    Object.assign(message, { type, position, value, epoch: 1, extraCount: 0 });
    unit.receive(message, context);
    // No thread is in flight, so the next timer reclaims the trimmed memory.
    while (timers.length > 0) unit.onTimer(timers.pop() ?? 0, context);
    if (outcome !== OK) assert.unreachable(`position ${position}: outcome ${outcome}`);
  };
  unit.start(context);
  const total = IS_LONG ? 1_000_000 : 30_000;
  for (let position = 0; position < total; position++) {
    const offset = staging.take(64);
    if (offset === 0) assert.unreachable(`no bytes are left at position ${position}`);
    staging.willPublish(offset, position);
    send(UNIT_WRITE, position, offset >>> REFERENCE_SHIFT);
    staging.settle(offset);
    // Trim single positions, and occasionally a whole prefix.
    if (position >= 20) send(UNIT_TRIM, position - 20);
    if (position % 100 === 99) send(UNIT_TRIM_PREFIX, position - 10);
  }
  const { slots } = memory;
  assert.is(slots.watermark(), total - 11);
  assert.is(slots.addressLimit(), slots.watermark() + 64);
  assert.is(slots.stateOf(0), TRIMMED);
  assert.is(slots.stateOf(total - 12), TRIMMED);
  assert.is(slots.stateOf(total - 11), WRITTEN);
  assert.is(slots.tryJunk(7), TRIMMED);
});

// protocol.md#chain-order, #read-at-tail
corfu('a value on the head alone is not read before the chain is completed', () => {
  const log = faultFreeLog({ replicas: 3 });
  const append = stoppedAppend(log, ANNE, 'slow', () => headHolds(log));
  assert.equal(log.at(0).slice(1), ['unwritten', 'unwritten']);
  const read = log.run(BERTA, (client) => readPosition(client, 0));
  log.world.onStep(() => {
    if (read.outcome !== undefined) assert.is(new Set(log.at(0)).size, 1);
  });
  assert.is(textOf(log.value(read)), 'slow');
  assert.is(append.outcome, undefined);
  assert.is(log.value(append), 0);
  assert.is(log.tail, 1);
});

// protocol.md#token
corfu('of two writers granted one position, one wins and the other appends elsewhere', () => {
  const log = lyingLog(grants(0, 0, 1));
  const appends = [log.append(ANNE, 'a'), log.append(BERTA, 'b')];
  assert.equal(appends.map((one) => log.value(one)).sort(), [0, 1]);
  const [first, second] = [log.at(0), log.at(1)];
  assert.is(first[0], first[1]);
  assert.is(second[0], second[1]);
  assert.is.not(first[0], second[0]);
});

/** The number of batches, each of four appends. */
const BATCHES = IS_LONG ? 2500 : 500;

// protocol.md#token
corfu(`${4 * BATCHES} appends each land once despite duplicate and skipped tokens`, () => {
  const random = new Random(11);
  const choose = (tail: Position): Position => {
    if (random.chance(0.2)) return Math.max(0, tail - 1 - random.below(8));
    return random.chance(0.1) ? tail + 1 + random.below(3) : tail;
  };
  const log = lyingLog(choose, { slots: 16_384, chunks: 8192 });
  const expected = new Map<Position, string>();
  for (let i = 0; i < BATCHES; i++) {
    const batch = [ANNE, ANNE, BERTA, CARLA].map((client, j) => ({
      text: `${i}.${j}`,
      append: log.append(client, `${i}.${j}`),
    }));
    for (const { text, append } of batch) {
      const position = log.value(append);
      assert.not(expected.has(position));
      expected.set(position, text);
    }
  }
  for (let position = 0; position < log.tail; position++) {
    const entry = log.ran(ANNE, (client) => fillPosition(client, position));
    assert.is(textOf(entry), expected.get(position) ?? 'junk');
  }
});

// protocol.md#chain-order
corfu('a writer that finds its own repaired value does not append again', () => {
  const world = new Simulation({ seed: 1, faults: NO_FAULTS });
  const observer = new Observer(world);
  const log = new SimulatedLog(world, { replicas: 3, wrap: observer.wrap });
  observer.watch(log);
  const append = stoppedAppend(log, ANNE, 'mine', () => headHolds(log));
  log.ran(BERTA, (client) => fillPosition(client, 0));
  assert.is(log.value(append), 0);
  assert.is(world.marks.get('own value copied by another'), 2);
  assert.is(log.tail, 1);
});

// protocol.md#chain-order
corfu('an entry repaired and trimmed before its writer reaches the tail counts as appended', () => {
  const log = faultFreeLog();
  const append = stoppedAppend(log, ANNE, 'short-lived', () => headHolds(log));
  assert.is(textOf(log.ran(BERTA, (client) => readPosition(client, 0))), 'short-lived');
  log.ran(BERTA, (client) => trimPosition(client, 0));
  assert.equal(log.at(0), ['trimmed', 'trimmed']);
  assert.is(log.value(append), 0);
  assert.is(log.tail, 1);
});

// protocol.md#chain-order
corfu('byte-identical payloads of two clients are two entries', () => {
  const honest = faultFreeLog();
  const twins = [honest.append(ANNE, 'same'), honest.append(BERTA, 'same')];
  assert.equal(twins.map((one) => honest.value(one)).sort(), [0, 1]);
  // Even when both are given the same position.
  const lying = lyingLog(grants(0, 0, 1));
  const rivals = [lying.append(ANNE, 'same'), lying.append(BERTA, 'same')];
  assert.equal(rivals.map((one) => lying.value(one)).sort(), [0, 1]);
  assert.is.not(lying.at(0)[0], lying.at(1)[0]);
});

// protocol.md#head-decides
corfu('a filled position stays junk forever, and its late writer appends elsewhere', () => {
  const log = faultFreeLog({ replicas: 3 });
  const append = stoppedAppend(log, ANNE, 'late', () => log.tail === 1);
  assert.is(log.ran(BERTA, (client) => fillPosition(client, 0)).kind, 'junk');
  assert.equal(log.at(0), ['junk', 'junk', 'junk']);
  assert.is(log.value(append), 1);
  assert.equal(log.at(0), ['junk', 'junk', 'junk']);
  assert.is(log.ran(CARLA, (client) => readPosition(client, 0)).kind, 'junk');
});

// protocol.md#head-decides
corfu('a fill that finds a value on the head completes it and returns it', () => {
  const log = faultFreeLog({ replicas: 3 });
  log.append(ANNE, 'value');
  log.world.run({ until: () => headHolds(log) });
  log.world.kill(clientActor(ANNE));
  assert.is(textOf(log.ran(BERTA, (client) => fillPosition(client, 0))), 'value');
  assert.is(new Set(log.at(0)).size, 1);
});

// protocol.md#head-decides
corfu("a race between filler and writer leaves the winner's value on all replicas", () => {
  const report = runSeeds({
    name: 'race',
    count: IS_LONG ? 1000 : 60,
    file: import.meta.url,
    run: (_seed, createSimulation) => {
      const world = createSimulation({ faults: { killable: [] } });
      // Allow for the extra tokens of requests that are retried while the client or sequencer stalls.
      const slots = 1024;
      const log = new SimulatedLog(world, { replicas: 3, slots, times: { operationMs: 60_000 } });
      const append = log.append(ANNE, 'value');
      world.run({ until: () => log.tail > 0 });
      const fill = log.run(BERTA, (client) => fillPosition(client, 0));
      const [position, entry] = [log.value(append), log.value(fill)];
      assert.is(new Set(log.at(0)).size, 1);
      assert.is(textOf(entry), position === 0 ? 'value' : 'junk');
      world.mark(entry.kind);
      return undefined;
    },
  });
  report.expectMarks(['data', 'junk']);
});

// protocol.md#head-decides
corfu('junk on the head alone is completed by the next reader, which reads junk', () => {
  const log = faultFreeLog({ replicas: 3 });
  stoppedAppend(log, ANNE, 'never', () => log.tail === 1);
  log.world.kill(clientActor(ANNE));
  // The filler's effects are the request timer, the request to the head, and the next request.
  log.world.killAtEffect(clientActor(BERTA), 3);
  log.run(BERTA, (client) => fillPosition(client, 0));
  log.world.run({ until: () => log.exited.has(clientActor(BERTA)) });
  assert.equal(log.at(0), ['junk', 'unwritten', 'unwritten']);
  assert.is(log.ran(CARLA, (client) => readPosition(client, 0)).kind, 'junk');
  assert.equal(log.at(0), ['junk', 'junk', 'junk']);
});

// protocol.md#head-decides, #trim
corfu('a trim that stopped at the head is finished by the next fill', () => {
  const log = faultFreeLog({ replicas: 3 });
  log.appended(ANNE, 'old');
  log.world.killAtEffect(clientActor(BERTA), 3);
  log.run(BERTA, (client) => trimPosition(client, 0));
  log.world.run({ until: () => log.exited.has(clientActor(BERTA)) });
  assert.equal([log.at(0)[0], log.at(0)[1] !== 'trimmed'], ['trimmed', true]);
  assert.is(log.ran(CARLA, (client) => fillPosition(client, 0)).kind, 'trimmed');
  assert.equal(log.at(0), ['trimmed', 'trimmed', 'trimmed']);
});

// protocol.md#trim
corfu('a prefix trim that stopped at the head never shows junk where a value was', () => {
  const log = faultFreeLog({ replicas: 2 });
  const append = stoppedAppend(log, ANNE, 'slow', () => headHolds(log));
  log.world.killAtEffect(clientActor(BERTA), 3);
  log.run(BERTA, (client) => trimPrefix(client, 1));
  log.world.run({ until: () => log.exited.has(clientActor(BERTA)) });
  assert.equal(log.at(0), ['trimmed', 'unwritten']);
  log.world.onStep(() => assert.not(log.at(0).includes('junk')));
  assert.is(log.ran(CARLA, (client) => fillPosition(client, 0)).kind, 'trimmed');
  assert.equal(log.at(0), ['trimmed', 'trimmed']);
  assert.is(log.value(append), 0);
});

// protocol.md#trim
corfu('finishing a prefix trim for the tail skips no replica', () => {
  const log = faultFreeLog({ replicas: 3 });
  stoppedAppend(log, ANNE, 'slow', () => log.at(0)[1] !== 'unwritten');
  log.appended(BERTA, 'whole');
  log.world.killAtEffect(clientActor(CARLA), 3);
  log.run(CARLA, (client) => trimPrefix(client, 2));
  log.world.run({ until: () => log.exited.has(clientActor(CARLA)) });
  log.world.onStep(() => {
    const [, middle, tail] = log.at(1);
    assert.ok(tail !== 'trimmed' || middle === 'trimmed', 'trims go down the chain');
  });
  assert.is(log.ran(BERTA, (client) => fillPosition(client, 0)).kind, 'trimmed');
  assert.equal(log.at(1), ['trimmed', 'trimmed', 'trimmed']);
});

// protocol.md#trim, trim while others are in flight
corfu('nothing below a prefix trim is read, even while its memory waits to be reused', () => {
  const log = faultFreeLog();
  log.appended(ANNE, 'old');
  const { threads } = log.memory;
  enterFlight(threads, log.bystander);
  log.ran(BERTA, (client) => trimPrefix(client, 1));
  // The slot still refers to the entry, because a reader may be using it.
  assert.is(log.memory.unit(1).slots.addressLimit(), 64);
  assert.is(log.ran(BERTA, (client) => readPosition(client, 0)).kind, 'trimmed');
  leaveFlight(threads, log.bystander);
  log.world.run();
  assert.is(log.memory.unit(1).slots.addressLimit(), 65);
  assert.is(log.ran(BERTA, (client) => readPosition(client, 0)).kind, 'trimmed');
});

// protocol.md#head-decides
corfu('a read at or beyond the tail decides nothing and does not disturb a later append', () => {
  const log = faultFreeLog();
  for (const position of [0, 1, 5]) {
    const read = log.run(BERTA, (client) => readPosition(client, position));
    assert.equal(log.end(read), { kind: 'failed', code: 'ERR_UNWRITTEN', position });
    assert.equal(log.at(position), ['unwritten', 'unwritten']);
  }
  assert.is(log.appended(ANNE, 'first'), 0);
  assert.is(log.clients[ANNE].counters.get(Counter.DISTURBED_APPENDS), 0);
});

// protocol.md#head-decides, #backpointers
corfu('a read of a hole waits for exactly the fill timeout, 100 ms by default', () => {
  assert.is(DEFAULT_TIMES.holeFillMs, 100);
  for (const holeFillMs of [100, 7]) {
    const log = faultFreeLog({ times: { holeFillMs } });
    stoppedAppend(log, ANNE, 'never', () => log.tail === 1);
    log.world.kill(clientActor(ANNE));
    log.appended(BERTA, 'later');
    const called = log.world.now();
    assert.is(log.ran(BERTA, (client) => readPosition(client, 0)).kind, 'junk');
    const waited = log.world.now() - called;
    // Filling two replicas takes a request and a reply each, at 0.01 ms per message.
    assert.ok(waited >= holeFillMs && waited < holeFillMs + 0.1, `waited ${waited} ms`);
    assert.is(textOf(log.ran(BERTA, (client) => readPosition(client, 1))), 'later');
  }
});

/** Returns a change that ends epoch `from`, or undefined in any other epoch. */
function nextIn({ epoch }: ProjectionMap, from: number): Change | undefined {
  return epoch === from ? { sequencer: 'replace' } : undefined;
}

/** Starts the next epoch with the same chains and a new sequencer. */
function nextEpoch(log: SimulatedLog): void {
  const next = log.ran(BERTA, (client) => reconfigure(client, ({ map }) => nextIn(map, 1)));
  assert.is(next.epoch, 2);
}

// protocol.md#chain-order, err_sealed below the head
corfu('a writer that meets a seal below the head keeps its position in the next epoch', () => {
  const log = faultFreeLog();
  const append = stoppedAppend(log, ANNE, 'between', () => headHolds(log));
  nextEpoch(log);
  assert.is(log.value(append), 0);
  assert.is(new Set(log.at(0)).size, 1);
  assert.is(log.tail, 1);
});

// protocol.md#chain-order, #token, err_sealed at the head
corfu('a writer that meets a seal at the head gets a new token', () => {
  const log = faultFreeLog();
  const append = stoppedAppend(log, ANNE, 'again', () => log.tail === 1);
  nextEpoch(log);
  assert.is(log.value(append), 1);
  // The old epoch's token was dropped, and its position was decided before the new sequencer served.
  assert.equal(log.at(0), ['junk', 'junk']);
});

corfu.run();
