/** The hand-over from a stand-in to a thread (protocol.md#stand-ins), in every order and with every death. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { allocateThreadTable, ThreadTable } from '../../thread-table.ts';
import { ThreadState } from '../../thread-table-layout.ts';
import { inLongRun } from '../amounts.ts';
import { explore } from './explorer.ts';
import type { Program } from './machine.ts';
import { note } from './thread-history.ts';
import { readConstants } from './watched-memory.ts';

const INDEX = 0;

const standIns = suite('stand-in interleavings');

/** A table with a stand-in, and the incarnation of a thread that is about to take over. */
function setUp() {
  const buffer = allocateThreadTable(1);
  const table = new ThreadTable(buffer);
  table.claim(INDEX, INDEX + 1);
  table.beginStandIn(INDEX);
  const view = (): ThreadTable => readConstants(() => new ThreadTable(buffer));
  return { table, view, standIn: table.incarnation(INDEX), successor: table.issueIncarnation() };
}

/** The owner polls, and then polls again or closes. The monitor reports the thread's exit, however early. */
function handOver(closes: boolean): Program {
  const { table, view, standIn, successor } = setUp();
  const version = table.membershipVersion();
  // Stands for the mailboxes and the flight. Its writes are plain, so the explorer reports any race.
  const record = new SharedArrayBuffer(4);
  const use = (): void => void new Int32Array(record)[0]++;
  return {
    threads: {
      owner: () => {
        const threads = view();
        for (const isFinal of [false, closes]) {
          if (!threads.tryEnterStandIn(INDEX)) return threads.isAlive(standIn) ? 'tenant' : 'ended';
          use();
          threads.leaveStandIn(INDEX, isFinal);
        }
        return 'ran';
      },
      thread: () => {
        const threads = view();
        if (!threads.tryTakeOver(INDEX, successor)) return;
        note(threads.tenant(INDEX));
        use();
      },
      monitor: () => view().markExited(INDEX, successor),
    },
    startsAfter: { monitor: ['thread'] },
    killable: ['thread'],
    always(glance) {
      assert.is.not(table.state(INDEX), ThreadState.FREE, 'the index always has a tenant');
      for (const tenant of glance.thread('thread').notes)
        assert.is(tenant, successor, 'a thread that has taken over is the tenant');
    },
    atEnd(glance) {
      const { outcome } = glance.thread('owner');
      assert.is.not(outcome, 'tenant', 'a stand-in that cannot enter is no longer the tenant');
      if (closes && outcome === 'ran')
        assert.ok(table.isStandInClosed(INDEX), 'no thread takes over after close()');
      if (table.hasStandIn(INDEX)) {
        assert.is(outcome, 'ran', 'the stand-in continues');
        return assert.is(table.tenant(INDEX), standIn, 'the stand-in continues');
      }
      assert.is(table.state(INDEX), ThreadState.EXITED, 'the exit is recorded');
      assert.is(table.incarnation(INDEX), successor);
      assert.is.not(table.membershipVersion(), version, 'the change is announced');
    },
  };
}

/** The owner replaces the dead thread, while the monitor's report of the same exit is late. */
function lateReport(): Program {
  const { table, view, successor } = setUp();
  return {
    threads: {
      thread: () => view().tryTakeOver(INDEX, successor),
      monitor: () => view().markExited(INDEX, successor),
      owner: () => {
        const threads = view();
        if (threads.hasStandIn(INDEX)) return 0;
        threads.markExited(INDEX, successor);
        threads.release(INDEX);
        threads.claim(INDEX, INDEX + 1);
        return threads.lastIncarnation();
      },
    },
    startsAfter: { monitor: ['thread'], owner: ['thread'] },
    killable: ['thread'],
    atEnd(glance) {
      const { outcome } = glance.thread('owner');
      if (outcome !== 0)
        assert.is(table.tenant(INDEX), outcome, 'the replacement stays the tenant');
    },
  };
}

/** The owner sleeps in the same steps as StandIn, and must notice the hand-over without a timeout. */
function sleepingOwner(): Program {
  const { view, successor } = setUp();
  return {
    threads: {
      thread: () => view().tryTakeOver(INDEX, successor),
      owner: () => {
        const threads = view();
        if (!threads.tryEnterStandIn(INDEX)) return;
        const doorbellValue = threads.doorbell(INDEX);
        threads.leaveStandIn(INDEX);
        threads.sleep(INDEX, doorbellValue, 500);
      },
    },
    atEnd(glance) {
      if (glance.thread('thread').outcome) assert.is(glance.deadlines, 0, 'no wake-up is lost');
    },
  };
}

standIns('the stand-in and the thread never overlap, and a death leaves one tenant', () => {
  explore('hand-over', () => handOver(false), { kills: 1 });
});

standIns('either close() or the thread gets the index', () => {
  explore('hand-over and close', () => handOver(true), { kills: 1 });
});

standIns('the hand-over wakes the owner', () => {
  explore('hand-over and sleep', sleepingOwner);
});

inLongRun(standIns)('a late report of the exit does not replace a later tenant', () => {
  explore('hand-over and late report', lateReport, { kills: 1 });
});

standIns.run();
