/** Measures loading, start-up, memory, reads and overwrites of a large map with two indexes, on disk. */
import { execFile } from 'node:child_process';
import { mkdirSync, readdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Experiment } from '../../harness/experiment.ts';
import { isPeerInstalled } from '../../stores/peer-packages.ts';
import { TrialFolder } from '../../workloads/trial-log.ts';
import { findContenders, runnerOf, TANGOLOG } from './contenders.ts';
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
} as const;

type Sizes = Record<keyof typeof parameters, number>;
type Contender = Pick<PackageOptions, 'build' | 'peer' | 'isSorted' | 'isStored' | 'cacheBytes'>;

/** The results that are also reported for stored indexes: what the option gains, and what it costs. */
const WITH_STORED_INDEXES = ['first query, restart', 'load', 'file'];
/** The same for the option `cacheBytes`, together with stored indexes. */
const WITH_CACHE = [
  'first query, restart',
  'RSS',
  'get, hot keys',
  'get, random keys',
  'query',
  'iteration',
  'overwrites',
];
const CACHE_BYTES = 8 * 2 ** 20;

export const experiment: Experiment<typeof parameters> = {
  name: 'large-maps',
  title: 'Large maps in many threads',
  description: 'Loading, start-up, memory, reads and overwrites, compared with lmdb and SQLite.',
  parameters,
  async run(sizes, report) {
    const contenders = [];
    for (const contender of findContenders(report)) {
      if (await hasHistoryBytes(contender.build)) contenders.push(contender);
      else report.note(`${contender.name} was left out: it has no option historyBytes.`);
    }
    if (isPeerInstalled('better-sqlite3')) contenders.push({ name: 'sqlite' });
    // A peer has only one kind of map, so it is measured once.
    const ofPeers: Record<string, Results> = {};
    for (const object of ['map', 'sortedMap']) {
      const measured: Results[] = [];
      for (const { name, build } of contenders) {
        report.progress(`${object}: ${name}`);
        if (build === undefined) ofPeers[name] ??= await measure({ peer: name }, sizes);
        measured.push(
          build ? await measure({ build, isSorted: object !== 'map' }, sizes) : ofPeers[name],
        );
      }
      for (const [name, { unit, value, ...work }] of Object.entries(measured[0])) {
        const others = contenders.map((peer, i) => [peer.name, measured[i][name]?.value]).slice(1);
        const peers = Object.fromEntries(others.filter(([, other]) => other !== undefined));
        report.add({ name, unit, value, parameters: { object }, peers }, work);
      }
    }
  },
};

/** False for a build whose `open()` refuses the option with which the records are loaded. */
async function hasHistoryBytes(build: string | undefined): Promise<boolean> {
  if (build === undefined || build === TANGOLOG.build) return true;
  using folder = new TrialFolder(tmpdir());
  const { open } = (await import(build)) as typeof import('../../../index.ts');
  try {
    await (await open({ directory: folder.path, historyBytes: 0 })).close();
    return true;
  } catch (error) {
    if ((error as { code?: string }).code === 'ERR_INVALID_ARGUMENT') return false;
    throw error;
  }
}

async function measure(contender: Contender, sizes: Sizes): Promise<Results> {
  const results = await loadAndStart(contender, sizes, 'use');
  if (contender.isSorted) return results;
  Object.assign(results, await measureImport(contender, sizes));
  // A peer always stores its indexes, and an earlier build may lack the option.
  const isThisBuild = contender.build === TANGOLOG.build;
  const stored = isThisBuild
    ? await loadAndStart({ ...contender, isStored: true }, sizes)
    : results;
  for (const name of WITH_STORED_INDEXES) results[`${name}, stored indexes`] = stored[name];
  const cached = isThisBuild
    ? await loadAndStart({ ...contender, isStored: true, cacheBytes: CACHE_BYTES }, sizes, 'use')
    : results;
  for (const name of WITH_CACHE) results[`${name}, cache`] = cached[name];
  if (!isThisBuild) return results;
  const larger = await loadAndStart(contender, { ...sizes, records: sizes.largerRecords });
  for (const [name, result] of Object.entries(larger)) results[`${name}, larger map`] = result;
  return results;
}

async function loadAndStart(contender: Contender, sizes: Sizes, next?: 'use'): Promise<Results> {
  using folder = new TrialFolder(tmpdir());
  const store = { ...contender, directory: folder.path };
  const loaded = await run({ ...store, historyBytes: 0 }, { ...sizes, kind: 'load' });
  const names = readdirSync(folder.path);
  const value = names.reduce((sum, name) => sum + statSync(join(folder.path, name)).size, 0);
  return {
    ...loaded,
    file: { ...loaded.load, value, unit: 'bytes' },
    ...(await run(store, { ...sizes, kind: 'start' })),
    ...(next && (await run(store, { ...sizes, kind: next }))),
  };
}

/** Measures the CPU time of a whole process that imports the records from JSON lines. */
async function measureImport({ build, peer }: Contender, sizes: Sizes): Promise<Results> {
  using folder = new TrialFolder(tmpdir());
  const [directory, lines] = ['store', 'lines.json'].map((name) => join(folder.path, name));
  mkdirSync(directory);
  await run({ directory }, { ...sizes, kind: 'write lines', lines });
  if (build === undefined)
    return await run({ directory, peer }, { ...sizes, kind: 'import', lines });
  const command = fileURLToPath(new URL('bench/tangolog.js', build));
  const printsCpu = `data:text/javascript,
    import { isMainThread } from 'node:worker_threads';
    if (isMainThread) process.on('exit', () => console.log(JSON.stringify(process.cpuUsage())));`;
  const args = ['--import', printsCpu, command, 'import', directory, lines];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  const { user, system } = JSON.parse(stdout.trimEnd().split('\n').at(-1)!);
  return {
    import: { value: 1000 * (user + system), unit: 'ns', succeeded: sizes.records, threads: 1 },
  };
}
