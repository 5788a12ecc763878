import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { AdvisoryLock, type ViewTable } from '../../../shared-memory/view-table.ts';
import { AFTER_PAUSE } from '../../log/procedure.ts';
import { clientOfLog } from '../../testing/client-of-log.ts';
import type { LogClient } from '../records/log.ts';
import { ANY_STREAM, Priority } from './priority.ts';

const priorityTests = suite('priority');

interface TwoThreads {
  readonly loser: Priority;
  readonly other: Priority;
  readonly views: ViewTable;
  /** Makes the other thread yield, calling `each` after every pause. Returns the number of pauses. */
  polls(each?: () => void): number;
  /** Advances the tail by one position. */
  append(): void;
}

/**
 * Creates two threads that have both changed the object of stream 7, and a clock that only pauses advance.
 */
function twoThreads(): TwoThreads {
  const client = clientOfLog(0);
  let now = 0;
  let tail = 0;
  client.start({ self: 0, now: () => now, random: () => 0, send() {}, after() {}, when() {} });
  const threadOf = (incarnation: number): Priority => {
    const { context, memory } = client;
    const membership = { lives: (one: number) => one !== 9 };
    const own = { context, memory, incarnation, membership, tail: () => tail };
    const playback = {
      position: 0,
      tryPlayTo: (limit: number) => {
        playback.position = limit;
        return true;
      },
    };
    const thread = new Priority(own as unknown as LogClient, playback);
    thread.streams = [7];
    return thread;
  };
  const other = threadOf(2);
  return {
    loser: threadOf(1),
    other,
    views: client.memory.views,
    append: () => {
      tail++;
    },
    polls: (each = () => {}) => {
      let polls = 0;
      const waiting = other.waitForPriority();
      for (let step = waiting.next(AFTER_PAUSE); !step.done; step = waiting.next(AFTER_PAUSE)) {
        if (!('pauseMs' in step.value)) throw new Error('expected only pauses');
        now += step.value.pauseMs;
        polls++;
        each();
      }
      return polls;
    },
  };
}

priorityTests(
  'a transaction that loses twice gets priority, which lasts briefly after it commits',
  () => {
    const { loser, other, polls, append } = twoThreads();
    loser.onConflict(1, 7);
    assert.not(other.mustYield, 'most succeed the second time');
    loser.onConflict(2, 7);
    assert.ok(other.mustYield);
    assert.not(loser.mustYield);
    let waited = 0;
    const all = polls(() => {
      append();
      if (++waited === 30) loser.onCommit();
    });
    assert.ok(all > 30 && all < 60, `polls: ${all}`);
    assert.not(other.mustYield, 'the waiting thread ends the priority');
  },
);

priorityTests('priority ends as soon as its thread is idle', () => {
  const { loser, polls } = twoThreads();
  loser.onConflict(2, 7);
  loser.onCommit();
  assert.is(polls(), 0);
  loser.onConflict(2, 7);
  assert.is(
    polls(() => loser.onCommit()),
    1,
  );
  loser.onConflict(2, 7);
  assert.is(
    polls(() => loser.end()),
    1,
    'it has given up',
  );
});

priorityTests(
  'only writers of the same object yield, until the transaction has lost repeatedly',
  () => {
    const { loser, other } = twoThreads();
    loser.onConflict(2, 8);
    assert.not(other.mustYield);
    loser.onConflict(4, 8);
    assert.ok(other.mustYield);
    loser.end();
    loser.onConflict(2, ANY_STREAM);
    assert.ok(other.mustYield);
  },
);

priorityTests('no thread waits forever, or for a dead thread', () => {
  const { loser, other, polls, views } = twoThreads();
  for (const [conflicts, most] of [
    [2, 1000],
    [4, 10_000],
  ]) {
    loser.onConflict(conflicts, 7);
    const all = polls();
    assert.ok(all > most / 10 && all < most, `polls: ${all}`);
    assert.not(other.mustYield, 'the next change does not wait again');
  }
  views.takePriority(9, ANY_STREAM, () => true);
  assert.ok(other.mustYield);
  assert.is(polls(), 0);
  other.onConflict(2, 7);
  assert.is(views.owner(AdvisoryLock.PRECEDENCE), 2, 'another thread takes its place');
});

priorityTests(
  'a thread that catches up delays each change briefly, a limited number of times',
  () => {
    const { loser, polls } = twoThreads();
    loser.requestCatchUp();
    const all = Array.from({ length: 21 }, () => polls());
    const isShort = all.slice(0, 20).every((each) => each > 1 && each < 100);
    assert.ok(isShort && all[20] === 0, `polls: ${all}`);
    loser.end();
  },
);

priorityTests.run();
