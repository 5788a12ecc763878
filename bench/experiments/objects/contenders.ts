/**
 * The stores that experiments such as `size` and `large-maps` compare, each in a new process: this
 * build, a peer if it is installed, and the built checkout at the path TANGOLOG_BASELINE, named after its
 * folder. The measuring processes import this file too, so it loads no store until it is asked to.
 */
import { type ExecFileException, execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type { Tango, TangoHandle } from '../../../index.ts';
import type { Report } from '../../harness/experiment.ts';
import { lmdbStore } from '../../stores/lmdb.ts';
import { isPeerInstalled, loadPeer } from '../../stores/peer-packages.ts';
import { openSqlite } from '../../stores/sqlite.ts';
import type { BlockingStore, Calls } from '../../stores/store.ts';
import { openTangolog } from '../../stores/tangolog.ts';

export interface StoreOptions {
  /** The URL of a tangolog build's index.js. If undefined, the store is a peer. */
  readonly build?: string | undefined;
  /** The path of a database that SQLite opens. If undefined, the peer is lmdb. */
  readonly sqliteFile?: string;
  /** If undefined, the store is in memory. */
  readonly directory?: string | undefined;
  readonly historyBytes?: number | undefined;
  readonly isSorted?: boolean;
  /** The log to attach to, in a worker thread. */
  readonly handle?: TangoHandle | undefined;
}

export type Metrics = Readonly<Record<string, number>>;

/** A contender's map. `tango` is the log, unless the contender is a peer. */
export type OpenMap = BlockingStore & { readonly awaited: Calls; readonly tango?: Tango };

export const TANGOLOG = {
  name: 'tangolog',
  build: new URL('../../../index.js', import.meta.url).href,
};

/** A store to measure: a tangolog build, or lmdb if `build` is undefined. */
export interface Contender {
  readonly name: string;
  readonly build?: string;
}

export function findContenders(report: Report): Contender[] {
  const contenders: Contender[] = [TANGOLOG];
  const baseline = process.env.TANGOLOG_BASELINE;
  if (baseline) {
    const index = resolve(baseline, 'dist', 'index.js');
    if (existsSync(index))
      contenders.push({ name: basename(resolve(baseline)), build: pathToFileURL(index).href });
    else report.note(`TANGOLOG_BASELINE was ignored: ${index} does not exist.`);
  }
  if (isPeerInstalled('lmdb')) contenders.push({ name: 'lmdb' });
  return contenders;
}

/** Runs a contender's trial. Only a failure of this build rejects: see `Report.tryPeer`. */
export function tryContender<T>(
  { name, build }: Contender,
  report: Report,
  trial: (signal?: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  return build === TANGOLOG.build ? trial() : report.tryPeer(name, trial);
}

/** The options of a store, and a signal that kills its process. */
export type Stoppable<Store> = Store & { readonly signal?: AbortSignal | undefined };

/**
 * Returns a function that runs a task of `program` in a new process, and resolves to the last line of JSON
 * that the process printed. It kills the process after `timeoutMs` ms, unless `timeoutMs` is 0. A process
 * that is about to kill itself prints only `{}`.
 */
export function runnerOf<Task, Output = Metrics, Store = StoreOptions>(program: URL) {
  return async (stoppable: Stoppable<Store>, task: Task, timeoutMs = 0): Promise<Output> => {
    const { signal, ...store } = stoppable;
    signal?.throwIfAborted();
    const args = [fileURLToPath(program), JSON.stringify([store, task])];
    const options = { timeout: timeoutMs, killSignal: 'SIGKILL' } as const;
    const exited = promisify(execFile)(process.execPath, args, options);
    // The option `signal` of execFile() would send SIGTERM, which does not end a stopped process.
    const kill = (): unknown => exited.child.kill('SIGKILL');
    signal?.addEventListener('abort', kill);
    const { stdout } = await exited
      .catch((error: ExecFileException & { stdout: string }) => {
        const hasTimedOut = error.killed && !signal?.aborted && error.stdout !== '';
        if (hasTimedOut || (error.signal === 'SIGKILL' && error.stdout === '{}\n')) return error;
        if (error.signal) error.message = `killed by ${error.signal}. ${error.message}`;
        throw error;
      })
      .finally(() => signal?.removeEventListener('abort', kill));
    return JSON.parse(stdout.trimEnd().split('\n').at(-1)!);
  };
}

/**
 * Loads the package and returns a function that opens the store, so that loading the package is not
 * measured. `flushes` selects whether a peer flushes its writes to disk, and is ignored for tangolog.
 */
export async function openerOf(
  store: StoreOptions,
  flushes: boolean,
): Promise<() => Promise<OpenMap>> {
  const { build, isSorted, handle, sqliteFile: path, ...options } = store;
  if (path !== undefined) {
    loadPeer('better-sqlite3');
    const at = { store: 'sqlite', path, isSynced: flushes, distribution: 'strings' } as const;
    return async () => openSqlite(at, 'map') as OpenMap;
  }
  if (build === undefined) {
    loadPeer('lmdb');
    return async () => lmdbStore({ path: options.directory }, flushes) as OpenMap;
  }
  const { attach, open } = (await import(build)) as typeof import('../../../index.ts');
  return async () => {
    const { directory, ...others } = options;
    const tango = await (handle
      ? attach(handle)
      : open(directory ? { ...others, directory } : others));
    const map = await openTangolog(tango, isSorted ? 'sorted-map' : 'map');
    return { ...map, tango, [Symbol.asyncDispose]: () => tango.close() } as OpenMap;
  };
}
