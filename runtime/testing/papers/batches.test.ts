/** Scripted scenarios for batches on the mailbox link (protocol.md#batch). */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { unitActor } from '../../../actors/actor-ids.ts';
import { MessageType } from '../../../actors/message.ts';
import { NO_FAULTS } from '../../../actors/simulation/faults.ts';
import { Simulation } from '../../../actors/simulation/simulation.ts';
import { Counter } from '../../../actors/thread-counters.ts';
import { Backpointers } from '../../../shared-memory/stream-header.ts';
import { fillPosition } from '../../log/chain.ts';
import { call } from '../../log/procedure.ts';
import { SimulatedLog, type SimulatedLogOptions } from '../../simulation/simulated-log.ts';
import { ANNE, BERTA, once, ScriptedLog } from './scripted-log.ts';

const batches = suite('batches');
const TEXTS = ['a', 'b', 'c', 'd'];

function mailboxLog(options: SimulatedLogOptions = {}): ScriptedLog {
  return new ScriptedLog({ links: ['mailbox'], ...options });
}

/** Returns a log, and the types of the requests that its actors have received. */
function watchedLog(options: SimulatedLogOptions = {}): [ScriptedLog, number[]] {
  const types: number[] = [];
  const log = mailboxLog({
    ...options,
    wrap: (_, inner) => ({
      role: inner.role,
      receive(message, context) {
        types.push(message.type);
        inner.receive(message, context);
      },
    }),
  });
  return [log, types];
}

/** Starts a batch of TEXTS, and stops its client before the tokens arrive. */
function stoppedBatch(log: ScriptedLog) {
  const batch = log.appendMany(ANNE, TEXTS);
  log.stepUntil(ANNE, () => log.tail === TEXTS.length);
  return batch;
}

const { SEQUENCER_NEXT, UNIT_FORWARD, UNIT_WRITE } = MessageType;
/** One thread hosts the sequencer and all units. The other is the housekeeper's. */
const ONE_HOST = { actorThreads: 2, replicas: 3 };

batches('of one entry need one reply from all replicas of a thread', () => {
  const [log, types] = watchedLog(ONE_HOST);
  const { counters } = log.clients[ANNE];
  const receive = log.clients[ANNE].receive.bind(log.clients[ANNE]);
  let replies = 0;
  log.clients[ANNE].receive = (message) => {
    replies++;
    receive(message);
  };
  assert.is(log.value(log.append(ANNE, 'a')), 0);
  assert.equal(types, [SEQUENCER_NEXT, UNIT_FORWARD, UNIT_FORWARD, UNIT_FORWARD]);
  assert.equal([replies, counters.own[Counter.DISTURBED_APPENDS]], [2, 0]);
  assert.equal(log.textsAt(0), ['a', 'a', 'a']);
});

batches('of one entry are not forwarded by a head that rejects the write', () => {
  const log = mailboxLog(ONE_HOST);
  const append = log.append(ANNE, 'a');
  log.stepUntil(ANNE, () => log.tail === 1);
  log.ran(BERTA, () => call({ to: unitActor(0), type: MessageType.UNIT_FILL, epoch: 1 }));
  log.resume(ANNE);
  assert.is(log.value(append), 1);
  assert.equal(log.textsAt(0), ['junk', 'unwritten', 'unwritten']);
  assert.equal(log.texts(BERTA), ['junk', 'a']);
});

batches('of one entry appear once if a later replica is sealed', () => {
  const log = mailboxLog(ONE_HOST);
  log.ran(BERTA, () => call({ to: unitActor(1), type: MessageType.UNIT_SEAL, epoch: 1 }));
  assert.is(log.value(log.append(ANNE, 'a')), 0);
  assert.equal(log.texts(BERTA), ['a']);
  assert.equal(log.textsAt(0), ['a', 'a', 'a']);
});

batches('need one request for tokens, and one write per replica', () => {
  const [log, types] = watchedLog();
  assert.equal(log.value(log.appendMany(ANNE, TEXTS)), [0, 1, 2, 3]);
  assert.equal(types, [SEQUENCER_NEXT, UNIT_WRITE, UNIT_WRITE]);
  assert.equal(log.texts(BERTA), TEXTS);
});

for (const chains of [1, 2]) {
  batches(`form from the appends that wait for an earlier token: chains=${chains}`, () => {
    const [log, types] = watchedLog({ chains });
    const texts = [...'abcdefg'];
    const appends = texts.map((text) => log.append(ANNE, text));
    const positions = appends.map((append) => log.value(append));
    assert.equal(positions, [...texts.keys()]);
    assert.is(types.length, 3 + 1 + 2 * chains);
    assert.equal(log.texts(BERTA), texts);
  });

  for (const filled of TEXTS.keys()) {
    batches(`keep their order if position ${filled} is filled: chains=${chains}`, () => {
      const log = mailboxLog({ chains });
      const batch = stoppedBatch(log);
      log.ran(BERTA, (client) => fillPosition(client, filled));
      log.resume(ANNE);
      const positions = log.value(batch);
      const texts = log.texts(BERTA);
      assert.equal(
        texts.filter((text) => text !== 'junk'),
        TEXTS,
      );
      assert.equal(
        positions.map((position) => texts[position]),
        TEXTS,
      );
    });
  }
}

batches('get consecutive backpointers', () => {
  const log = mailboxLog();
  const { reader, words } = log.memory.unit(0);
  for (const position of log.value(log.appendMany(ANNE, TEXTS, [7]))) {
    reader.locate(position, position);
    const pointers = new Backpointers(log.memory.sizes.backpointers);
    pointers.decode(words, reader.streamHeader(0), position);
    assert.is(pointers.count, position);
  }
});

batches('get no position beyond the last slot', () => {
  const log = mailboxLog({ slots: 16 });
  const { sequencer: to, epoch } = log.map();
  const reply = log.ran(ANNE, () => call({ to, epoch, type: SEQUENCER_NEXT, position: 99 }));
  assert.equal([reply.position, reply.value, log.tail], [0, 15, 16]);
});

batches('drop their tokens when the sequencer is replaced', () => {
  const log = mailboxLog();
  const batch = stoppedBatch(log);
  log.ran(BERTA, once({ sequencer: 'replace' }));
  log.resume(ANNE);
  assert.equal(log.value(batch), [4, 5, 6, 7]);
  assert.equal(log.texts(BERTA), [...TEXTS.map(() => 'junk'), ...TEXTS]);
});

batches('are completed by readers if their client dies after the head', () => {
  const log = mailboxLog();
  log.appendMany(ANNE, TEXTS);
  log.stepUntil(ANNE, () => log.tail > 0 && log.textsAt(3)[0] === 'd');
  log.killClient(ANNE);
  assert.equal(log.texts(BERTA), TEXTS);
});

batches('report an unknown outcome if only a later entry survives the loss of the head', () => {
  const log = mailboxLog({ spares: 1 });
  const batch = log.appendMany(ANNE, TEXTS);
  log.stepUntil(ANNE, () => log.tail > 0 && log.textsAt(3)[0] === 'd');
  assert.is(log.read(BERTA, 2), 'c');
  log.killHostOf(unitActor(0));
  log.ran(BERTA, once({ lost: new Set([0]) }));
  log.resume(ANNE);
  assert.equal(log.end(batch), {
    kind: 'failed',
    code: 'ERR_TIMEOUT',
    position: 2,
    mayBeApplied: true,
  });
  assert.equal(log.texts(BERTA), ['junk', 'junk', 'c', 'junk']);
});

batches('never bypass slow actors', () => {
  const faults = { ...NO_FAULTS, delayMinMs: 10, delayMeanMs: 10 };
  const log = new SimulatedLog(new Simulation({ seed: 1, faults }), { isPaced: () => false });
  for (let i = 0; i < 60; i++) assert.is(log.appended(0, String(i), [7]), i);
  assert.is(log.clients[0].counters.get(Counter.SPARED_APPENDS), 0);
});

batches.run();
