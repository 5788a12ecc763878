/** Races the expiry of a session against its thread, which is still running. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateViewTable, ViewTable } from '../../view-table.ts';
import { CACHE_LINE_BYTES, LONG_BYTES, WORD_BYTES } from '../../words.ts';
import { someOf } from '../amounts.ts';
import { assertFinds, explore } from './explorer.ts';
import type { Program } from './machine.ts';
import { readConstants } from './watched-memory.ts';

const sessions = suite('sessions interleavings');

type End = (table: ViewTable, buffer: SharedArrayBuffer, seen: number) => boolean;

const endWell: End = (table, _buffer, seen) => table.endSession(0, seen);

/** Broken on purpose: checks the heartbeat and ends the session in two separate steps. */
const endLater: End = (table, buffer, seen) => {
  if (table.beats(0) !== seen) return false;
  const words = new Int32Array(buffer);
  Atomics.store(words, (2 * CACHE_LINE_BYTES + LONG_BYTES) / WORD_BYTES, seen + 2 ** 20);
  return true;
};

/** A thread sends a heartbeat and uses its session, while two other threads try to end the session. */
function stalled(end: End): Program {
  const buffer = allocateViewTable(1);
  const view = (): ViewTable => readConstants(() => new ViewTable(buffer));
  const after = new ViewTable(buffer);
  const session = after.beginSession(0);
  const before = after.beats(0);
  const ender = () => {
    const table = view();
    const seen = table.beats(0);
    return { seen, hasEnded: table.isLive(0, session) && end(table, buffer, seen) };
  };
  return {
    threads: { thread: () => view().beat(0, session), a: ender, b: ender },
    killable: ['a', 'b'],
    atEnd(glance) {
      const hasResumed = glance.thread('thread').outcome as boolean;
      const ends = ['a', 'b'].map(
        (name) => glance.thread(name).outcome as { seen: number; hasEnded: boolean } | undefined,
      );
      for (const one of ends) {
        const isOfBefore = one?.hasEnded === true && one.seen === before;
        assert.not(isOfBefore && hasResumed, 'a successful heartbeat keeps the session live');
      }
      if (ends.some((one) => one?.hasEnded)) assert.not(after.isLive(0, session), 'ended');
      if (!hasResumed)
        assert.ok(after.isLive(0, session + 1), 'a failed heartbeat leaves the next session live');
    },
  };
}

for (const kills of someOf([1, 0], 1)) {
  sessions(
    `a thread that resumes keeps its session or learns that it ended, kills=${kills}`,
    () => {
      explore(`sessions kills ${kills}`, () => stalled(endWell), { kills });
    },
  );
}

sessions('ends a session only if there was no heartbeat since the last check', () => {
  assertFinds(/a successful heartbeat keeps the session live/, () =>
    explore('mutant session ended in two steps', () => stalled(endLater)),
  );
});

sessions.run();
