import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { ActorHost } from '../../actors/actor-host.ts';
import { clientActor } from '../../actors/actor-ids.ts';
import { adoptedActor } from '../../actors/adoption.ts';
import { applyPlacement, hostLookupOf, placeActors } from '../../actors/placement.ts';
import { Flight } from '../../shared-memory/flight.ts';
import { nap } from '../../shared-memory/idle.ts';
import { reconfigure } from '../recovery/reconfigure.ts';
import { clientOfLog } from '../testing/client-of-log.ts';
import { takeToken } from '../testing/papers/scripted-log.ts';
import { DEFAULT_TIMES, type LinkKind, membershipOf } from './client-options.ts';
import { Deferred } from './deferred.ts';
import { LogClient } from './log-client.ts';
import type { LogEntry } from './log-entry.ts';
import { type Procedure, unlessCancelled } from './procedure.ts';
import { decidePosition, readPosition } from './read.ts';
import { trimMissingPrefix } from './trims.ts';

const read = suite('read');

const HOUR_MS = 3_600_000;
const POLLS_MAX = 10_000;
const PAYLOAD = new Uint8Array(1);

/** A reader, a writer and an actor thread, whose hosts the test polls. */
function threadsOf(link: LinkKind, holeFillMs = HOUR_MS) {
  const times = { ...DEFAULT_TIMES, holeFillMs, requestMs: HOUR_MS, operationMs: HOUR_MS };
  const { memory } = clientOfLog(0, { storageUnits: 2, replicas: 2 });
  applyPlacement(memory.hosts, placeActors(1, 2));
  const membership = membershipOf(memory);
  const { threads, sizes } = memory;
  const join = (thread: number, link: LinkKind) => {
    threads.claim(thread, thread + 1);
    const flight = new Flight(threads, thread);
    const host = new ActorHost({
      ...{ thread, threads, flight, grid: memory.grid() },
      threadOfActor: hostLookupOf(memory.hosts),
      adopt: (id) => adoptedActor(memory, id, thread),
    });
    const incarnation = threads.incarnation(thread);
    const client = new LogClient({ memory, flight, link, incarnation, times, membership });
    host.add(clientActor(thread), client);
    return { thread, host, client };
  };
  const actors = join(0, 'direct');
  const [reader, writer] = [join(sizes.actorThreads, 'direct'), join(sizes.actorThreads + 1, link)];
  const entry = new Deferred<LogEntry>();
  let doorbell = 0;
  const finish = <T>(start: (outcome: Deferred<T>) => void): T => {
    const outcome = new Deferred<T>();
    start(outcome);
    for (let i = 0; i < POLLS_MAX && !outcome.isSettled(); i++) {
      writer.host.poll();
      actors.host.poll();
    }
    return outcome.take();
  };
  return {
    ...{ memory, reader, entry, writer: writer.client },
    run: <T>(procedure: Procedure<T>) => finish<T>((end) => writer.client.run(procedure, end)),
    append: () => finish<number>((end) => writer.client.append(PAYLOAD, [], false, end)),
    isWoken: () => threads.doorbell(reader.thread) !== doorbell,
    /** Makes the reader wait for the last position, up to the point where its thread would sleep. */
    sleep(): void {
      reader.client.run(readPosition(reader.client, reader.client.tail() - 1), entry);
      doorbell = threads.prepareToSleep(reader.thread);
      reader.host.poll();
    },
    /** Calls sleep() between the next grant of a position and its write. */
    sleepAfterGrant(): void {
      const { sequencer } = memory;
      const { unlock } = sequencer;
      sequencer.unlock = () => {
        sequencer.unlock = unlock;
        sequencer.unlock();
        this.sleep();
      };
    },
    assertWokenWith(kind: LogEntry['kind']): void {
      assert.ok(this.isWoken(), 'the reader is woken');
      assert.not.ok(entry.isSettled());
      reader.host.poll();
      assert.is(entry.take().kind, kind);
      assert.is(reader.host.msUntilTimer(), Infinity, 'no timer remains');
    },
  };
}

function waitingAtHole(link: LinkKind, holeFillMs?: number) {
  const log = threadsOf(link, holeFillMs);
  log.run(takeToken(log.writer));
  log.sleep();
  return log;
}

for (const link of ['direct', 'mailbox'] as const) {
  read(`an append wakes the reader of its position (${link})`, () => {
    const log = threadsOf(link);
    log.append();
    log.sleepAfterGrant();
    log.append();
    log.assertWokenWith('data');
  });

  read(`a fill wakes the reader (${link})`, () => {
    const log = waitingAtHole(link);
    log.run(decidePosition(log.writer, 0));
    log.assertWokenWith('junk');
  });
}

read('a batch on a lane wakes the reader', () => {
  const log = threadsOf('direct');
  log.append();
  log.sleepAfterGrant();
  const payloads = [PAYLOAD, PAYLOAD];
  log.writer.lanes.tryAppendBatch({ payloads, streams: [], end: 2, positions: [] });
  log.assertWokenWith('data');
});

read('a prefix trim wakes the reader', () => {
  const log = waitingAtHole('direct');
  trimMissingPrefix(log.memory, 1);
  log.assertWokenWith('trimmed');
});

read('removing the only unwritten replica wakes the reader', () => {
  const log = threadsOf('direct');
  const { layoutStore } = log.memory;
  const [head, last] = log.writer.map.chainOf(log.run(takeToken(log.writer)));
  log.memory.unit(head).slots.tryJunk(0);
  const propose = layoutStore.propose.bind(layoutStore);
  layoutStore.propose = (next) => {
    log.sleep();
    return propose(next);
  };
  log.run(reconfigure(log.writer, () => ({ lost: new Set([last]) })));
  log.assertWokenWith('junk');
});

read('neither a timer nor a later append on a lane wakes the reader', () => {
  const log = waitingAtHole('direct');
  log.append();
  assert.not.ok(log.isWoken());
  assert.ok(log.reader.host.msUntilTimer() > HOUR_MS / 2);
  assert.ok(log.reader.host.msUntilTimer() <= HOUR_MS);
});

read('a reader that never runs again is woken only once', () => {
  const { memory, reader } = waitingAtHole('direct');
  const before = memory.threads.doorbell(reader.thread);
  for (let i = 0; i < 3; i++) memory.views.wakeReaders();
  assert.is(memory.threads.doorbell(reader.thread), before + 1);
});

read('fills the position of a dead writer after holeFillMs', () => {
  const { reader, entry } = waitingAtHole('direct', 1);
  for (let i = 0; i < POLLS_MAX && !entry.isSettled(); i++) if (!reader.host.poll()) nap(1);
  assert.is(entry.take().kind, 'junk');
});

read('a wait can be cancelled before holeFillMs', () => {
  const { host, client } = waitingAtHole('direct').reader;
  const outcome = new Deferred<LogEntry | undefined>();
  let checks = 0;
  const procedure = unlessCancelled(readPosition(client, 0), () => ++checks > 1);
  client.run(procedure, outcome);
  for (let i = 0; i < POLLS_MAX && !outcome.isSettled(); i++) if (!host.poll()) nap(1);
  assert.is(outcome.take(), undefined);
});

read.run();
