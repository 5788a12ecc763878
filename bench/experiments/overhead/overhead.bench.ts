/**
 * Measures the costs that a warm loop hides: starting, idling, a low rate of requests, and threads that
 * compete for few cores. Each measurement runs in a new process, and the stores alternate.
 */
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { isWanted, type ParameterValues, type Report } from '../../harness/experiment.ts';
import { spreadOf } from '../../harness/measure.ts';
import { memoryFolder } from '../../stores/memory-folder.ts';
import { isPeerInstalled, peersFolder } from '../../stores/peer-packages.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import {
  findContenders,
  type Metrics,
  runnerOf,
  type Stoppable,
  type StoreOptions,
} from '../objects/contenders.ts';
import type { SizeTask } from '../objects/size-process.ts';
import { pointsExperiment, type Row } from '../points-experiment.ts';
import type { ContentionTask } from './contention-process.ts';
import type { Beside, Subject, Task } from './overhead-process.ts';

const run = runnerOf<Task, Metrics, Subject>(new URL('./overhead-process.js', import.meta.url));
const runLoop = runnerOf<SizeTask>(new URL('../objects/size-process.js', import.meta.url));
const runThreads = runnerOf<ContentionTask>(new URL('./contention-process.js', import.meta.url));

const SQLITE = 'better-sqlite3';
const BOTH_PEERS = [SQLITE, 'lmdb'];
const PLACES = ['disk', 'memory', 'shared'];
const REQUESTS_PER_SECOND = 200;
/** After the warm-up of the requests, this pause lets V8 and the store finish their background work. */
const REQUESTS_SETTLE_MS = 300;
const THREADS = 2;
const TRANSACTIONS_IN_FLIGHT = 64;

const parameters = {
  /** The number of processes per store for the cost of starting. */
  starts: { quick: 1, default: 3, full: 5 },
  /** The number of times that a running process opens, changes and closes a store. */
  cycles: { quick: 1, full: 10 },
  /** An idle process is measured once, for `idleMs`, beginning `settleMs` after its last call. */
  settleMs: { quick: 1, default: 500, full: 2000 },
  idleMs: { quick: 30, default: 1000, full: 3000 },
  waitingCalls: { quick: 10, full: 5000 },
  warmUpRequests: { quick: 10, default: 5000, full: 20_000 },
  /** The duration of the paced requests, of the new threads' transactions, and of a loop with its warm-up. */
  loadMs: { quick: 20, default: 1000, full: 2000 },
  /** The duration of a trial on the mailbox link. */
  seconds: { quick: 0.03, full: 1 },
  /** The number of processes per store for all other results. */
  repeats: { quick: 1, default: 1, full: 3 },
} as const;

type Sizes = ParameterValues<typeof parameters>;

/** Takes one measurement in a new process. `directory` is empty. */
type Measure = (directory: string, signal?: AbortSignal) => Promise<Metrics>;

/** Measurements of tangolog in one or more places, and of the peers that all of them are compared with. */
interface Comparison {
  readonly results: readonly { name: string; unit: string; metric: string }[];
  readonly parameters?: Row['parameters'];
  readonly places: Readonly<Record<string, Measure>>;
  readonly peers: Readonly<Record<string, Measure>>;
  readonly repeats: number;
  /** The folder for the stores' files. Defaults to the temporary folder. */
  readonly parent?: string;
  readonly threads?: number;
}

export const experiment = pointsExperiment({
  name: 'overhead',
  title: 'Starting, idling and low rates',
  description: 'CPU time to start, to idle and per request, compared with SQLite.',
  parameters,
  async rows(sizes, report) {
    report.note('Times are CPU times of all threads, and percentages are of one core.');
    const all = [...starting(sizes), ...idling(sizes), ...serving(sizes), ...loops(sizes, report)];
    for (const comparison of all) await compare(comparison, sizes, report);
    return mailboxRows();
  },
});

function starting({ starts, cycles, repeats }: Sizes): Comparison[] {
  const createAndStart = async (subject: Subject): Promise<Metrics> => {
    await run(subject, { kind: 'create' });
    return run(subject, { kind: 'start' });
  };
  const start: Comparison = {
    results: [
      { name: 'start', unit: 'ns', metric: 'ns' },
      { name: 'RSS after start', unit: 'MiB', metric: 'rssMiB' },
    ],
    repeats: starts,
    ...besidePeers(PLACES, createAndStart, BOTH_PEERS),
  };
  const further = (['new', 'existing'] as const).map((store) => ({
    results: [{ name: 'open, change, close', unit: 'ns', metric: 'ns' }],
    parameters: { store },
    repeats,
    ...besidePeers(
      ['disk'],
      (subject) => run(subject, { kind: 'cycle', cycles, store }),
      BOTH_PEERS,
    ),
  }));
  return [start, ...further];
}

function idling({ settleMs, idleMs: ms, waitingCalls: calls }: Sizes): Comparison[] {
  const idle = (beside: Beside, places: readonly string[]): Comparison => ({
    results: [{ name: 'idle', unit: '%', metric: 'percent' }],
    parameters: { beside },
    repeats: 1,
    ...besidePeers(places, (subject) =>
      run(subject, { kind: 'idle', beside, calls, settleMs, ms }),
    ),
  });
  // SQLite has no calls that wait for a change.
  const waiting = (beside: Beside) => ({ ...idle(beside, ['disk']), peers: {} });
  return [idle('nothing', PLACES), idle('thread', PLACES), waiting('until'), waiting('feeds')];
}

function serving({ warmUpRequests: warmUp, loadMs: ms, repeats }: Sizes): Comparison[] {
  const load = { perSecond: REQUESTS_PER_SECOND, settleMs: REQUESTS_SETTLE_MS, warmUp, ms };
  return Object.entries({ disk: tmpdir(), memory: memoryFolder() }).map(([files, parent]) => ({
    results: [{ name: 'request', unit: 'ns', metric: 'ns' }],
    parameters: { files },
    parent,
    // On a disk, the syncs of one warm-up can take ten seconds.
    repeats: files === 'disk' ? 1 : repeats,
    ...besidePeers(['disk'], (subject) => run(subject, { kind: 'requests', ...load })),
  }));
}

/** Returns the functions that measure tangolog in each place, and each installed peer on disk. */
function besidePeers(
  places: readonly string[],
  measure: (subject: Stoppable<Subject>) => Promise<Metrics>,
  peers: readonly string[] = [SQLITE],
) {
  const inPlace = (place: string) => (directory: string) =>
    measure(place === 'memory' ? {} : { directory, processes: place === 'shared' });
  const inPeer =
    (peer: string): Measure =>
    (directory, signal) =>
      measure({ directory, peer, signal, peersFolder: peersFolder() });
  return {
    places: Object.fromEntries(places.map((place) => [place, inPlace(place)])),
    peers: Object.fromEntries(peers.filter(isPeerInstalled).map((peer) => [peer, inPeer(peer)])),
  };
}

/** The rates that are also compared with an earlier build. No store syncs. */
function loops({ loadMs: ms, repeats }: Sizes, report: Report): Comparison[] {
  const [own, ...earlier] = findContenders(report).filter(({ build }) => build !== undefined);
  const rate = (
    name: string,
    measure: (store: Stoppable<StoreOptions>) => Promise<Metrics>,
  ): Comparison => {
    const peers: Record<string, Measure> = {};
    if (isPeerInstalled(SQLITE))
      peers[SQLITE] = (directory, signal) =>
        measure({ sqliteFile: join(directory, 'database'), signal });
    for (const { name, build } of earlier) peers[name] = (_, signal) => measure({ build, signal });
    const places = { memory: () => measure({ build: own.build }) };
    const results = [{ name, unit: 'ops/s', metric: 'rate' }];
    return { results, places, peers, repeats, parent: memoryFolder() };
  };
  const warm = (['setSync', 'transaction'] as const).map((loop) =>
    rate(`${loop}, warm`, (store) => runLoop(store, { kind: 'loop', loop, ms: ms / 2 })),
  );
  const cold = rate('one key, new threads', (store) => runThreads(store, { threads: THREADS, ms }));
  return [...warm, { ...cold, threads: THREADS }];
}

function mailboxRows(): Row[] {
  const workload = 'transactions';
  const pointOn = (knobs: Row['knobs']) => ({ workload, knobs: { clients: THREADS, ...knobs } });
  const blocking: Row = {
    name: 'transactions',
    unit: 'transactions/s',
    parameters: { threads: THREADS, link: 'mailbox' },
    ...pointOn({ link: 'mailbox' }),
    peers: { [SQLITE]: pointOn({ store: 'sqlite' }), 'direct link': pointOn({ link: 'direct' }) },
  };
  const window = TRANSACTIONS_IN_FLIGHT;
  const inFlight: Row = {
    name: 'transactions in flight',
    unit: 'transactions/s',
    parameters: { threads: THREADS, link: 'mailbox', window },
    ...pointOn({ link: 'mailbox', window }),
  };
  return [blocking, inFlight];
}

/** Reports the medians of a comparison. Skips the places of which `only` selects no result. */
async function compare(comparison: Comparison, sizes: Sizes, report: Report): Promise<void> {
  const { results, places, peers, repeats, parent = tmpdir(), threads = 1 } = comparison;
  const wanted = results
    .flatMap((result) => Object.keys(places).map((place) => ({ ...result, place })))
    .map((row) => ({ ...row, parameters: { place: row.place, ...comparison.parameters } }))
    .filter((row) => isWanted(row, sizes));
  if (wanted.length === 0) return;
  const stores = new Set([...wanted.map(({ place }) => place), ...Object.keys(peers)]);
  const samples = Object.fromEntries([...stores].map((store) => [store, [] as Metrics[]]));
  for (let repeat = 1; repeat <= repeats; repeat++) {
    for (const store of stores) {
      report.progress(`${results[0].name}: ${store}, repeat ${repeat}`);
      const trial = async (signal?: AbortSignal): Promise<Metrics> => {
        using folder = new TrialFolder(parent);
        return await (places[store] ?? peers[store])(folder.path, signal);
      };
      const metrics = await (store in places ? trial() : report.tryPeer(store, trial));
      if (metrics) samples[store].push(metrics);
    }
  }
  for (const { place, metric, ...row } of wanted) {
    const spreadIn = (store: string) => spreadOf(samples[store].map((sample) => sample[metric]));
    const { median: value, ...details } = spreadIn(place);
    const measured = Object.keys(peers).filter((peer) => samples[peer].length > 0);
    const medians = measured.map((peer) => [peer, spreadIn(peer).median]);
    const succeeded = samples[place].reduce((sum, sample) => sum + sample.succeeded, 0);
    const result = { ...row, value, peers: Object.fromEntries(medians) };
    report.add(repeats > 1 ? { ...result, details } : result, { succeeded, threads });
  }
}
