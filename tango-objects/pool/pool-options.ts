/** The options of pools and tasks, with their defaults and validation. */
import { availableParallelism } from 'node:os';
import { isAbsolute } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type ResourceLimits, SHARE_ENV, Worker, type WorkerOptions } from 'node:worker_threads';
import { checkInteger, checkKeys, invalid } from '../../common/arguments.ts';
import { throwIfBun } from '../../common/other-runtimes.ts';
import { TangoError } from '../../common/tango-error.ts';
import type { TransferListItem } from './moved-values.ts';

/** docs/reference/api/pools.md states these limits and defaults. */
export const POOL_THREADS_MAX = 1024;
const IDLE_MS_DEFAULT = 10_000;
const IDLE_MS_MAX = 3_600_000;
const QUEUE_DEFAULT = 65_536;
const QUEUE_MAX = 1_048_576;
export const CLOSE_MS_MAX = 3_600_000;

/** The options of `tango.pool()`. */
export interface PoolOptions {
  /**
   * The module that exports the tasks, as a URL such as `new URL('./tasks.js', import.meta.url)` or an
   * absolute path. A task is a function of `(tango, input)`.
   */
  readonly module: URL | string;
  /**
   * The number of threads that stay alive even when idle, from 0 to `maxThreads`.
   * @default `1`
   */
  readonly minThreads?: number | undefined;
  /**
   * The maximum number of threads, from 1 to 1,024. Each thread counts toward the log's `attachMax`, and
   * `tango.pool()` throws `ERR_TOO_MANY_THREADS` if `maxThreads` more threads would exceed that limit.
   * @default One per core, as far as `attachMax` allows, and at least `minThreads`.
   */
  readonly maxThreads?: number | undefined;
  /**
   * The maximum number of tasks that wait for a thread, from 0 to 1,048,576. When the queue is full, `run`
   * rejects with `ERR_QUEUE_FULL`.
   * @default `65_536`
   */
  readonly maxQueue?: number | undefined;
  /**
   * How long a thread beyond `minThreads` may be idle before it exits, from 0 to 3,600,000 milliseconds.
   * @default `10_000`
   */
  readonly idleTimeoutMs?: number | undefined;
  /**
   * The resource limits of each thread, as for Node's `Worker`, such as `{ maxOldGenerationSizeMb: 256 }`.
   * @default Node's limits.
   */
  readonly resourceLimits?: ResourceLimits | undefined;
  /**
   * The Node command-line options of each thread, as for Node's `Worker`.
   * @default The options of the process.
   */
  readonly execArgv?: readonly string[] | undefined;
  /**
   * The `process.env` of each thread, as for Node's `Worker`: an object, or `SHARE_ENV`.
   * @default A copy of this thread's environment.
   */
  readonly env?: NodeJS.Dict<string> | typeof SHARE_ENV | undefined;
}

/** The options of {@link TangoPool.run}. */
export interface TaskOptions {
  /**
   * Aborting this signal cancels the task, and `run` rejects with `ERR_ABORTED`. A waiting task never runs.
   * A running task is terminated together with its thread, and `run` rejects once that thread has exited. A
   * thread that is still starting is terminated once it has loaded the module, or after 10 seconds.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * The parts of the input that are transferred instead of copied, as for `postMessage`.
   * @default `[]`
   */
  readonly transferList?: readonly TransferListItem[] | undefined;
}

/** The options of {@link TangoPool.close}. */
export interface PoolCloseOptions {
  /**
   * Whether to wait for the remaining tasks. If false, waiting tasks never run and running tasks are
   * terminated. Both reject with `ERR_CLOSED`.
   * @default `true`
   */
  readonly drain?: boolean | undefined;
  /**
   * How long to wait before the remaining tasks are terminated, up to 3,600,000 milliseconds. A negative
   * number counts as 0.
   * @default No limit.
   */
  readonly timeoutMs?: number | undefined;
}

type Env = NonNullable<PoolOptions['env']>;
export type CheckedPool = Readonly<ReturnType<typeof checkPoolOptions>>;

const POOL_OPTION_NAMES = [
  'module',
  'minThreads',
  'maxThreads',
  'maxQueue',
  'idleTimeoutMs',
  'resourceLimits',
  'execArgv',
  'env',
];

/**
 * Validates the options and fills in the defaults.
 *
 * @param freeSlots How many more threads may attach. It limits the default of `maxThreads`.
 */
export function checkPoolOptions(options: PoolOptions, freeSlots: number) {
  checkKeys('pool', options, POOL_OPTION_NAMES);
  const threadsDefault = Math.max(1, Math.min(availableParallelism(), freeSlots));
  const {
    maxThreads = Math.max(threadsDefault, options.minThreads ?? 0),
    minThreads = 1,
    maxQueue = QUEUE_DEFAULT,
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
  checkInteger('maxQueue', maxQueue, 0, QUEUE_MAX);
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
  const reason = workerOptionsError({ execArgv });
  if (reason !== undefined)
    throw invalid('execArgv', execArgv, `valid options for a Worker (${reason})`);
  return [...execArgv];
}

/** Validates `env`. The error message omits the values, which may be secrets. */
function checkEnv(env: Env): Env {
  const reason = env === null ? 'it is null' : workerOptionsError({ env });
  if (reason !== undefined) {
    const text = `env must be an object of strings or SHARE_ENV: ${reason}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text);
  }
  return env === SHARE_ENV ? env : { ...env };
}

/**
 * Returns why Node rejects these Worker options, or undefined if it accepts them. No thread is started:
 * Node validates the options first, and then fails on the `workerData`, which cannot be cloned.
 */
function workerOptionsError(options: WorkerOptions): string | undefined {
  try {
    void new Worker('', { ...options, eval: true, workerData: () => {} });
  } catch (error) {
    const { name, message } = Object(error) as Error;
    if (name !== 'DataCloneError') return message ?? String(error);
  }
  return undefined;
}

const RESOURCE_LIMIT_NAMES = [
  'maxYoungGenerationSizeMb',
  'maxOldGenerationSizeMb',
  'codeRangeSizeMb',
  'stackSizeMb',
];

function checkLimits(limits: ResourceLimits): void {
  checkKeys('resourceLimits', limits, RESOURCE_LIMIT_NAMES);
  for (const [name, value] of Object.entries(limits)) {
    if (value === undefined) continue;
    if (typeof value !== 'number' || !(value > 0)) throw invalid(name, value, 'a positive number');
    throwIfBun(`resourceLimits.${name}`, 'Bun ignores the limits of a thread');
  }
}

/** Returns the module's URL. Rejects a relative path, because its base would be ambiguous. */
function checkModule(module: unknown): string {
  if (module instanceof URL) return module.href;
  if (typeof module === 'string') {
    if (isAbsolute(module)) return pathToFileURL(module).href;
    if (URL.canParse(module)) return module;
  }
  throw invalid('module', module, 'a URL or an absolute path');
}
