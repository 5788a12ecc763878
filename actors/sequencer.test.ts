import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateSequencer, SequencerMemory } from '../shared-memory/sequencer-memory.ts';
import { SlotOutcome } from '../shared-memory/slots-layout.ts';
import { Backpointers, streamOfHeader } from '../shared-memory/stream-header.ts';
import type { ActorContext } from './actor.ts';
import { STREAMS_PER_ENTRY_MAX } from './config.ts';
import { type ActorId, Message, MessageType } from './message.ts';
import {
  DISK_FULL,
  type LogCapacity,
  REPLACED,
  SEQUENCER_BUSY,
  Sequencer,
  SequencerHandler,
  TOO_MANY_STREAMS,
  URGENT,
} from './sequencer.ts';

const { OK, SEALED, FULL } = SlotOutcome;
const SELF: ActorId = 1;
const CLIENT: ActorId = 0x8000;
/** The incarnations of two threads that execute sequencer requests. */
const [SERVER, OTHER] = [11, 12];

const sequencer = suite('sequencer');

interface Reply {
  readonly type: number;
  readonly outcome: number;
  readonly position: number;
  readonly value: number;
  readonly extra: Int32Array;
  /** The tail in shared memory at the moment when the reply was sent. */
  readonly tailThen: number;
}

interface Request {
  readonly epoch?: number;
  readonly streams?: readonly number[];
  readonly value?: number;
}

const UNLIMITED: LogCapacity = { limit: () => 2 ** 40 };

function builtMemory(k: number, streamsMax: number): SequencerMemory {
  const memory = new SequencerMemory(allocateSequencer({ backpointers: k, streamsMax }));
  memory.setBuilt(1);
  return memory;
}

/** A sequencer that serves epoch 1, and its actor context. */
class Bench implements ActorContext {
  readonly self = SELF;
  readonly memory: SequencerMemory;
  readonly k: number;
  steps!: SequencerHandler;
  #actor!: Sequencer;
  #reply: Reply | undefined;
  #operation = 0;

  constructor(k = 4, capacity = UNLIMITED, streamsMax = 100, memory = builtMemory(k, streamsMax)) {
    this.k = k;
    this.memory = memory;
    this.serveWith(capacity);
  }

  /** Restarts the sequencer's actor, as a new thread would. */
  serveWith(capacity: LogCapacity, incarnation = SERVER): void {
    this.steps = new SequencerHandler(this.memory, capacity, incarnation);
    this.#actor = new Sequencer(this.steps);
  }

  now(): number {
    return 0;
  }

  random(): number {
    return 0;
  }

  when(): void {}

  after(): void {
    throw new Error('the sequencer needs no timer');
  }

  send(message: Message): void {
    assert.is(this.#reply, undefined, 'a request has one reply');
    assert.is(message.to, CLIENT);
    assert.is(message.operation, this.#operation);
    const { type, outcome, position, value, extraCount } = message;
    const extra = message.extra.slice(0, extraCount);
    this.#reply = { type, outcome, position, value, extra, tailThen: this.memory.tail() };
  }

  ask(type: number, { epoch = 1, streams = [], value = 0 }: Request = {}): Reply {
    const message = new Message();
    message.type = type;
    message.from = CLIENT;
    message.to = SELF;
    message.operation = ++this.#operation;
    message.epoch = epoch;
    message.value = value;
    message.extraCount = streams.length;
    message.extra.set(streams);
    this.#reply = undefined;
    this.#actor.receive(message, this);
    const reply = this.#reply as Reply | undefined;
    if (reply === undefined) throw new Error(`no reply to type ${type}`);
    return reply;
  }

  next(streams: readonly number[] = [], value = 0): Reply {
    return this.ask(MessageType.SEQUENCER_NEXT, { streams, value });
  }

  tails(stream: number, epoch = 1): Reply {
    return this.ask(MessageType.SEQUENCER_TAILS, { streams: [stream], epoch });
  }

  /** Stream and earlier positions of the i-th header of a reply. */
  header(reply: Reply, i = 0): [stream: number, positions: number[], complete: boolean] {
    const at = i * (1 + this.k / 2);
    const pointers = new Backpointers(this.k);
    pointers.decode(reply.extra, at, reply.position);
    const positions = [...pointers.positions.slice(0, pointers.count)];
    return [streamOfHeader(reply.extra, at), positions, pointers.complete];
  }
}

sequencer('grants every position once, in ascending order', () => {
  const bench = new Bench();
  for (let expected = 0; expected < 100; expected++) {
    const reply = bench.next();
    assert.is(reply.type, MessageType.SEQUENCER_GRANTED);
    assert.equal([reply.outcome, reply.position, reply.value], [OK, expected, 0]);
    assert.is(reply.extra.length, 0);
  }
  assert.is(bench.memory.tail(), 100);
});

sequencer('advances the tail before it sends the token', () => {
  const bench = new Bench();
  for (let i = 0; i < 5; i++) {
    const reply = bench.next([7]);
    assert.is(reply.tailThen, reply.position + 1);
  }
});

sequencer('continues from the tail in its memory', () => {
  const bench = new Bench();
  bench.memory.setTail(2 ** 40);
  bench.serveWith({ limit: () => 2 ** 41 });
  assert.is(bench.next([3]).position, 2 ** 40);
  assert.equal(bench.header(bench.next([3])), [3, [2 ** 40], true]);
});

sequencer('rejects a sealed epoch and changes nothing', () => {
  const bench = new Bench();
  bench.memory.seal(4);
  for (const epoch of [1, 3, 4]) {
    const reply = bench.ask(MessageType.SEQUENCER_NEXT, { epoch, streams: [7] });
    assert.equal([reply.outcome, reply.extra.length], [SEALED, 0]);
    assert.is(bench.tails(7, epoch).outcome, SEALED, 'a stale check is rejected as well');
  }
  assert.is(bench.memory.tail(), 0);
  assert.is(bench.memory.streamsKnown, 0);
  for (const epoch of [5, 6]) {
    assert.is(
      bench.ask(MessageType.SEQUENCER_NEXT, { epoch }).outcome,
      OK,
      'a higher epoch is served',
    );
  }
});

sequencer('rejects every request until its state is built', () => {
  const memory = new SequencerMemory(allocateSequencer({ backpointers: 4, streamsMax: 100 }));
  const bench = new Bench(4, UNLIMITED, 100, memory);
  assert.is(bench.next([7]).outcome, SEQUENCER_BUSY);
  assert.is(bench.tails(1).outcome, SEQUENCER_BUSY);
  assert.equal([memory.tail(), memory.streamsKnown, memory.lockOwner()], [0, 0, 0]);
  memory.setBuilt(1);
  assert.is(bench.next([7]).outcome, OK);
});

sequencer('stops serving an epoch that is sealed; the tail stays for the sealer to read', () => {
  const bench = new Bench();
  bench.next();
  bench.next();
  const sealed = bench.ask(MessageType.SEQUENCER_SEAL, { epoch: 1 });
  assert.equal([sealed.type, sealed.outcome], [MessageType.SEQUENCER_SEALED, OK]);
  assert.is(bench.memory.sealedEpoch(), 1);
  assert.is(bench.next().outcome, SEALED);
  assert.is(bench.tails(1).outcome, SEALED);
  assert.is(bench.memory.tail(), 2);
  assert.is(
    bench.ask(MessageType.SEQUENCER_SEAL, { epoch: 1 }).outcome,
    OK,
    'a repeated seal succeeds',
  );
  assert.is(
    bench.ask(MessageType.SEQUENCER_NEXT, { epoch: 2 }).position,
    2,
    'no build was requested',
  );
});

sequencer('serves no request after being replaced, until it is built for the next epoch', () => {
  const bench = new Bench();
  bench.next([7]);
  bench.ask(MessageType.SEQUENCER_SEAL, { epoch: 3, value: REPLACED });
  assert.is(bench.memory.requiredBuildEpoch(), 4);
  assert.is(bench.ask(MessageType.SEQUENCER_NEXT, { epoch: 3 }).outcome, SEALED);
  const early = bench.ask(MessageType.SEQUENCER_NEXT, { epoch: 4, streams: [8] });
  assert.is(early.outcome, SEQUENCER_BUSY, 'not sealed, not built');
  assert.equal([bench.memory.tail(), bench.memory.streamsKnown], [1, 1]);
  bench.memory.setBuilt(4);
  assert.is(bench.ask(MessageType.SEQUENCER_NEXT, { epoch: 4 }).outcome, OK);
});

sequencer('is not stopped by the seal of an older epoch', () => {
  const bench = new Bench();
  bench.ask(MessageType.SEQUENCER_SEAL, { epoch: 2 });
  assert.is(bench.ask(MessageType.SEQUENCER_NEXT, { epoch: 3 }).outcome, OK);
  bench.ask(MessageType.SEQUENCER_SEAL, { epoch: 7 });
  bench.ask(MessageType.SEQUENCER_SEAL, { epoch: 2, value: REPLACED });
  assert.is(bench.memory.sealedEpoch(), 7);
  assert.is(bench.memory.requiredBuildEpoch(), 3);
  assert.is(bench.ask(MessageType.SEQUENCER_NEXT, { epoch: 3 }).outcome, SEALED);
});

sequencer('is busy while another thread holds the lock, and does not release that lock', () => {
  const bench = new Bench();
  assert.ok(bench.memory.tryLock(OTHER));
  assert.is(bench.next([7]).outcome, SEQUENCER_BUSY);
  assert.is(bench.tails(7).outcome, SEQUENCER_BUSY);
  assert.is(bench.memory.lockOwner(), OTHER);
  assert.equal([bench.memory.tail(), bench.memory.streamsKnown], [0, 0]);
  assert.is(
    bench.ask(MessageType.SEQUENCER_SEAL, { epoch: 1 }).outcome,
    OK,
    'a seal needs no lock',
  );
  assert.is(bench.memory.sealedEpoch(), 1);
  bench.memory.unlock();
  assert.is(bench.ask(MessageType.SEQUENCER_NEXT, { epoch: 2, streams: [7] }).position, 0);
});

sequencer('locks under its incarnation and always unlocks, whatever it replies', () => {
  const owners: number[] = [];
  const bench = new Bench();
  bench.serveWith({
    limit: () => {
      owners.push(bench.memory.lockOwner());
      return 2;
    },
  });
  const outcomes = [1, 2, 3].map(() => {
    const { outcome } = bench.next();
    assert.is(bench.memory.lockOwner(), 0);
    return outcome;
  });
  assert.equal(outcomes, [OK, OK, FULL]);
  bench.memory.seal(1);
  assert.is(bench.next().outcome, SEALED);
  assert.is(bench.memory.lockOwner(), 0);
  assert.ok(owners.length > 0 && owners.every((owner) => owner === SERVER));
});

sequencer('gives two threads a single order of positions and streams', () => {
  const bench = new Bench();
  const other = new SequencerHandler(bench.memory, UNLIMITED, OTHER);
  bench.next([7]);
  const [request, reply] = [new Message(), new Message()];
  request.type = MessageType.SEQUENCER_NEXT;
  request.epoch = 1;
  request.extra[0] = 7;
  request.extraCount = 1;
  other.serve(request, reply);
  assert.equal([reply.outcome, reply.position], [OK, 1]);
  assert.equal(bench.header(bench.next([7])), [7, [1, 0], true]);
});

sequencer('is full at the last slot, also for urgent entries', () => {
  const bench = new Bench(4, { limit: () => 2 });
  assert.equal([bench.next().outcome, bench.next().outcome], [OK, OK]);
  assert.is(bench.next([7]).outcome, FULL);
  assert.is(bench.memory.tail(), 2);
  assert.is(bench.memory.streamsKnown, 0, 'a rejected request adds no stream');
  assert.is(bench.next([7], URGENT).outcome, FULL);
  assert.is(bench.memory.tail(), 2);
});

sequencer('on a full disk grants only urgent entries, and none while appends are paused', () => {
  const bench = new Bench();
  bench.memory.raiseGrantLimit(100);
  bench.serveWith(UNLIMITED);
  bench.memory.setRejectReason(DISK_FULL);
  assert.equal([bench.next().outcome, bench.next([], URGENT).outcome], [DISK_FULL, OK]);
  bench.memory.setRejectReason(0);
  bench.memory.pauseUntilDurable(1);
  for (const value of [0, URGENT]) assert.is(bench.next([], value).outcome, SEQUENCER_BUSY);
  bench.memory.raiseDurableMark(1);
  assert.is(bench.next().outcome, OK);
});

sequencer('grants again when a trim has moved the limit', () => {
  let limit = 1;
  const bench = new Bench(4, { limit: () => limit });
  bench.next();
  assert.is(bench.next().outcome, FULL);
  limit = 2;
  assert.equal([bench.next().outcome, bench.next().outcome], [OK, FULL]);
});

sequencer('reloads the limit only when it reaches the cached limit', () => {
  let asked = 0;
  const limit = (): number => {
    asked++;
    return 50;
  };
  const bench = new Bench(4, { limit });
  for (let i = 0; i < 50; i++) bench.next();
  assert.is(asked, 1);
});

for (const k of [4, 8, 12, 16]) {
  sequencer(`gives each stream its last ${k} positions, whatever lies between`, () => {
    const bench = new Bench(k);
    const history = new Map<number, number[]>();
    for (let i = 0; i < 200; i++) {
      const streams = i % 5 === 0 ? [] : [i % 3, 3 + (i % 7)];
      const reply = bench.next(streams);
      assert.is(reply.extra.length, streams.length * (1 + k / 2));
      for (const [at, stream] of streams.entries()) {
        const earlier = history.get(stream) ?? [];
        const expected = [stream, earlier.slice(0, k), earlier.length < k];
        assert.equal(bench.header(reply, at), expected);
        history.set(stream, [reply.position, ...earlier]);
      }
    }
  });
}

sequencer('accepts the maximum number of streams for an entry, and no more', () => {
  const bench = new Bench(16);
  const streams = Array.from({ length: STREAMS_PER_ENTRY_MAX + 1 }, (_, stream) => stream);
  const rejected = bench.next(streams);
  assert.equal([rejected.outcome, rejected.extra.length], [TOO_MANY_STREAMS, 0]);
  assert.is(bench.memory.tail(), 0);
  assert.is(bench.memory.streamsKnown, 0);
  const granted = bench.next(streams.slice(1));
  assert.is(granted.outcome, OK);
  assert.equal(bench.header(granted, STREAMS_PER_ENTRY_MAX - 1), [STREAMS_PER_ENTRY_MAX, [], true]);
});

sequencer(
  'rejects an entry whose new streams do not all fit the table, and changes nothing',
  () => {
    const bench = new Bench(4, UNLIMITED, 3);
    bench.next([1]);
    bench.next([2]);
    assert.is(bench.next([1, 3, 4]).outcome, TOO_MANY_STREAMS);
    assert.is(bench.memory.streamsKnown, 2);
    assert.is(bench.memory.tail(), 2);
    assert.equal(bench.header(bench.next([1, 3])), [1, [0], true], 'the known one was not linked');
    assert.is(bench.next([5]).outcome, TOO_MANY_STREAMS);
    assert.is(bench.next([3, 2]).outcome, OK, 'known streams are still served');
  },
);

sequencer('distinguishes stream 0 from the highest stream', () => {
  const bench = new Bench();
  const [lowest, highest] = [0, 0x7fff_ffff];
  bench.next([lowest]);
  bench.next([highest]);
  const reply = bench.next([lowest, highest]);
  assert.equal(bench.header(reply, 0), [lowest, [0], true]);
  assert.equal(bench.header(reply, 1), [highest, [1], true]);
});

sequencer('reports tails without advancing them', () => {
  const bench = new Bench();
  bench.next([5]);
  bench.next([6]);
  bench.next([5]);
  for (let repeat = 0; repeat < 2; repeat++) {
    const reply = bench.tails(5);
    assert.equal(
      [reply.type, reply.outcome, reply.position],
      [MessageType.SEQUENCER_TOLD_TAILS, OK, 3],
    );
    assert.equal(bench.header(reply), [5, [2, 0], true]);
  }
  assert.is(bench.memory.tail(), 3);
});

sequencer('reports an empty stream without adding it', () => {
  const bench = new Bench();
  bench.next();
  const reply = bench.tails(77);
  assert.equal([reply.outcome, reply.position], [OK, 1]);
  assert.equal(bench.header(reply), [77, [], true]);
  assert.is(bench.memory.streamsKnown, 0);
});

sequencer('links positions further apart than 65,535 in the absolute format', () => {
  const bench = new Bench();
  bench.next([5]);
  bench.memory.setTail(70_000);
  bench.serveWith(UNLIMITED);
  const reply = bench.next([5]);
  assert.is(reply.position, 70_000);
  assert.equal(bench.header(reply).slice(0, 2), [5, [0]]);
});

sequencer.run();
