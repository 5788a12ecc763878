/**
 * A thread that runs transactions and map calls until it is killed. It leaves notes before
 * each call can take effect and after the call has returned. Any error ends its process.
 */

import { parentPort, workerData } from 'node:worker_threads';
import { attach, type TangoHandle, type TangoMap } from 'tangolog';
import { Random } from '../../../actors/simulation/random.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { block } from '../../../shared-memory/testing/block.ts';
import { sleep } from '../../../shared-memory/testing/within.ts';
import type { MapInput } from '../checkers/models.ts';
import { ListTransactions } from '../cluster/list-transactions.ts';
import { noteWriter } from '../stress/notes.ts';
import { interruptNextWrite } from './interrupt-write.ts';

export interface LoadConfig {
  readonly handle: TangoHandle;
  /** A unique number for this thread. */
  readonly client: number;
  readonly seed: number;
  /** The folders for the notes. Without a folder for map calls, the thread runs only transactions. */
  readonly folders: { readonly lists: string; readonly calls?: string };
}

/** A note about a map call. The note after the call repeats the fields of the note before it. */
export interface CallNote {
  readonly client: number;
  readonly input: MapInput;
  readonly call: number;
  readonly return?: number;
  readonly output?: unknown;
}

/** The number of rounds after which the thread reports that it is at work. */
const FIRST_ROUNDS = 3;
/** All threads move to a new key at this interval, which keeps the history of each key short. */
const KEY_MS = 100;
const PAUSE_MS_MAX = 8;
/** Large values make the store write checkpoints, trim, and reuse segments. */
const FILLER_BYTES_MAX = 20_000;

const { handle, client, seed, folders } = workerData as LoadConfig;
const random = new Random(seed, `client ${client}`);

const note = folders.calls === undefined ? undefined : noteWriter<CallNote>(folders.calls);

async function callMap(map: TangoMap<number, string>, value: string): Promise<void> {
  const call = monotonicMs();
  const key = Math.floor(call / KEY_MS);
  const type = (['get', 'get', 'set', 'setIfAbsent', 'delete'] as const)[random.below(5)];
  const before: CallNote = { client, input: { type, key, value }, call };
  note?.(before);
  let output: unknown;
  if (type === 'set') map.setSync(key, value);
  else if (type === 'setIfAbsent') output = await map.setIfAbsent(key, value);
  else output = await map[type](key);
  note?.({ ...before, return: monotonicMs(), output });
}

async function run(): Promise<void> {
  const tango = await attach(handle, { link: random.chance(0.25) ? 'mailbox' : 'direct' });
  const lists = await ListTransactions.open(tango, random, client, noteWriter(folders.lists));
  for (let round = 0; ; round++) {
    await lists.run((done) => done > round);
    if (note !== undefined) {
      await callMap(await tango.map('map'), `${client}.${round}`);
      const filler = await tango.map('filler');
      await filler.set(random.below(8), new Uint8Array(random.below(FILLER_BYTES_MAX)));
    }
    if (round === FIRST_ROUNDS) parentPort?.postMessage('at work');
    await sleep(random.below(PAUSE_MS_MAX));
  }
}

// The message is the share of the next write that reaches the file before the thread stalls.
parentPort?.on('message', (share: number) => {
  interruptNextWrite(share, () => {
    parentPort?.postMessage('in a write');
    for (;;) block(1000);
  });
});
void run();
