/**
 * Scripted tests of sequencer replacement on the production classes, while clients hold tokens and replies
 * are in flight.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { sequencerActor, unitActor } from '../../../actors/actor-ids.ts';
import { MessageType } from '../../../actors/message.ts';
import { SEQUENCER_BUSY } from '../../../actors/sequencer.ts';
import { Random } from '../../../actors/simulation/random.ts';
import { TOKEN_EPOCH_WORD } from '../../../shared-memory/entry-layout.ts';
import { SlotOutcome } from '../../../shared-memory/slots-layout.ts';
import { WORD_BYTES } from '../../../shared-memory/words.ts';
import { fillPosition, trimPosition } from '../../log/chain.ts';
import type { Position } from '../../log/log-entry.ts';
import { type Answer, call, type Procedure } from '../../log/procedure.ts';
import { readComplete } from '../../log/read.ts';
import { StreamReader } from '../../log/stream-reader.ts';
import { trimPrefix } from '../../log/trims.ts';
import { repair } from '../../recovery/repair.ts';
import { checkpointStreams } from '../../recovery/stream-checkpointer.ts';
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

const sequencers = suite('sequencers of the CORFU and Tango papers');

const [RED, BLUE] = [7, 8];
const { SEQUENCER_NEXT, SEQUENCER_TAILS, UNIT_WRITE, UNIT_FILL } = MessageType;
const REPLACE = once({ sequencer: 'replace' });

const onBothLinks = bothLinksOf(sequencers);

function* ask(to: number, type: MessageType, epoch: number, rest = {}): Procedure<Answer> {
  return yield* call({ to, type, epoch, ...rest });
}

/** Returns a predicate that becomes true after more than `count` calls. */
function stepsOf(count: number): () => boolean {
  let steps = 0;
  return () => steps++ > count;
}

/** Returns the texts that a new reader of the stream receives. */
function played(log: ScriptedLog, client: number, stream: number): string[] {
  return log.ran(client, function* (one): Procedure<string[]> {
    const reader = new StreamReader(one, stream);
    yield* reader.sync();
    const found: string[] = [];
    for (;;) {
      const entry = yield* reader.next();
      if (entry === undefined) return found;
      found.push(textOf(entry));
    }
  });
}

// protocol.md#token
onBothLinks(
  'a new sequencer starts above every written head, though the counter is lost',
  { chains: 2 },
  (make) => {
    for (const dies of [false, true]) {
      const log = make();
      const done = new Map<Position, string>();
      for (const [i, streams] of [[RED], [BLUE], [RED, BLUE], [], [RED]].entries()) {
        done.set(log.appended(BERTA, `entry ${i}`, streams), `entry ${i}`);
      }
      assert.is(log.ran(CARLA, takeToken), 5);
      log.appended(BERTA, 'entry 6', [BLUE]);
      // This entry reaches only the head of the other chain.
      const half = log.stoppedAppend(ANNE, 'half', 1, [RED]);
      assert.equal(log.textsAt(7), ['half', 'unwritten']);
      log.killHostOf(log.map().sequencer);
      if (dies) log.killClient(ANNE);
      log.memory.sequencer.setTail(0);
      log.ran(BERTA, repair);
      assert.is(log.memory.sequencer.tail(), 8);
      assert.equal(
        [log.textsAt(5), log.textsAt(7)],
        [
          ['junk', 'junk'],
          ['half', 'half'],
        ],
      );
      log.resume(ANNE);
      if (!dies) assert.is(log.value(half), 7);
      assert.is(log.appended(CARLA, 'entry 8', [RED, BLUE]), 8);
      for (const [position, text] of done) assert.is(log.read(CARLA, position), text);
      const red = ['entry 0', 'entry 2', 'entry 4', 'half', 'entry 8'];
      const blue = ['entry 1', 'entry 2', 'entry 6', 'entry 8'];
      assert.equal(played(log, BERTA, RED), red);
      assert.equal(played(log, CARLA, BLUE), blue);
    }
  },
);

// protocol.md#token: between the projection and the build
onBothLinks('the tail stays above all writes while a new sequencer is built', {}, (make) => {
  const log = make();
  for (let i = 0; i < 5; i++) log.appended(ANNE, `entry ${i}`);
  log.killHostOf(log.map().sequencer);
  const { sequencer } = log.memory;
  sequencer.setTail(0);
  // A thread is in the critical section, so the new state cannot be installed yet.
  sequencer.tryLock(log.clients[CARLA].incarnation);
  const repaired = log.run(BERTA, repair);
  log.stepUntil(BERTA, stepsOf(40));
  assert.ok(log.memory.layoutStore.newestEpoch() > 1);
  assert.ok(sequencer.builtEpoch() < sequencer.requiredBuildEpoch(), 'it is not built yet');
  assert.is(log.clients[CARLA].tail(), 5);
  assert.is(log.read(CARLA, 4), 'entry 4');
  sequencer.unlock();
  log.resume(BERTA);
  log.value(repaired);
  assert.is(log.appended(ANNE, 'entry 5'), 5);
});

// protocol.md#sequencer-build: a checkpoint's record may be newer than its base
for (const tokens of [1, 4]) {
  sequencers(`a checkpoint that lists ${tokens} abandoned tokens hides no earlier entry`, () => {
    const log = new ScriptedLog();
    const { sequencer } = log.memory;
    const texts = Array.from({ length: 10 }, (_, i) => `entry ${i}`);
    for (const text of texts) log.appended(ANNE, text, [RED]);
    // A thread holds the lock when the checkpoint begins, so the checkpoint reads its base and waits.
    sequencer.tryLock(log.clients[ANNE].incarnation);
    const base = sequencer.tail();
    const checkpoint = log.run(CARLA, (client) => checkpointStreams(client, 1));
    for (let i = 0; i < 3; i++) log.stepUntil(CARLA, stepsOf(2));
    sequencer.unlock();
    for (let i = 0; i < tokens; i++) log.append(BERTA, 'never', [RED]);
    log.stepUntil(BERTA, () => sequencer.tail() === base + tokens);
    log.killClient(BERTA);
    log.resume(CARLA);
    log.end(checkpoint);
    for (let i = 0; i < tokens; i++) log.ran(ANNE, (client) => fillPosition(client, base + i));
    assert.equal(played(log, ANNE, RED), texts, 'before the failover');
    log.ran(ANNE, REPLACE);
    assert.equal(played(log, ANNE, RED), texts, 'after it');
    for (let i = 10; i < 16; i++) {
      texts.push(`entry ${i}`);
      log.appended(ANNE, `entry ${i}`, [RED]);
    }
    assert.equal(played(log, ANNE, RED), texts, 'and with more behind it');
  });
}

// protocol.md#token
onBothLinks("an old sequencer's replies are ignored", {}, (make) => {
  const log = make();
  for (let i = 0; i < 3; i++) log.appended(BERTA, `entry ${i}`, [RED]);
  // Anne has a token and Carla has the old projection. Neither runs during the replacement.
  const append = log.append(ANNE, 'late', [RED]);
  log.stepUntil(ANNE, () => log.memory.sequencer.tail() === 4);
  log.stop(CARLA);
  log.ran(BERTA, REPLACE);
  assert.is(log.appended(BERTA, 'complete', [RED]), 4);

  const [anne, carla] = [log.clients[ANNE], log.clients[CARLA]];
  assert.equal([anne.map.epoch, carla.map.epoch], [1, 1]);
  assert.is(carla.tail(), 5, 'no stale linearizable tail');
  assert.is(textOf(readComplete(carla, 4)), 'complete');
  log.resume(CARLA);
  for (const type of [SEQUENCER_NEXT, SEQUENCER_TAILS]) {
    for (const to of [sequencerActor(0), log.map().sequencer]) {
      const old = log.ran(CARLA, () => ask(to, type, 1, { extra: [RED] }));
      assert.is(old.outcome, SlotOutcome.SEALED);
    }
  }
  for (const unit of [0, 1]) {
    const write = { position: 3, value: 64 };
    assert.is(
      log.ran(CARLA, () => ask(unitActor(unit), UNIT_WRITE, 1, write)).outcome,
      SlotOutcome.SEALED,
    );
    assert.is(
      log.ran(CARLA, () => ask(unitActor(unit), UNIT_FILL, 1, write)).outcome,
      SlotOutcome.SEALED,
    );
  }
  log.resume(ANNE);
  assert.is(log.value(append), 5);
  assert.equal(played(log, CARLA, RED), ['entry 0', 'entry 1', 'entry 2', 'complete', 'late']);
});

// protocol.md#token
sequencers('a sync is retried if its reply is from an old epoch', () => {
  const log = new ScriptedLog({ links: ['mailbox'] });
  log.appended(BERTA, 'entry 0', [RED]);
  const reader = new StreamReader(log.clients[CARLA], RED);
  const sync = log.run(CARLA, () => reader.sync());
  log.stop(CARLA);
  log.ran(BERTA, REPLACE);
  assert.is(log.appended(BERTA, 'entry 1', [RED]), 1);
  log.resume(CARLA);
  assert.ok(log.value(sync) >= 0);
  assert.equal(played(log, CARLA, RED), ['entry 0', 'entry 1']);
});

// protocol.md#token, #sequencer-build
onBothLinks(
  'an append drops a token from an earlier epoch, whose position becomes junk',
  { spares: 1 },
  (make) => {
    for (const change of [{ sequencer: 'replace' }, { lost: new Set([1]) }] as const) {
      const log = make();
      log.appended(BERTA, 'first', [RED]);
      const append = log.append(ANNE, 'late', [RED]);
      log.stepUntil(ANNE, () => log.memory.sequencer.tail() === 2);
      assert.equal(log.textsAt(1), ['unwritten', 'unwritten']);
      log.ran(BERTA, once(change));
      log.appended(BERTA, 'second', [RED]);
      log.resume(ANNE);
      assert.is(log.value(append), 3);
      assert.is(log.read(CARLA, 1), 'junk');
      assert.equal(played(log, CARLA, RED), ['first', 'second', 'late']);
      assert.is(new Set(log.textsAt(1)).size, 1);
      const { reader } = log.memory.unit(log.map().chainOf(3)[0]);
      reader.locate(log.map().addressOf(3), 3);
      const token = reader.entryOffset / WORD_BYTES + TOKEN_EPOCH_WORD;
      assert.is(reader.words[token], 2, 'headers of the new epoch');
    }
  },
);

// protocol.md#token: reusing the token in the new epoch would collide with the next sequencer's grant
onBothLinks('a void token is not used though its position is granted again', {}, (make) => {
  for (const isSecond of [false, true]) {
    const log = make();
    log.appended(BERTA, 'first', [RED]);
    const append = log.append(ANNE, 'late', [RED]);
    log.stepUntil(ANNE, () => log.memory.sequencer.tail() === 2);
    if (isSecond) {
      // The writer loses its first position to a filler and requests another.
      log.ran(BERTA, (client) => fillPosition(client, 1));
      log.stepUntil(ANNE, () => log.memory.sequencer.tail() === 3);
    }
    const position = isSecond ? 2 : 1;
    log.memory.sequencer.setTail(0);
    log.ran(BERTA, REPLACE);
    assert.is(log.memory.sequencer.tail(), position);
    log.resume(ANNE);
    assert.is(log.value(append), position);
    assert.is(log.appended(BERTA, 'second', [BLUE]), position + 1);
    assert.equal(played(log, CARLA, RED), ['first', 'late']);
    assert.equal(played(log, CARLA, BLUE), ['second']);
  }
});

// protocol.md#token
onBothLinks(
  'without a sequencer, appends probe and are linearizable, and streams are rejected',
  { hasSequencer: false, chains: 2 },
  (make) => {
    for (let seed = 1; seed <= 10; seed++) {
      const log = make(seed);
      const random = new Random(seed);
      const done = new Map<Position, string>();
      for (let round = 0; round < 4; round++) {
        const floor = log.clients[random.below(3)].tail();
        for (const position of done.keys()) assert.ok(position < floor, `seed ${seed}`);
        const appends = [ANNE, BERTA, CARLA, ANNE, BERTA].map((client, i) => ({
          append: log.append(client, `${round}.${i}`),
          text: `${round}.${i}`,
        }));
        log.runUntil(() => appends.every(({ append }) => append.outcome !== undefined));
        for (const { append, text } of appends) {
          const position = log.value(append);
          assert.ok(position >= floor, `seed ${seed}: below an append that had returned`);
          assert.not(done.has(position), `seed ${seed}: a position twice`);
          done.set(position, text);
        }
      }
      for (const [position, text] of done) assert.is(log.read(CARLA, position), text);
      const rejected = log.end(log.append(ANNE, 'of a stream', [RED]));
      assert.is(rejected.kind === 'failed' && rejected.code, 'ERR_UNSUPPORTED');

      const tail = log.clients[ANNE].tail();
      log.ran(BERTA, REPLACE);
      assert.ok(log.appended(ANNE, 'of a stream', [RED]) >= tail);
      assert.equal(played(log, CARLA, RED), ['of a stream']);
      log.ran(CARLA, once({ sequencer: 'none' }));
      const last = log.appended(ANNE, 'without again');
      log.ran(CARLA, REPLACE);
      assert.ok(log.appended(BERTA, 'and with', [RED]) > last);
      assert.equal(played(log, CARLA, RED), ['of a stream', 'and with']);
    }
  },
);

// protocol.md#token
onBothLinks(
  'the counter does not decrease although everything is trimmed',
  { chains: 2, spares: 2 },
  (make) => {
    const trims = {
      prefix: (log: ScriptedLog, tail: Position) =>
        log.ran(ANNE, (client) => trimPrefix(client, tail)),
      'one by one': (log: ScriptedLog, tail: Position) => {
        for (let i = 0; i < tail; i++) log.ran(ANNE, (client) => trimPosition(client, i));
      },
    };
    for (const [how, trim] of Object.entries(trims)) {
      for (const isSplit of [false, true]) {
        const log = make();
        for (let i = 0; i < 9; i++) log.appended(ANNE, `entry ${i}`, [RED]);
        // After this split, the active range is empty.
        if (isSplit) log.ran(BERTA, once({ add: 2 }));
        trim(log, 9);
        log.killHostOf(log.map().sequencer);
        log.memory.sequencer.setTail(0);
        log.ran(BERTA, repair);
        assert.is(log.memory.sequencer.tail(), 9, `${how}, split: ${isSplit}`);
        assert.is(log.appended(CARLA, 'next', [BLUE]), 9);
        assert.equal(played(log, ANNE, BLUE), ['next']);
      }
    }
  },
);

// protocol.md#sequencer-build
onBothLinks('a sequencer rejects requests until its stream state is built', {}, (make) => {
  for (const dies of [false, true]) {
    const log = make();
    log.appended(BERTA, 'entry 0', [RED]);
    // Leave a hole, which the builder needs several requests to decide.
    log.ran(BERTA, takeToken);
    const built = log.run(BERTA, REPLACE);
    log.stepUntil(BERTA, () => log.map().epoch === 2);
    const { sequencer } = log.memory;
    assert.equal([sequencer.builtEpoch(), sequencer.requiredBuildEpoch()], [1, 2]);
    for (const type of [SEQUENCER_NEXT, SEQUENCER_TAILS]) {
      const early = log.ran(CARLA, () => ask(log.map().sequencer, type, 2, { extra: [RED] }));
      assert.is(early.outcome, SEQUENCER_BUSY);
    }
    if (dies) log.killClient(BERTA);
    log.resume(BERTA);
    assert.is(log.appended(CARLA, 'entry 2', [RED]), 2);
    if (!dies) log.value(built);
    assert.ok(sequencer.builtEpoch() >= 2);
    assert.equal(played(log, ANNE, RED), ['entry 0', 'entry 2']);
  }
});

// protocol.md#flight: a seal waits for the writes that it is too late to reject
onBothLinks('a write in flight during the seal is below the new tail', {}, (make) => {
  for (const dies of [false, true]) {
    const log = make();
    const { slots } = log.memory.unit(0);
    const anne = log.threadOf(ANNE);
    log.stop(ANNE);
    anne.flight.enter();
    assert.is(slots.sealedEpoch(), 0);
    const replaced = log.run(BERTA, REPLACE);
    let taken = 0;
    log.runUntil(() => taken++ === 100);
    assert.is(slots.sealedEpoch(), 1);
    assert.is(log.map().epoch, 1);
    assert.is(slots.tryJunk(5), SlotOutcome.OK);
    if (dies) log.killClient(ANNE);
    else anne.flight.leave();
    assert.is(log.value(replaced).epoch, 2);
    assert.is(log.appended(CARLA, 'after'), 6);
    assert.equal(log.textsAt(5), ['junk', 'junk']);
  }
});

// protocol.md#reconfigure, #token: a death inside the sequencer's critical section
onBothLinks('the sequencer is rebuilt after a thread dies holding its lock', {}, (make) => {
  const log = make();
  log.appended(BERTA, 'entry 0', [RED]);
  const { sequencer } = log.memory;
  const dead = log.threadOf(ANNE);
  // The thread links position 1 into the stream, and dies before it increments the counter.
  assert.ok(sequencer.tryLock(dead.incarnation));
  sequencer.setStreamPositions(sequencer.findStream(RED, false), [1, 0]);
  log.killClient(ANNE);
  assert.is(log.appended(CARLA, 'entry 1', [RED]), 1);
  assert.is(sequencer.lockOwner(), 0);
  assert.ok(log.map().epoch > 1);
  assert.equal(played(log, BERTA, RED), ['entry 0', 'entry 1']);
});

sequencers.run();
