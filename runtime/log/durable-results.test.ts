import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { MessageType } from '../../actors/message.ts';
import { DISK_FULL } from '../../actors/sequencer.ts';
import { WriteLockState } from '../../shared-memory/journal-lock.ts';
import { clientOfLog } from '../testing/client-of-log.ts';
import { diskError } from './disk-error.ts';
import { DurableResults } from './durable-results.ts';
import type { LogClient } from './log-client.ts';
import { AFTER_PAUSE } from './procedure.ts';
import { trimPrefix } from './trims.ts';

const test = suite('durable results');

/** Returns a client of an on-disk log with ten positions, none of which is durable yet. */
function onDiskClient(): LogClient {
  const client = clientOfLog(10, { directory: 'none' });
  client.memory.sequencer.raiseGrantLimit(20);
  return client;
}

test('a trim respects a hold that is taken while it waits for the disk', () => {
  const client = onDiskClient();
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

test('reports ERR_DISK_FULL without waiting for the disk', () => {
  const client = onDiskClient();
  const reported: unknown[] = [];
  const results = new DurableResults(client, {
    kick: () => {},
    inlineSync: undefined,
    schedule: () => {},
  });
  const completion = results.wrap({ done: () => {}, failed: (error) => reported.push(error) });
  const rejection = diskError(DISK_FULL, 'nothing was changed');
  completion.failed(new Error('read from data that is not durable'));
  completion.failed(rejection);
  assert.equal(reported, [rejection]);
});

test('a lone caller syncs in its own tick, until a second caller arrives', () => {
  const client = onDiskClient();
  const { sequencer, writeLock } = client.memory;
  writeLock.transfer(WriteLockState.JOURNAL, WriteLockState.FREE);
  const inlineSync = {
    isClosed: false,
    close() {},
    tryWrite: () => sequencer.raiseDurableMark(client.tail()),
  };
  const scheduled: [task: () => void, isAtOnce: boolean][] = [];
  const results = new DurableResults(client, {
    kick() {},
    inlineSync,
    schedule: (...one) => scheduled.push(one),
  });
  results.requestSync = () => {};
  const isAtOnce = (callers: number): boolean => {
    sequencer.setTail(client.tail() + 1);
    let reported = 0;
    for (let i = 0; i < callers; i++) results.onDurable(() => reported++);
    assert.is(reported, 0);
    const [task, atOnce] = scheduled.splice(0)[0];
    task();
    assert.is(reported, callers);
    return atOnce;
  };
  const lone = Array.from({ length: 33 }, () => isAtOnce(1));
  assert.equal([lone.indexOf(true), lone.lastIndexOf(false)], [16, 31]);
  isAtOnce(2);
  assert.equal(scheduled, [], 'both callers share the inline sync');
  assert.not(isAtOnce(1));
});

test('the callers of one tick share one journal request at the end of the tick', () => {
  const client = onDiskClient();
  const atEnd: (() => void)[] = [];
  let requests = 0;
  client.run = () => void requests++;
  const results = new DurableResults(client, {
    kick() {},
    inlineSync: undefined,
    schedule: (task) => atEnd.push(task),
  });
  for (let i = 0; i < 3; i++) {
    client.memory.sequencer.setTail(client.tail() + 1);
    results.onDurable(() => {});
  }
  assert.equal([requests, atEnd.length], [0, 1]);
  atEnd[0]();
  assert.is(requests, 1);
});

test.run();
