/**
 * Several processes share a log in an in-memory cluster that delays and drops messages and disconnects
 * processes. To reproduce a seed:
 *
 *     SEED=7 node dist/tango-objects/testing/cluster/shared-log.test.js
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { MemoryCluster } from '../../../runtime/cluster/testing/memory-cluster.ts';
import type { MemoryLog } from '../../../runtime/cluster/testing/memory-log.ts';
import { openInThread } from '../../../runtime/testing/in-thread-log.ts';
import { amount, seedsOf } from '../../../shared-memory/testing/amounts.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { Tango } from '../../tango.ts';
import { checkStrictSerializability } from '../checkers/strict-serializability.ts';
import { historyOf, ListTransactions, type Note } from './list-transactions.ts';

const SEEDS = amount('SEEDS', { short: 2, long: 25 });
const TRANSACTIONS = 60;
const OPTIONS = { logBytes: 2 ** 20, entryBytesMax: 4096, spareUnits: 0 };

interface Process {
  readonly log: MemoryLog;
  readonly tango: Tango;
  readonly clients: readonly ListTransactions[];
  readonly notes: readonly Note[];
}

const shared = suite('a log that processes share');

async function join(cluster: MemoryCluster, random: Random): Promise<Process> {
  const log = await cluster.open();
  const tango = await openInThread(Tango, OPTIONS, log);
  const clients: ListTransactions[] = [];
  const notes: Note[] = [];
  const report = (note: Note): unknown => notes.push(note);
  for (const lane of [1, 2]) {
    const client = 2 * log.process + lane;
    clients.push(
      await ListTransactions.open(tango, random.fork(`client ${client}`), client, report),
    );
  }
  return { log, tango, clients, notes };
}

/** Injects temporary faults into a process: lease expiries and disconnections. */
async function injectFaults({ log }: Process, random: Random): Promise<void> {
  const sleep = (): Promise<void> => new Promise((done) => setTimeout(done, 100 * random.next()));
  for (let i = 0; i < 3; i++) {
    await sleep();
    if (random.chance(0.5)) await log.lapse();
    else {
      log.cutOff();
      await sleep();
      log.reconnect();
    }
  }
}

async function digestOf(tango: Tango): Promise<string> {
  const map = await tango.map('lists');
  await tango.sync();
  return JSON.stringify([...map]);
}

/**
 * Checks that one sync() reaches every entry that any process had, and that the tails become equal. They can
 * differ at first, because an automatic checkpoint may still be appending.
 */
async function checkTails(processes: readonly Process[]): Promise<void> {
  const tails = (): number[] => processes.map(({ tango }) => tango.log.tailSync());
  await until('equal tails', async () => {
    const highest = Math.max(...tails());
    await Promise.all(processes.map(({ tango }) => tango.sync()));
    assert.ok(Math.min(...tails()) >= highest, `sync() reaches ${highest}: tails=${tails()}`);
    return new Set(tails()).size === 1;
  });
}

async function run(seed: number): Promise<void> {
  const random = new Random(seed);
  const lossRate = random.chance(0.5) ? 0.05 : 0;
  const cluster = new MemoryCluster({ random: random.fork('cluster'), lossRate, timeoutMs: 200 });
  const processes = [await join(cluster, random), await join(cluster, random)];
  try {
    const work = (process: Process): Promise<unknown> =>
      Promise.all(process.clients.map((client) => client.run((done) => done === TRANSACTIONS)));
    const first = processes.map(work);
    if (random.chance(0.7)) first.push(injectFaults(processes[1], random.fork('faults')));
    // A third process joins late.
    processes.push(await join(cluster, random));
    await Promise.all([...first, work(processes[2])]);
    const history = historyOf(processes.flatMap(({ notes }) => notes));
    const { verdict, explanation, happened } = checkStrictSerializability(history);
    assert.is(verdict, 'ok', explanation);
    assert.ok(happened > history.length / 2, 'most of them take place');
    const digests = await Promise.all(processes.map(({ tango }) => digestOf(tango)));
    assert.is(new Set(digests).size, 1, 'all have the same');
    await checkTails(processes);
  } finally {
    for (const { tango } of processes) await tango.close();
  }
}

for (const seed of seedsOf(SEEDS)) {
  shared(`seed ${seed}`, async () => {
    try {
      await run(seed);
    } catch (error) {
      console.log(
        `repeat with: SEED=${seed} node dist/tango-objects/testing/cluster/shared-log.test.js`,
      );
      throw error;
    }
  });
}

shared.run();
