import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { MessageType } from '../../actors/message.ts';
import { DISK_FULL } from '../../actors/sequencer.ts';
import { Pen } from '../../shared-memory/journal-lock.ts';
import { clientOfLog } from '../testing/client-of-log.ts';
import { trimPrefix } from './chain.ts';
import { diskError } from './disk-error.ts';
import { KeptResults } from './durable-results.ts';
import type { LogClient } from './log-client.ts';
import { AFTER_PAUSE } from './procedure.ts';

const kept = suite('durable results');

/** Returns a client of an on-disk log with ten positions, none of which is durable yet. */
function clientOfKept(): LogClient {
  const client = clientOfLog(10, { directory: 'none' });
  client.memory.sequencer.grantBelow(20);
  return client;
}

kept('a trim respects a hold that is taken while it waits for the disk', () => {
  const client = clientOfKept();
  const { sequencer } = client.memory;
  let held = Number.POSITIVE_INFINITY;
  const trim = trimPrefix(client, 8, () => held);
  const { value } = trim.next(AFTER_PAUSE);
  assert.is((value as { type: number }).type, MessageType.JOURNAL_SYNC);
  held = 3;
  sequencer.raiseDurableMark(10);
  trim.next(AFTER_PAUSE);
  assert.is(sequencer.trimMark(), 3);
});

kept('reports ERR_DISK_FULL without waiting for the disk', () => {
  const client = clientOfKept();
  const told: unknown[] = [];
  const results = new KeptResults(client, { kick: () => {}, own: undefined, soon: () => {} });
  const completion = results.after({ done: () => {}, failed: (error) => told.push(error) });
  const refusal = diskError(DISK_FULL, 'nothing was changed');
  completion.failed(new Error('read from what the disk does not have'));
  completion.failed(refusal);
  assert.equal(told, [refusal]);
});

kept('a lone caller syncs in its own tick, until a second caller arrives', () => {
  const client = clientOfKept();
  const { sequencer, journalPen } = client.memory;
  journalPen.pass(Pen.JOURNAL, Pen.FREE);
  const own = {
    isClosed: false,
    close() {},
    tryWrite: () => sequencer.raiseDurableMark(client.tail()),
  };
  const asked: [task: () => void, isAtOnce: boolean][] = [];
  const results = new KeptResults(client, { kick() {}, own, soon: (...one) => asked.push(one) });
  results.ask = () => {};
  const isAtOnce = (callers: number): boolean => {
    sequencer.setTail(client.tail() + 1);
    let told = 0;
    for (let i = 0; i < callers; i++) results.when(() => told++);
    assert.is(told, 0);
    const [task, atOnce] = asked.splice(0)[0];
    task();
    assert.is(told, callers);
    return atOnce;
  };
  const lone = Array.from({ length: 33 }, () => isAtOnce(1));
  assert.equal([lone.indexOf(true), lone.lastIndexOf(false)], [16, 31]);
  isAtOnce(2);
  assert.not(isAtOnce(1));
});

kept('the callers of one tick share one journal request at the end of the tick', () => {
  const client = clientOfKept();
  const atEnd: (() => void)[] = [];
  let requests = 0;
  client.run = () => void requests++;
  const results = new KeptResults(client, {
    kick() {},
    own: undefined,
    soon: (task) => atEnd.push(task),
  });
  for (let i = 0; i < 3; i++) {
    client.memory.sequencer.setTail(client.tail() + 1);
    results.when(() => {});
  }
  assert.equal([requests, atEnd.length], [0, 1]);
  atEnd[0]();
  assert.is(requests, 1);
});

kept.run();
