/** Measures loading, restarts, memory, reads and overwrites of a large map with two indexes, on disk. */
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Experiment, isWanted } from '../../harness/experiment.ts';
import { isPeerInstalled } from '../../stores/peer-packages.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import { findContenders, runnerOf, type Stoppable, TANGOLOG, tryContender } from './contenders.ts';
import type { Results, Task } from './large-maps-process.ts';
import type { PackageOptions } from './package-stores.ts';

const run = runnerOf<Task, Results, PackageOptions>(
  new URL('./large-maps-process.js', import.meta.url),
);

const parameters = {
  records: { quick: 1000, default: 50_000, full: 200_000 },
  /** Only this build's unsorted map is measured at this size, and only its loading and start-up. */
  largerRecords: { quick: 2000, default: 100_000, full: 2_000_000 },
  threadCount: { quick: 2, full: 8 },
  /** The duration of a loop of reads. An equally long warm-up precedes it. */
  loopMs: { quick: 5, default: 150, full: 1000 },
  overwriteMs: { quick: 20, default: 1000, full: 20_000 },
  /** The rate and the duration of the overwrites that end with `kill -9`. */
  steadyRate: { quick: 4000, full: 4000 },
  steadyMs: { quick: 100, default: 500, full: 20_000 },
} as const;

type Sizes = Record<keyof typeof parameters, number>;
type Contender = Stoppable<Omit<PackageOptions, 'directory'>>;
/** Returns false if the result with this name may be skipped. */
type Wants = (name: string) => boolean;

/** The names of the results, by the step that yields them. */
const OF_LOAD = ['load', 'load, peak RSS', 'file'];
const OF_RESTART = ['first get, restart', 'first query, restart'];
const OF_THREADS = ['RSS', 'first get, new thread', 'first query, new thread'];
const OF_START = [...OF_THREADS, ...OF_RESTART];
/** "query" returns records, and "query, keys" only their keys. */
const OF_READS = ['get, hot keys', 'get, random keys', 'query', 'query, keys', 'iteration'];
const OF_OVERWRITES = ['', ', writer pause', ', reader pause', ', peak RSS'].map(
  (part) => `overwrites${part}`,
);
const OF_KILL = 'first query, kill';

const UNSTORED = ', unstored indexes';
const CACHED = ', cache';
const LARGER = ', larger map';
/** The results that are also reported for a variant of the unsorted map, by the suffix of their names. */
const VARIANTS = {
  [UNSTORED]: ['first query, restart', 'load', 'file'],
  [CACHED]: ['first query, restart', 'RSS', ...OF_READS, ...OF_OVERWRITES, OF_KILL],
  [LARGER]: [...OF_LOAD, ...OF_START],
};
type Variant = keyof typeof VARIANTS;
const CACHE_BYTES = 8 * 2 ** 20;

export const experiment: Experiment<typeof parameters> = {
  name: 'large-maps',
  title: 'Large maps in many threads',
  description: 'Loading, restarts, memory, reads and overwrites, compared with lmdb and SQLite.',
  parameters,
  async run(sizes, report) {
    const contenders = findContenders(report);
    if (isPeerInstalled('better-sqlite3')) contenders.push({ name: 'sqlite' });
    // A peer has only one kind of map, so it is measured once.
    const ofPeers: Record<string, Results> = {};
    const wantsOf = (object: string) => (name: string) =>
      isWanted({ name, parameters: { object } }, sizes);
    const wantsOfPeer = (name: string) => wantsOf('map')(name) || wantsOf('sortedMap')(name);
    const hasSorted = [...OF_LOAD, ...OF_START, ...OF_READS, ...OF_OVERWRITES, OF_KILL].some(
      wantsOf('sortedMap'),
    );
    for (const object of hasSorted ? ['map', 'sortedMap'] : ['map']) {
      const measured: Results[] = [];
      for (const contender of contenders) {
        const { name, build } = contender;
        report.progress(`${object}: ${name}`);
        const trial = (signal?: AbortSignal) =>
          build
            ? measure({ build, isSorted: object !== 'map', signal }, sizes, wantsOf(object))
            : measure({ peer: name, signal }, sizes, wantsOfPeer);
        const results = ofPeers[name] ?? (await tryContender(contender, report, trial)) ?? {};
        if (build === undefined) ofPeers[name] = results;
        measured.push(results);
      }
      for (const [name, { unit, value, ...work }] of Object.entries(measured[0])) {
        const others = contenders.map((peer, i) => [peer.name, measured[i][name]?.value]).slice(1);
        const peers = Object.fromEntries(others.filter(([, other]) => other !== undefined));
        report.add({ name, unit, value, parameters: { object }, peers }, work);
      }
    }
  },
};

async function measure(contender: Contender, sizes: Sizes, wants: Wants): Promise<Results> {
  // A peer always stores its indexes. Peers and the baseline run once for all variants.
  const isThisBuild = contender.build === TANGOLOG.build;
  const suffixes = isThisBuild ? [''] : ['', UNSTORED, CACHED];
  const results = await withLoaded(contender, sizes, (store) =>
    reopen(store, sizes, (name) => suffixes.some((suffix) => wants(name + suffix))),
  );
  if (contender.isSorted) return results;
  if (wants('import')) Object.assign(results, await measureImport(contender, sizes));
  if (!isThisBuild)
    return { ...results, ...variantOf(results, UNSTORED), ...variantOf(results, CACHED) };
  return {
    ...results,
    ...(await measureVariant(UNSTORED, { ...contender, isUnstored: true }, sizes, wants)),
    ...(await measureVariant(CACHED, { ...contender, cacheBytes: CACHE_BYTES }, sizes, wants)),
    ...(await measureLarger(sizes, wants)),
  };
}

/** Measures a store that has the options of a variant from its creation on, as an application's would. */
async function measureVariant(
  suffix: Variant,
  contender: Contender,
  sizes: Sizes,
  wants: Wants,
): Promise<Results> {
  const wanted = VARIANTS[suffix].filter((name) => wants(name + suffix));
  if (wanted.length === 0) return {};
  const use = (store: PackageOptions) => reopen(store, sizes, (name) => wanted.includes(name));
  return variantOf(await withLoaded(contender, sizes, use), suffix);
}

async function measureLarger(sizes: Sizes, wants: Wants): Promise<Results> {
  if (!VARIANTS[LARGER].some((name) => wants(name + LARGER))) return {};
  const larger = { ...sizes, records: sizes.largerRecords };
  const start = (store: PackageOptions) => run(store, { ...larger, kind: 'start' });
  return variantOf(await withLoaded({ build: TANGOLOG.build }, larger, start), LARGER);
}

function variantOf(results: Results, suffix: Variant): Results {
  const names = VARIANTS[suffix].filter((name) => name in results);
  return Object.fromEntries(names.map((name) => [name + suffix, results[name]]));
}

/** Loads a temporary store. Resolves to the results of loading it, and to the results of `next`. */
async function withLoaded(
  contender: Contender,
  sizes: Sizes,
  next: (store: PackageOptions) => Promise<Results>,
): Promise<Results> {
  using folder = new TrialFolder(tmpdir());
  const store = { ...contender, directory: folder.path };
  const loaded = await run({ ...store, historyBytes: 0 }, { ...sizes, kind: 'load' });
  const names = readdirSync(folder.path);
  const value = names.reduce((sum, name) => sum + statSync(join(folder.path, name)).size, 0);
  // The store has recorded the history of the load, so the other tasks ask for the default.
  const others = await next({ ...store, historyBytes: 112 * 2 ** 20 });
  return { ...loaded, file: { ...loaded.load, value, unit: 'bytes' }, ...others };
}

/** Runs the tasks that yield a wanted result, each in a new process. */
async function reopen(store: PackageOptions, sizes: Sizes, wants: Wants): Promise<Results> {
  const kinds: ('start' | 'restart' | 'use' | 'read')[] = [];
  if (OF_THREADS.some(wants)) kinds.push('start');
  else if (OF_RESTART.some(wants)) kinds.push('restart');
  if (OF_OVERWRITES.some(wants)) kinds.push('use');
  else if (OF_READS.some(wants)) kinds.push('read');
  const results = wants(OF_KILL) ? await killAndRestart(store, sizes) : {};
  for (const kind of kinds) Object.assign(results, await run(store, { ...sizes, kind }));
  return results;
}

/** Uses a copy of the loaded store, so that the other tasks neither affect this one nor are affected. */
async function killAndRestart(store: PackageOptions, sizes: Sizes): Promise<Results> {
  using folder = new TrialFolder(tmpdir());
  cpSync(store.directory, folder.path, { recursive: true });
  const copy = { ...store, directory: folder.path };
  await run(copy, { ...sizes, kind: 'kill' });
  return await run(copy, { ...sizes, kind: 'recover' });
}

/** Measures the CPU time of a whole process that imports the records from JSON lines. */
async function measureImport({ build, peer, signal }: Contender, sizes: Sizes): Promise<Results> {
  using folder = new TrialFolder(tmpdir());
  const [directory, lines] = ['store', 'lines.json'].map((name) => join(folder.path, name));
  mkdirSync(directory);
  await run({ directory }, { ...sizes, kind: 'write lines', lines });
  if (build === undefined)
    return await run({ directory, peer, signal }, { ...sizes, kind: 'import', lines });
  const command = fileURLToPath(new URL('bench/tangolog.js', build));
  const printsCpu = `data:text/javascript,
    import { isMainThread } from 'node:worker_threads';
    if (isMainThread) process.on('exit', () => console.log(JSON.stringify(process.cpuUsage())));`;
  const args = ['--import', printsCpu, command, 'import', directory, lines];
  const { stdout } = await promisify(execFile)(process.execPath, args, { signal });
  const { user, system } = JSON.parse(stdout.trimEnd().split('\n').at(-1)!);
  return {
    import: { value: 1000 * (user + system), unit: 'ns', succeeded: sizes.records, threads: 1 },
  };
}
