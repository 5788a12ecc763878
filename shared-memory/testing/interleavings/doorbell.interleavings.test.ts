import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { MailboxReceiver, MailboxSender, mailboxBytesFor, NO_RECORD } from '../../mailbox.ts';
import { allocateThreadTable, ThreadTable } from '../../thread-table.ts';
import { someOf } from '../amounts.ts';
import { assertFinds, explore } from './explorer.ts';
import type { Program, StateView } from './machine.ts';
import { note } from './thread-history.ts';
import { readConstants, settled } from './watched-memory.ts';

const RING_WORDS = 4;
const SLEEPER = 0;

const doorbell = suite('doorbell interleavings');

interface Behaviour {
  readonly ringers: number;
  /** Sleeps by waitAsync, as a thread on the event loop does. */
  readonly async?: boolean;
  /** The following two options break the protocol on purpose. */
  readonly ringsFirst?: boolean;
  readonly pollsFirst?: boolean;
}

/** Senders ring the doorbell while a receiver goes to sleep, using the same sequence of steps as Idle. */
function program(behaviour: Behaviour): Program {
  const table = allocateThreadTable(1);
  const rings = Array.from(
    { length: behaviour.ringers },
    () => new Int32Array(new SharedArrayBuffer(mailboxBytesFor(RING_WORDS))),
  );
  const threads: Record<string, () => unknown> = {};
  rings.forEach((words, ringer) => {
    threads[`ringer${ringer}`] = () => {
      const doorbells = readConstants(() => new ThreadTable(table));
      const sender = new MailboxSender(words, 0, RING_WORDS);
      sender.claim(1);
      if (behaviour.ringsFirst) doorbells.wake(SLEEPER);
      sender.publish();
      note('published');
      if (!behaviour.ringsFirst) doorbells.wake(SLEEPER);
    };
  });
  threads.sleeper = () => sleeper(table, rings, behaviour);
  const killable = rings.map((_, ringer) => `ringer${ringer}`);
  return {
    threads,
    killable,
    atEnd(glance) {
      const published = killable.filter((name) => glance.thread(name).notes.length > 0).length;
      const found = Number(glance.thread('sleeper').outcome);
      if (glance.kills === 0) {
        assert.is(glance.deadlines, 0, 'no wake-up is lost');
        assert.is(found, behaviour.ringers, 'everything is found');
      }
      // The receiver polls again after its timeout, so a dead sender causes only a delay.
      assert.ok(found >= published, 'what was published is found');
    },
  };
}

function sleeper(
  table: SharedArrayBuffer,
  rings: readonly Int32Array[],
  behaviour: Behaviour,
): number {
  const doorbells = readConstants(() => new ThreadTable(table));
  const receivers = rings.map((words) => new MailboxReceiver(words, 0, RING_WORDS));
  let found = 0;
  const poll = (): boolean => {
    const before = found;
    for (const receiver of receivers) if (receiver.next() !== NO_RECORD) found++;
    return found > before;
  };
  // Allow one timeout for each sender that may die, plus the wake-ups in between.
  for (let turn = 0; turn < 2 * rings.length + 1 && found < rings.length; turn++) {
    if (behaviour.pollsFirst && poll()) continue;
    const heard = doorbells.prepareToSleep(SLEEPER);
    if (behaviour.pollsFirst || !poll()) {
      if (!behaviour.async) doorbells.sleep(SLEEPER, heard, 500);
      else {
        const rung = doorbells.sleepAsync(SLEEPER, heard, 500);
        if (rung !== undefined) settled(rung);
      }
    }
    doorbells.markAwake(SLEEPER);
  }
  if (found < rings.length) poll();
  return found;
}

for (const kills of someOf([1, 0], 1)) {
  for (const ringers of [1, 2]) {
    for (const async of [false, true]) {
      const name = `doorbell ${ringers} ringers${async ? ' async' : ''} kills ${kills}`;
      doorbell(`no wake-up is lost: ${name}`, () => {
        explore(name, () => program({ ringers, async }), { kills });
      });
    }
  }
}

doorbell('does no harm when deadlines pass at any time', () => {
  const setup = (): Program => {
    const { atEnd, ...rest } = program({ ringers: 1 });
    assert.type(atEnd, 'function');
    const found = (glance: StateView): void => {
      const published = glance.thread('ringer0').notes.length;
      const seen = Number(glance.thread('sleeper').outcome);
      // A receiver that is never woken eventually gives up, and misses later records.
      assert.ok(seen <= published, 'only what was published is found');
      if (glance.deadlines === 0) assert.is(seen, published, 'no wake-up is lost');
    };
    return { ...rest, atEnd: found };
  };
  explore('doorbell any time', setup, { deadlines: 'any time' });
});

doorbell('finds a ring before the publish', () => {
  assertFinds(/no wake-up is lost/, () =>
    explore('mutant ring first', () => program({ ringers: 1, ringsFirst: true })),
  );
});

doorbell('finds a last poll that comes before the thread is marked as sleeping', () => {
  assertFinds(/no wake-up is lost/, () =>
    explore('mutant poll first', () => program({ ringers: 1, pollsFirst: true })),
  );
});

doorbell.run();
