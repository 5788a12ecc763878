/** What a pool is made with, and what a task can be run with: defaults, ranges, checks. */
import { availableParallelism } from 'node:os';
import { isAbsolute } from 'node:path';
import { pathToFileURL } from 'node:url';
import {
  type ResourceLimits,
  SHARE_ENV,
  type TransferListItem,
  Worker,
  type WorkerOptions,
} from 'node:worker_threads';
import { checkInteger, checkKeys, invalid } from '../../common/arguments.ts';

export const POOL_THREADS_MAX = 1024;
const IDLE_MS_DEFAULT = 10_000;
const IDLE_MS_MAX = 3_600_000;
const WAITING_DEFAULT = 65_536;
const WAITING_MAX = 1_048_576;
export const CLOSE_MS_MAX = 3_600_000;

export interface PoolOptions {
  /**
   * The module of tasks: `new URL('./tasks.js', import.meta.url)`, or an absolute path. It exports
   * functions of `(tango, input)`. It should have no top-level await: if a thread is ended while such a
   * module is loading, Node 20 crashes the process.
   */
  readonly module: URL | string;
  /** How many threads are always kept, 0 … maxThreads; default 1. */
  readonly minThreads?: number | undefined;
  /**
   * 1 … 1024 threads, each of which takes up a place of `attachMax`; default: one per core, if there is room.
   */
  readonly maxThreads?: number | undefined;
  /** How many tasks may wait for a thread, 0 … 1,048,576; default 65,536. */
  readonly maxQueue?: number | undefined;
  /** Threads beyond minThreads end after this long without a task, 0 … 3,600,000 ms; default 10,000. */
  readonly idleTimeoutMs?: number | undefined;
  /** The limits of each thread, as in Node's Worker: `{ maxOldGenerationSizeMb }`. */
  readonly resourceLimits?: ResourceLimits | undefined;
  /** Options of Node for each thread, as in Node's Worker; default: those of the process. */
  readonly execArgv?: readonly string[] | undefined;
  /** What `process.env` is in each thread, or SHARE_ENV; default: a copy of this thread's. */
  readonly env?: NodeJS.Dict<string> | typeof SHARE_ENV | undefined;
}

export interface TaskOptions {
  /**
   * If it is aborted while the task waits, the task is not run. While the task runs, its thread is ended,
   * whatever it is doing; a thread that is just starting is ended once it has loaded.
   */
  readonly signal?: AbortSignal | undefined;
  /** The parts of the input that are moved instead of copied, as in postMessage. */
  readonly transferList?: readonly TransferListItem[] | undefined;
}

export interface PoolCloseOptions {
  /** False: waiting tasks are not run, and running ones are ended. Default true: the pool waits for them. */
  readonly drain?: boolean | undefined;
  /** How long the pool waits, 0 … 3,600,000 ms; then it ends the remaining tasks. Default: for ever. */
  readonly timeoutMs?: number | undefined;
}

type Env = NonNullable<PoolOptions['env']>;
export type CheckedPool = Readonly<ReturnType<typeof checkPoolOptions>>;

const KEYS = [
  'module',
  'minThreads',
  'maxThreads',
  'maxQueue',
  'idleTimeoutMs',
  'resourceLimits',
  'execArgv',
  'env',
];

/** `room`: how many threads may still attach, for the default of maxThreads. */
export function checkPoolOptions(options: PoolOptions, room: number) {
  checkKeys('pool', options, KEYS);
  const cores = Math.max(1, Math.min(availableParallelism(), room));
  const {
    maxThreads = Math.max(cores, options.minThreads ?? 0),
    minThreads = 1,
    maxQueue = WAITING_DEFAULT,
    idleTimeoutMs = IDLE_MS_DEFAULT,
    resourceLimits = {},
    execArgv,
    env,
  } = options;
  checkInteger('minThreads', minThreads, 0, POOL_THREADS_MAX);
  checkInteger('maxThreads', maxThreads, 1, POOL_THREADS_MAX);
  if (minThreads > maxThreads) {
    throw invalid('minThreads', minThreads, `at most maxThreads (${maxThreads})`);
  }
  checkInteger('maxQueue', maxQueue, 0, WAITING_MAX);
  checkInteger('idleTimeoutMs', idleTimeoutMs, 0, IDLE_MS_MAX);
  checkLimits(resourceLimits);
  const worker: { resourceLimits: ResourceLimits; execArgv?: string[]; env?: Env } = {
    resourceLimits,
  };
  if (execArgv !== undefined) worker.execArgv = checkExecArgv(execArgv);
  if (env !== undefined) worker.env = checkEnv(env);
  const module = checkModule(options.module);
  return { module, minThreads, maxThreads, maxQueue, idleTimeoutMs, worker };
}

function checkExecArgv(execArgv: readonly string[]): string[] {
  if (!Array.isArray(execArgv)) throw invalid('execArgv', execArgv, 'an array');
  const why = whyRefused({ execArgv });
  if (why !== undefined) throw invalid('execArgv', execArgv, `options for a thread (${why})`);
  return [...execArgv];
}

/** The message leaves out the values, which may be secrets. */
function checkEnv(env: Env): Env {
  const why = env === null ? 'it is null' : whyRefused({ env });
  if (why !== undefined) throw invalid('env', typeof env, `an object of strings (${why})`);
  return env === SHARE_ENV ? env : { ...env };
}

/**
 * Why Node refuses such threads; undefined: it does not. No thread is started: data that cannot be cloned
 * fails BEFORE that, but after the options were checked.
 */
function whyRefused(options: WorkerOptions): string | undefined {
  try {
    void new Worker('', { ...options, eval: true, workerData: () => {} });
  } catch (error) {
    const { name, message } = Object(error) as Error;
    if (name !== 'DataCloneError') return message ?? String(error);
  }
  return undefined;
}

const LIMITS = [
  'maxYoungGenerationSizeMb',
  'maxOldGenerationSizeMb',
  'codeRangeSizeMb',
  'stackSizeMb',
];

function checkLimits(limits: ResourceLimits): void {
  checkKeys('resourceLimits', limits, LIMITS);
  for (const [name, value] of Object.entries(limits)) {
    if (value === undefined) continue;
    if (typeof value !== 'number' || !(value > 0)) throw invalid(name, value, 'above 0');
  }
}

/** Relative paths are refused: it is not clear what they would be relative to. */
function checkModule(module: unknown): string {
  if (module instanceof URL) return module.href;
  if (typeof module === 'string') {
    if (isAbsolute(module)) return pathToFileURL(module).href;
    if (URL.canParse(module)) return module;
  }
  throw invalid('module', module, 'a URL or an absolute path');
}
