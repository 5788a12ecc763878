/**
 * Checks the histories of real processes that share a store. `KILLS=` sets the number of killed processes
 * and terminated threads. `SEED=` reproduces the victims and each thread's calls, but not the timing.
 */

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
import { findCallViolations } from '../contract/contract-client.ts';
import { Notes } from '../stress/notes.ts';
import type { CallPlan, makeCalls } from './contract-calls.ts';
import type { CallNote } from './load-worker.ts';
import { moduleUrl, Peer } from './peer.ts';
import { ProcessLoad, THREADS } from './process-load.ts';
import { SharedDirectory } from './shared-directory.ts';

const KILLS = amount('KILLS', { short: 0, long: 6 });
const REPRO_COMMAND = `LONG=1 SEED=${SEED} KILLS=${KILLS} node ${process.argv[1]}`;
const PROCESSES = 3;
const LOG_BYTES = 8 * 2 ** 20;
const PAUSE_MS_MAX = 60;
const KILLS_PER_REPORT = 50;

const random = new Random(SEED);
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
          (await load<{ makeCalls: typeof makeCalls }>(url)).makeCalls(plan),
        moduleUrl('processes/contract-calls'),
        plan,
      );
  });
  assert.equal(findCallViolations((await Promise.all(histories)).flat()), []);
});

function startProcess(load: ProcessLoad, index: number): Promise<void> {
  const durability = random.chance(0.5) ? 'later' : 'commit';
  return load.startProcess(index, shared.options({ logBytes: LOG_BYTES, durability }));
}

/** Kills a process or terminates a thread, and replaces it. */
async function kill(load: ProcessLoad, isProcess: boolean, isInWrite: boolean): Promise<void> {
  const [index, seat] = [random.below(PROCESSES), random.below(THREADS)];
  await sleep(random.below(PAUSE_MS_MAX));
  // This also rejects if an error in a thread has ended the process.
  await load.peers[index].run(
    async ({ saved }, seat, share) => {
      if (share === undefined) return;
      const worker = saved[seat] as Worker;
      worker.postMessage(share);
      await new Promise((resolve) => worker.once('message', resolve));
    },
    seat,
    isInWrite ? random.below(11) / 10 : undefined,
  );
  await (isProcess ? startProcess(load, index) : load.startThread(index, seat));
}

/** Checks the map calls, followed by a read of every key. Returns their number. */
async function checkCalls(tango: Tango, notes: Notes<CallNote>): Promise<number> {
  const calls = new Map<string, Operation<MapInput>>();
  for (const note of notes.read())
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
    const notes = new Notes<CallNote>();
    const load = new ProcessLoad(shared.logs, SEED, notes.folder);
    await Promise.all(Array.from({ length: PROCESSES }, (_, index) => startProcess(load, index)));
    for (let kills = 1; kills <= KILLS; kills++) {
      await kill(load, kills % 2 === 0, kills % 4 < 2);
      if (kills % KILLS_PER_REPORT === 0) console.log(`  ${kills} kills`);
    }
    await Promise.all(load.peers.map((peer) => peer.run(() => {})));
    await Promise.all(load.peers.map((peer) => peer.kill()));
    await shared.verify();
    const tango = await shared.open();
    const [transactions, calls] = [await load.check(tango), await checkCalls(tango, notes)];
    console.log(`  ${transactions} transactions and ${calls} map calls`);
  },
);

test.run();
