import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateLog, LogMemory } from '../../../actors/log-memory.ts';
import { firstIncarnation } from '../../../shared-memory/process-table.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { DEFAULT_TIMES } from '../../log/client-options.ts';
import type { LogClient } from '../../log/log-client.ts';
import { checkOpenOptions } from '../../options/open-options.ts';
import { OwnSession, type SessionId } from './own-session.ts';
import { Sessions } from './sessions.ts';

const sessions = suite('sessions');

const [OWN_PROCESS, OTHER_PROCESS] = [1, 2];

/** Returns the sessions of a thread in a shared store, and a session of another process. */
function inSharedStore(hasRenewedLease = (): boolean => false) {
  const memory = new LogMemory(allocateLog({ ...checkOpenOptions({}), isShared: true }));
  const sharedStore = { hasExited: () => false, hasRenewedLease };
  const incarnation = firstIncarnation(OWN_PROCESS) + 1;
  const client = { memory, incarnation, times: DEFAULT_TIMES, sharedStore };
  const own = new Sessions(client as unknown as LogClient, 0, async () => {});
  const other = new OwnSession(memory.views, 1, firstIncarnation(OTHER_PROCESS) + 1, undefined);
  const list = (...processes: number[]): void =>
    memory.processes?.setLiveProcesses(
      new Map(processes.map((process) => [process, undefined])),
      OTHER_PROCESS,
    );
  memory.processes?.raiseNewest(1, OTHER_PROCESS);
  return { own, other: other.take(), list };
}

sessions('a process that has renewed its lease is alive before the process table lists it', () => {
  let hasRenewed = false;
  const { own, other, list } = inSharedStore(() => hasRenewed);
  list(OWN_PROCESS);
  assert.ok(own.isDead(other));
  hasRenewed = true;
  assert.not(own.isDead(other));
});

sessions("another thread's jobs are checked as often as its locks", async () => {
  const [locks, jobs] = (['sessions', 'endedSessions'] as const).map((method) => {
    const { own, other, list } = inSharedStore();
    list(OWN_PROCESS, OTHER_PROCESS);
    const watched = { own, polls: 0 };
    const none = (): SessionId[] => [];
    const holder = { sessions: none, endedSessions: none, endSession: async () => {} };
    own.watch({ ...holder, [method]: () => [other], giveBack: () => watched.polls++ });
    return watched;
  });
  await until('several polls', () => locks.polls >= 6);
  for (const { own } of [locks, jobs]) own.close();
  assert.ok(jobs.polls >= locks.polls - 2, `polls=${jobs.polls}`);
});

sessions.run();
