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
  looks(each?: () => void): number;
  /** Advances the tail by `count` positions. */
  append(count?: number): void;
}

/**
 * Creates two threads that have both changed the object of stream 7, and a clock that only pauses advance.
 */
function twoThreads(): TwoThreads {
  const client = clientOfLog(0);
  let now = 0;
  let tail = 0;
  client.start({ self: 0, now: () => now, random: () => 0, send: () => {}, after: () => {} });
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
    append: (count = 1) => {
      tail += count;
    },
    looks: (each = () => {}) => {
      let looks = 0;
      const waiting = other.waitForPriority();
      for (let step = waiting.next(AFTER_PAUSE); !step.done; step = waiting.next(AFTER_PAUSE)) {
        if (!('pauseMs' in step.value)) throw new Error('expected only pauses');
        now += step.value.pauseMs;
        looks++;
        each();
      }
      return looks;
    },
  };
}

priorityTests(
  'a transaction that loses twice gets priority, which lasts briefly after it commits',
  () => {
    const { loser, other, looks, append } = twoThreads();
    loser.onConflict(1, 7);
    assert.not(other.mustYield, 'most succeed the second time');
    loser.onConflict(2, 7);
    assert.ok(other.mustYield);
    assert.not(loser.mustYield);
    let waited = 0;
    const all = looks(() => {
      append();
      if (++waited === 30) loser.onCommit();
    });
    assert.ok(all > 30 && all < 60, `polls: ${all}`);
    assert.not(other.mustYield, 'the waiting thread ends the priority');
  },
);

priorityTests('priority ends as soon as its thread is idle', () => {
  const { loser, looks } = twoThreads();
  loser.onConflict(2, 7);
  loser.onCommit();
  assert.is(looks(), 0);
  loser.onConflict(2, 7);
  assert.is(
    looks(() => loser.onCommit()),
    1,
  );
  loser.onConflict(2, 7);
  assert.is(
    looks(() => loser.end()),
    1,
    'it has given up',
  );
});

priorityTests('a lagging thread gets priority after one loss, or if it cannot catch up', () => {
  const { loser, other, append } = twoThreads();
  append(1000);
  loser.onPlayed(1001);
  assert.not(other.mustYield, 'it catches up');
  loser.onPlayed(1000);
  assert.ok(other.mustYield);
  loser.end();
  loser.onConflict(1, 7);
  assert.ok(other.mustYield);
  loser.end();
  loser.onPlayed(1001);
  assert.ok(other.mustYield, 'it has just had a conflict');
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
  const { loser, other, looks, views } = twoThreads();
  for (const [conflicts, most] of [
    [2, 1000],
    [4, 10_000],
  ]) {
    loser.onConflict(conflicts, 7);
    const all = looks();
    assert.ok(all > most / 10 && all < most, `polls: ${all}`);
    assert.not(other.mustYield, 'the next change does not wait again');
  }
  views.takePriority(9, ANY_STREAM, () => true);
  assert.ok(other.mustYield);
  assert.is(looks(), 0);
  other.onConflict(2, 7);
  assert.is(views.owner(AdvisoryLock.PRECEDENCE), 2, 'another thread takes its place');
});

priorityTests(
  'a thread that catches up delays each change briefly, a limited number of times',
  () => {
    const { loser, looks } = twoThreads();
    loser.requestCatchUp();
    const all = Array.from({ length: 21 }, () => looks());
    const isShort = all.slice(0, 20).every((each) => each > 1 && each < 100);
    assert.ok(isShort && all[20] === 0, `polls: ${all}`);
    loser.end();
  },
);

priorityTests('a thread with a long backlog slows other threads but does not stop them', () => {
  const { loser, looks, append } = twoThreads();
  append(20_000);
  for (const ask of [() => loser.onPlayed(20_000), () => loser.onConflict(1, ANY_STREAM)]) {
    ask();
    const waited = looks();
    assert.ok(waited > 1 && waited < 100, `polls: ${waited}`);
    loser.end();
  }
});

priorityTests('a repeatedly losing transaction gets priority once it has caught up', () => {
  const { loser, looks, append } = twoThreads();
  append(20_000);
  loser.onConflict(2, 7);
  assert.ok(looks() < 100, 'not during the backlog');
  loser.onPlayed(20_000);
  assert.ok(looks() > 100, 'afterwards the others wait for it');
});

priorityTests.run();
