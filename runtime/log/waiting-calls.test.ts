import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { StreamSet } from '../../shared-memory/grant-ring.ts';
import { until } from '../../shared-memory/testing/within.ts';
import { allocateViewTable, ViewTable } from '../../shared-memory/view-table.ts';
import { Arrivals } from './arrivals.ts';
import type { LogClient } from './log-client.ts';
import { WaitingCalls } from './waiting-calls.ts';

const waitingCalls = suite('waiting calls');
const [COUNT, SEVERAL_STREAMS] = [200, -1];

/** Starts COUNT calls that wait for stream 1, and then a call that waits for stream 2. */
async function waiting(hasOtherConditions = false) {
  const table = new ViewTable(allocateViewTable(1));
  /** The stream of each entry. */
  const log: number[] = [];
  const nextCandidate = (streams: StreamSet, from: number, to: number): number => {
    let at = from;
    while (at < to && log[at] !== SEVERAL_STREAMS && !streams.has(log[at])) at++;
    return at;
  };
  const memory = { sequencer: { nextCandidate, rejectReason: () => 0 } };
  const clock = { ms: 0, now: () => clock.ms };
  const client = {
    arrivals: new Arrivals(table),
    memory,
    context: clock,
    trySync: () => true,
  } as unknown as LogClient;
  const calls = new WaitingCalls(client, {
    end: () => log.length,
    prepare: async () => {},
    hasOtherConditions,
  });
  const woken: number[] = [];
  for (const stream of [...Array(COUNT).fill(1), 2])
    void calls.next(0, new Set([stream]), undefined).then(() => woken.push(stream));
  await until('the loop waits', () => table.hasWaiters);
  return { table, log, woken, clock };
}

waitingCalls(
  'an entry wakes the calls of its stream, even if its writer does not notify',
  async () => {
    const { log, woken } = await waiting();
    log.push(2);
    await until('the call', () => woken.includes(2));
    assert.ok(woken.length < COUNT / 2, `${woken.length} calls`);
  },
);

waitingCalls('an entry with several streams wakes all calls', async () => {
  const { table, log, woken } = await waiting();
  log.push(SEVERAL_STREAMS);
  table.wakeWaiters();
  await until('a call', () => woken.length > 0);
  assert.is(woken.length, COUNT + 1);
});

for (const kind of ['call with other conditions', 'feed that has skipped entries']) {
  waitingCalls(`one recheck wakes every overdue ${kind}`, async () => {
    const isFeed = kind.startsWith('feed');
    const { log, woken, clock } = await waiting(!isFeed);
    const before = woken.length;
    if (isFeed) log.push(3);
    // The recheck after this one would be too late.
    clock.ms = 750;
    await until('a recheck', () => woken.length > before);
    assert.is(woken.length, COUNT + 1);
  });
}

waitingCalls.run();
