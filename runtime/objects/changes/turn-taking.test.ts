import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { JournalStat } from '../../../shared-memory/journal-stats.ts';
import { AFTER_PAUSE } from '../../log/procedure.ts';
import { running } from '../base/running.ts';
import type { LogClient, Procedure, SharedStoreCalls } from '../records/log.ts';
import { type TurnContext, TurnTaking } from './turn-taking.ts';

const test = suite('turn-taking');

const FULL_PAUSE = ['pause', 'pause', 'pause'];
/** The number of transactions of 1 ms after which a contended loop has had its turn. */
const TURN = 5;

/** A thread with a fake clock and a fake store. `events` records its pauses and reservations. */
class Writer {
  readonly events: string[] = [];
  nowMs = 0;
  tail = 0;
  /** The number of entries that other processes append during each transaction and each step of a pause. */
  otherEntries = 2;
  onPause = (): void => {};
  readonly calls = { isPending: false };
  readonly playback = { isBusy: false, *catchUp() {} };
  readonly openState = {
    isOpen: true,
    runSync: (body: () => void) => body(),
    check(): void {
      if (!this.isOpen) throw new Error('closed');
    },
  };
  readonly client = {
    context: { now: () => this.nowMs },
    flight: { isOnStack: false },
    memory: { journalStats: [] as number[] },
    sequence: 0,
    tail: () => this.tail,
  };
  readonly #turns: TurnTaking;

  /** @param syncMs The duration of a sync, if transactions wait for the disk. */
  constructor(syncMs?: number) {
    const { calls, client, events, openState, playback } = this;
    client.memory.journalStats[JournalStat.LAST_MS] = syncMs ?? 100;
    const link = { runSync: (procedure: Procedure<void>) => this.#run(procedure) };
    const store = {
      trySync: () => true,
      reserve: () => {
        events.push('reserve');
        return [];
      },
      cancelReservation: () => events.push('cancel'),
    };
    this.#turns = new TurnTaking(
      { calls, client, link, openState, playback } as unknown as TurnContext,
      store as unknown as SharedStoreCalls,
      () => syncMs !== undefined,
    );
  }

  /** Runs `count` blocking transactions of 1 ms, `gapMs` apart. Returns the events that they cause. */
  loop(count: number, gapMs = 0, body = (): void => this.#commit()): string[] {
    for (let i = 0; i < count; i++) {
      this.nowMs += gapMs;
      this.#turns.runBlocking(body);
    }
    return this.events.splice(0);
  }

  /** Loses a round of a group after `ms`. Returns the events that this causes. */
  loseRound(ms: number): string[] {
    this.nowMs += ms;
    this.#run(this.#turns.afterLostRound());
    return this.events.splice(0);
  }

  #commit(): void {
    this.nowMs++;
    this.client.sequence++;
    this.tail += 1 + this.otherEntries;
  }

  #run(procedure: Procedure<void>): void {
    for (let step = procedure.next(AFTER_PAUSE); !step.done; step = procedure.next(AFTER_PAUSE)) {
      if ('pauseMs' in step.value) this.nowMs += step.value.pauseMs;
      this.events.push('pause');
      this.onPause();
      this.tail += this.otherEntries;
    }
  }
}

/** Returns a writer whose next blocking transaction is due to pause. */
function afterTurn(syncMs?: number): Writer {
  const writer = new Writer(syncMs);
  assert.equal(writer.loop(TURN), []);
  return writer;
}

test('a contended loop pauses after each turn, unless it waits for a slow disk', () => {
  for (const writer of [afterTurn(), afterTurn(0.1)]) {
    for (let turn = 0; turn < 3; turn++) {
      assert.equal(writer.loop(1), [...FULL_PAUSE, 'reserve', 'cancel']);
      assert.equal(writer.loop(TURN - 1), []);
    }
  }
  assert.equal(new Writer(2).loop(100), []);
});

test('does not pause without other writers, or for single calls', () => {
  const alone = new Writer();
  alone.otherEntries = 0;
  assert.equal(alone.loop(100), []);
  assert.equal(afterTurn().loop(100, 1), []);
});

test('ends a pause early when the other writers stop', () => {
  const writer = afterTurn();
  writer.otherEntries = 0;
  assert.equal(writer.loop(1), ['pause', 'reserve', 'cancel']);
});

test('cancels its reservation if the transaction throws', () => {
  const writer = afterTurn();
  const fail = (): void => {
    throw new Error('failed');
  };
  assert.throws(() => writer.loop(1, 0, fail), /failed/);
  assert.equal(writer.events, [...FULL_PAUSE, 'reserve', 'cancel']);
});

test('throws without reserving if the log is closed during a pause', () => {
  const writer = afterTurn();
  writer.onPause = () => {
    writer.openState.isOpen = false;
  };
  assert.throws(() => writer.loop(1), /closed/);
  assert.not(writer.events.includes('reserve'));
});

test('does not pause behind pending calls, within other work, or on a closed log', () => {
  const cases: ((writer: Writer) => unknown)[] = [
    ({ calls }) => (calls.isPending = true),
    ({ playback }) => (playback.isBusy = true),
    ({ client }) => (client.flight.isOnStack = true),
    ({ openState }) => (openState.isOpen = false),
    () => running.push({} as LogClient),
  ];
  for (const prepare of cases) {
    const writer = afterTurn();
    prepare(writer);
    try {
      assert.equal(writer.loop(1), [], String(prepare));
    } finally {
      running.length = 0;
    }
  }
});

test('a group pauses after two lost rounds in quick succession, unless the disk is slow', () => {
  const writer = new Writer();
  assert.equal(
    [1, 1, 100].map((ms) => writer.loseRound(ms)),
    [[], FULL_PAUSE, []],
  );
  const slow = new Writer(2);
  assert.equal(
    [1, 1].map((ms) => slow.loseRound(ms)),
    [[], []],
  );
});

test.run();
