/**
 * The entry point of a client thread in the kill stress. It attaches and works until it is killed or
 * stopped.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { Random } from '../../../actors/simulation/random.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { JournalWriter } from './journal.ts';
import { CLIENTS, type ClientKind } from './object-clients.ts';

export interface StressWorkerData {
  readonly handle: TangoHandle;
  readonly link: LinkKind;
  readonly journal: SharedArrayBuffer;
  readonly kind: ClientKind;
  readonly seed: number;
  readonly client: number;
  readonly round: number;
  readonly lanes: number;
}

export type StressCommand = 'stop' | 'start' | 'digest';
export type StressReport = 'working' | 'stopped' | { readonly digest: string };

const { handle, link, journal, kind, seed, ...work } = workerData as StressWorkerData;
const report = (what: StressReport): void => parentPort?.postMessage(what);

void start();

async function start(): Promise<void> {
  // The bundled package loads three times faster, but the other client kinds use classes from the sources.
  const isPlain = kind === 'log' || kind === 'operations';
  const { attach } = await (isPlain ? import('tangolog') : import('../../tango.ts'));
  const tango = await attach(handle, { link });
  const parts = {
    tango,
    journal: new JournalWriter(journal, monotonicMs),
    random: new Random(seed),
  };
  const client = await (await CLIENTS[kind]()).open({ ...parts, ...work });
  parentPort?.on('message', async (command: StressCommand) => {
    if (command === 'digest') return report({ digest: await client.digest() });
    if (command === 'start') return client.start();
    await client.stop();
    report('stopped');
  });
  client.start();
  report('working');
}
