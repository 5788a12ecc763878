import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateLog, LogMemory } from '../../../actors/log-memory.ts';
import { firstIncarnation, type SessionState } from '../../../shared-memory/process-table.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { DEFAULT_TIMES } from '../../log/client-options.ts';
import type { LogClient } from '../../log/log-client.ts';
import { checkOpenOptions } from '../../options/open-options.ts';
import { OwnSession, type SessionId } from './own-session.ts';
import { Sessions } from './sessions.ts';

const sessions = suite('sessions');

const [OWN_PROCESS, OTHER_PROCESS] = [1, 2];

/** Returns the sessions of a thread in a shared store, and a session of another process. */
function inSharedStore(sessionState = (): SessionState => 'alive') {
  const memory = new LogMemory(allocateLog({ ...checkOpenOptions({}), isShared: true }));
  const incarnation = firstIncarnation(OWN_PROCESS) + 1;
  const client = { memory, incarnation, times: DEFAULT_TIMES, sessionState };
  const own = new Sessions(client as unknown as LogClient, 0, async () => {});
  const other = new OwnSession(memory.views, 1, firstIncarnation(OTHER_PROCESS) + 1, undefined);
  return { own, other: other.take() };
}

sessions('the client decides whether a session of another process is dead', () => {
  for (const state of ['alive', 'ended', 'dead'] as const) {
    const { own, other } = inSharedStore(() => state);
    assert.is(own.isDead(other), state === 'dead');
  }
});

sessions("another thread's jobs are checked as often as its locks", async () => {
  const [locks, jobs] = (['sessions', 'endedSessions'] as const).map((method) => {
    const { own, other } = inSharedStore();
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
