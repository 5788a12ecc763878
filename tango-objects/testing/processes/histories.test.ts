/**
 * Checks the histories of real processes that share a store. `KILLS=` sets the number of killed processes
 * and terminated threads. `SEED=` reproduces the victims and each thread's calls, but not the timing.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import type { Worker } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { amount, inLongRun, SEED } from '../../../shared-memory/testing/amounts.ts';
import { sleep } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { checkLinearizability } from '../checkers/linearizability.ts';
import { type MapInput, mapModel } from '../checkers/models.ts';
import type { Operation } from '../checkers/operation.ts';
import { checkStrictSerializability } from '../checkers/strict-serializability.ts';
import { historyOf, type Note } from '../cluster/list-transactions.ts';
import { findCallViolations } from '../contract/contract-client.ts';
import type { CallPlan, makeCalls } from './contract-calls.ts';
import type { CallNote } from './load-worker.ts';
import { Peer } from './peer.ts';
import { SharedDirectory } from './shared-directory.ts';

const KILLS = amount('KILLS', { short: 0, long: 6 });
const REPRO_COMMAND = `LONG=1 SEED=${SEED} KILLS=${KILLS} node ${process.argv[1]}`;
const PROCESSES = 3;
const THREADS = 2;
const LOG_BYTES = 8 * 2 ** 20;
const PAUSE_MS_MAX = 60;
const KILLS_PER_REPORT = 50;
const CALLS = new URL(`./contract-calls${extname(import.meta.url)}`, import.meta.url).href;
const LOAD = new URL(`./load-worker${extname(import.meta.url)}`, import.meta.url).href;

const shared = new SharedDirectory();
const test = shared.suite('histories of processes that share a store');

inLongRun(test)(`the calls of all contracts are linearizable: ${REPRO_COMMAND}`, async () => {
  const histories = Array.from({ length: PROCESSES }, (_, client) => {
    const options = shared.options({
      link: client === 0 ? 'mailbox' : 'direct',
      durability: client === 1 ? 'later' : 'commit',
    });
    const plan: CallPlan = { options, client, clients: PROCESSES, seed: SEED, callsPerObject: 40 };
    return shared
      .add(Peer.inProcess())
      .run(
        async ({ load }, url, plan) =>
          ((await load(url)) as { makeCalls: typeof makeCalls }).makeCalls(plan),
        CALLS,
        plan,
      );
  });
  assert.equal(findCallViolations((await Promise.all(histories)).flat()), []);
});

/** Processes whose threads run load-worker.ts. */
class Load {
  readonly random = new Random(SEED);
  readonly #peers: Peer[] = [];
  #clients = 0;

  async startProcess(place: number): Promise<void> {
    const durability = this.random.chance(0.5) ? 'later' : 'commit';
    this.#peers[place] = await shared.openPeer({ logBytes: LOG_BYTES, durability });
    await Promise.all(Array.from({ length: THREADS }, (_, seat) => this.#startThread(place, seat)));
  }

  /** Kills a process or terminates a thread, and replaces it. */
  async kill(isProcess: boolean, isInWrite: boolean): Promise<void> {
    const { random } = this;
    const [place, seat] = [random.below(PROCESSES), random.below(THREADS)];
    const peer = this.#peers[place];
    await sleep(random.below(PAUSE_MS_MAX));
    await peer.run(
      async ({ saved }, seat, share, isProcess) => {
        const worker = saved[seat] as Worker;
        if (share !== undefined) {
          worker.postMessage(share);
          await new Promise((resolve) => worker.once('message', resolve));
        }
        if (!isProcess) await worker.terminate();
      },
      seat,
      isInWrite ? random.below(11) / 10 : undefined,
      isProcess,
    );
    if (!isProcess) return this.#startThread(place, seat);
    await peer.kill();
    await this.startProcess(place);
  }

  async killAll(): Promise<void> {
    // This rejects if an error in a thread has ended its process.
    await Promise.all(this.#peers.map((peer) => peer.run(() => {})));
    await Promise.all(this.#peers.map((peer) => peer.kill()));
  }

  #startThread(place: number, seat: number): Promise<void> {
    const config = { client: ++this.#clients, seed: SEED, folder: shared.folder };
    return this.#peers[place].run(
      async ({ tango, saved, load }, url, seat, config) => {
        const threads = (await load('node:worker_threads')) as { Worker: typeof Worker };
        const workerData = { ...config, handle: tango.handle };
        const worker = new threads.Worker(new URL(url), { workerData });
        saved[seat] = worker;
        await new Promise((resolve) => worker.once('message', resolve));
      },
      LOAD,
      seat,
      config,
    );
  }
}

function readNotes<T>(kind: 'lists' | 'calls'): T[] {
  const names = readdirSync(shared.folder).filter((name) => name.startsWith(kind));
  return names.flatMap((name) => {
    // The last line is empty, or was cut short by a kill.
    const lines = readFileSync(join(shared.folder, name), 'utf8').split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line) as T);
  });
}

/** Checks the transactions, followed by a transaction that reads every list. Returns their number. */
async function checkTransactions(tango: Tango): Promise<number> {
  const history = historyOf(readNotes<Note>('lists'));
  const lists = await tango.map<string, number[]>('lists');
  const keys = new Set(history.flatMap(({ operations }) => operations.map(({ key }) => `${key}`)));
  const call = monotonicMs();
  const operations = [...keys].map(
    (key) => ({ type: 'read', key, values: lists.get(key) ?? [] }) as const,
  );
  history.push({ name: 'the last read', operations, outcome: 'ok', call, return: monotonicMs() });
  const { verdict, explanation, happened } = checkStrictSerializability(history);
  assert.is(verdict, 'ok', explanation);
  assert.ok(happened > history.length / 2, 'most transactions commit');
  return history.length;
}

/** Checks the map calls, followed by a read of every key. Returns their number. */
async function checkCalls(tango: Tango): Promise<number> {
  const calls = new Map<string, Operation<MapInput>>();
  for (const note of readNotes<CallNote>('calls'))
    calls.set(`${note.client} ${note.call}`, { return: Number.POSITIVE_INFINITY, ...note });
  const history = [...calls.values()];
  const map = await tango.map<number, string>('map');
  for (const key of new Set(history.map(({ input }) => input.key as number))) {
    const [call, output] = [monotonicMs(), map.get(key)];
    history.push({ input: { type: 'get', key }, output, call, return: monotonicMs() });
  }
  const { verdict, explanation } = checkLinearizability(mapModel(), history);
  assert.is(verdict, 'ok', explanation);
  return history.length;
}

(KILLS > 0 ? test : test.skip)(
  `kills lose nothing that was acknowledged: ${REPRO_COMMAND}`,
  async () => {
    const load = new Load();
    await Promise.all(Array.from({ length: PROCESSES }, (_, place) => load.startProcess(place)));
    for (let kills = 1; kills <= KILLS; kills++) {
      await load.kill(kills % 2 === 0, kills % 4 < 2);
      if (kills % KILLS_PER_REPORT === 0) console.log(`  ${kills} kills`);
    }
    await load.killAll();
    await shared.verify();
    const tango = await shared.open();
    const [transactions, calls] = [await checkTransactions(tango), await checkCalls(tango)];
    console.log(`  ${transactions} transactions and ${calls} map calls`);
  },
);

test.run();
