/** Tests how the gateway handles append requests that arrive late, twice, or after their thread has left. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { ActorContext } from '../../actors/actor.ts';
import { clientActor } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import { Message } from '../../actors/message.ts';
import { decodeMessage, encodeMessage, MESSAGE_WORDS_MAX } from '../../actors/message-codec.ts';
import { gatewayThread } from '../../actors/placement.ts';
import { TangoError } from '../../common/tango-error.ts';
import { Flight } from '../../shared-memory/flight.ts';
import { DEFAULT_TIMES, membershipOf } from '../log/client-options.ts';
import type { Upstream } from '../log/log-access.ts';
import { LogClient } from '../log/log-client.ts';
import { clientOfLog } from '../testing/client-of-log.ts';
import { BatchSender } from './batch-sender.ts';
import type { OwnBatch } from './cluster-log.ts';
import { type ClusterEntry, decodeEntries } from './entry-batch.ts';
import { gatewayOf, Replies } from './gateway-calls.ts';

const ETCD = { endpoints: ['127.0.0.1:2379'], prefix: 'p' };

const sender = suite('batch sender');

/** Returns a copy of the message as it would come out of a mailbox. */
function received(message: Message): Message {
  const words = new Int32Array(MESSAGE_WORDS_MAX);
  encodeMessage(message, words, 0);
  const copy = new Message();
  decodeMessage(copy, words, 0);
  return copy;
}

interface Appended {
  readonly entries: ClusterEntry[];
  readonly own: OwnBatch;
  readonly refuse: (error: Error) => void;
}

/** Creates a client on the first free thread index at or above `from`. */
function joined(
  memory: LogMemory,
  from: number,
  upstream?: (client: LogClient) => Upstream,
): LogClient {
  const { threads } = memory;
  const thread = threads.claim(from, threads.count);
  return new LogClient({
    memory,
    incarnation: threads.incarnation(thread),
    flight: new Flight(threads, thread),
    times: DEFAULT_TIMES,
    link: 'direct',
    membership: membershipOf(memory),
    upstream,
  });
}

/** Creates a gateway and a client thread. The test delivers every request and reply explicitly. */
function pair() {
  const { memory } = clientOfLog(0, { etcd: ETCD });
  const gateway = joined(memory, gatewayThread(memory.sizes));
  const client = joined(memory, memory.sizes.actorThreads, gatewayOf);
  const { thread } = client.flight;
  const requests: Message[] = [];
  const timers: number[] = [];
  let nowMs = 0;
  const context = { now: () => nowMs, random: () => 0, when: () => {} };
  client.start({
    ...context,
    self: clientActor(thread),
    send: (message) => {
      message.from = clientActor(thread);
      requests.push(received(message));
    },
    after: (_ms, timer) => timers.push(timer),
  });
  const answers = new Replies();
  const answering: ActorContext = {
    ...context,
    self: clientActor(gateway.flight.thread),
    send: (message) => client.receive(received(message)),
    after: () => {},
  };
  gateway.start(answering);
  answers.start(answering);
  const appended: Appended[] = [];
  const sender = new BatchSender(gateway, answers, () => {});
  sender.begin({
    batchBytesMax: 2 ** 20,
    append: (_entries, bytes, own) => {
      return new Promise((_done, refuse) => {
        appended.push({ entries: [...decodeEntries(bytes)], own, refuse });
      });
    },
  });
  const ends: (number | string)[] = [];
  const errors: TangoError[] = [];
  return {
    client,
    appended,
    ends,
    errors,
    requests,
    append: (text: string): void =>
      client.append(Buffer.from(text), [1], false, {
        done: (position) => ends.push(position),
        failed: (error) => {
          errors.push(error as TangoError);
          ends.push((error as TangoError).code);
        },
      }),
    sender,
    pass: (ms: number): void => {
      nowMs += ms;
    },
    /** Fires the client's timers, so that it retries its request. */
    waitLong: (): void => {
      for (let i = 0; i < 2; i++) for (const timer of timers.splice(0)) client.onTimer(timer);
    },
    read: (request: Message): void => {
      sender.enqueue(request);
      sender.send();
    },
    arrive: (position: number): void => {
      const { own } = appended[appended.length - 1];
      sender.onCommitted(own);
      sender.onPlaced(own, position);
    },
  };
}

sender('a retry that is read after the reply was sent appends nothing', () => {
  const { append, appended, arrive, ends, read, requests, waitLong } = pair();
  append('once');
  waitLong();
  waitLong();
  assert.is(requests.length, 3);
  read(requests[0]);
  arrive(7);
  assert.equal(ends, [], 'the thread waits for the reply to its latest request');
  read(requests[1]);
  read(requests[2]);
  assert.equal([appended.length, ends], [1, [7]]);
});

sender('an entry keeps its sequence number, even beyond 32 bits', () => {
  const { append, appended, arrive, client, ends, read, requests } = pair();
  const numbers = [2 ** 31 - 1, 2 ** 31, 2 ** 32, 2 ** 40];
  for (const [i, number] of numbers.entries()) {
    client.nextSequence = () => number;
    append(`${number}`);
    read(requests[i]);
    arrive(i);
  }
  assert.equal(
    appended.map(({ entries: [{ sequence }] }) => sequence),
    numbers,
  );
  assert.equal(ends, [0, 1, 2, 3]);
});

sender('a failed append reports its cause, and that it may be in the log', async () => {
  const { append, appended, errors, read, requests } = pair();
  append('lost');
  read(requests[0]);
  appended[0].refuse(new TangoError('ERR_TIMEOUT', 'no answer', { cause: new Error('cut off') }));
  await Promise.resolve();
  const [{ code, position, cause }] = errors;
  assert.equal([code, position, (cause as Error).message], ['ERR_TIMEOUT', 0, 'cut off']);
  assert.is(errors[0].outcome, 'unknown');
});

sender("time spent queued behind another entry counts towards an entry's timeout", () => {
  const { append, appended, arrive, errors, pass, read, requests, sender } = pair();
  append('first');
  read(requests[0]);
  append('second');
  read(requests[1]);
  pass(DEFAULT_TIMES.operationMs);
  sender.expireOverdue();
  assert.equal(errors, [], 'the cluster may still report the outcome');
  pass(1000);
  append('third');
  read(requests[2]);
  sender.expireOverdue();
  const reported = errors.map(({ code, position }) => [code, position]);
  assert.equal(reported, [
    ['ERR_TIMEOUT', undefined],
    ['ERR_TIMEOUT', 0],
  ]);
  assert.is(sender.oldestPendingMs(), 0, 'it may still come');
  arrive(0);
  assert.equal(
    appended.map(({ entries: [{ payload }] }) => Buffer.from(payload).toString()),
    ['first', 'third'],
  );
  assert.is(errors.length, 2);
});

sender('nothing is appended from the memory of a thread that has left', () => {
  const { append, appended, client, ends, read, requests } = pair();
  append('late');
  client.leave();
  assert.equal(ends, ['ERR_ACTOR_EXITED']);
  read(requests[0]);
  assert.is(appended.length, 0);
});

sender.run();
