/**
 * `tangolog/bench`: the interface of a workload. The built-in workloads and the modules that
 * `tangolog bench ./my-workload.mjs` loads both implement it. Each trial runs in a new process:
 *
 *   open a log ──▶ setUp ──▶ client, once per client ──▶ warm up ──▶ measure ──▶ verify
 */
import type { OpenOptions, Tango, TangoStats } from '../index.ts';

/** Returns `definition` unchanged. It gives editors the types of the knobs and of the set-up's result. */
export function defineWorkload<const K extends KnobSpecs = Record<never, never>, D = undefined>(
  definition: WorkloadDefinition<K, D>,
): WorkloadDefinition<K, D> {
  return definition;
}

/** The default export of a workload's module. Only `client` is required. */
export interface WorkloadDefinition<K extends KnobSpecs = KnobSpecs, D = unknown> {
  /** The name in the results, by which `compare` matches two runs. Defaults to the file's name. */
  readonly name?: string;
  /** A short description for the help text. */
  readonly summary?: string;
  /** The workload's knobs, and new defaults for standard knobs. `entryBytes` becomes `--entry-bytes`. */
  readonly knobs?: K;
  /** If false, the workload has only the standard knobs that `knobs` lists. */
  readonly standardKnobs?: boolean;
  /** Returns the reason why a combination of knobs is invalid, if it is. `rate` is one value of `--rate`. */
  check?(knobs: KnobValues<K>, rate: number | undefined): string | undefined;
  /** Returns the settings that do not follow from the standard knobs. */
  settings?(knobs: KnobValues<K>): Settings;
  /** Prepares a trial. Returns the clients' cloneable `data`, or a function from a client's index to it. */
  setUp?(context: SetUpContext<KnobValues<K>>): Awaitable<D | ((index: number) => D)>;
  /**
   * Opens one client in its own thread or process, after the clients with lower indexes. A function as the
   * result stands for `{ call }`. A URL names a module that exports this function as `client`.
   */
  readonly client:
    | ((context: ClientContext<D, KnobValues<K>>) => Awaitable<Client | (() => unknown)>)
    | URL;
  /** Runs after the clients have closed. Throws, or returns false, if the work was not really done. */
  verify?(outcome: Outcome<KnobValues<K>>): Verdict;
}

/** The knobs of every workload. The command-line reference describes them. */
export interface StandardKnobs {
  readonly clients: number;
  readonly clientsAs: 'threads' | 'processes';
  readonly window: number;
  readonly call: 'usual' | 'promise';
  readonly link: 'direct' | 'mailbox';
  readonly replicas: number;
  readonly units: number;
  readonly logBytes: number;
  readonly durability: 'memory' | 'disk' | 'later';
}

/** A parameter that a sweep can vary. */
export interface Knob {
  readonly defaultValue: number | string;
  readonly description?: string;
  /** An inclusive range, of integers unless `isFraction` is set, or a list of allowed words. */
  readonly values?: { readonly min: number; readonly max: number } | readonly string[];
  /** True if the value is a size, written as 4096 or 64KiB. */
  readonly isBytes?: boolean;
  readonly isFraction?: boolean;
}

/** Knobs by name. Each is a `Knob`, a default value, or a list of words of which the first is the default. */
export type KnobSpecs = Readonly<Record<string, Knob | number | string | readonly string[]>>;

/** The value of each knob in one trial. */
export type KnobValues<K> = Omit<StandardKnobs, keyof K> & {
  readonly [N in keyof K]: K[N] extends readonly (infer W)[] | { values: readonly (infer W)[] }
    ? W
    : N extends keyof StandardKnobs
      ? StandardKnobs[N]
      : number;
};

/** How a trial runs. `clients`, `clientsAs` and `window` replace the knobs of the same names. */
export interface Settings extends Partial<Pick<StandardKnobs, 'clients' | 'clientsAs' | 'window'>> {
  /** Additional options for `open()`, or false to open no log, for example to measure another database. */
  readonly log?: OpenOptions | false;
  /** If false, the clients get no `tango`, because they attach to the log themselves. */
  readonly attach?: boolean;
  /**
   * A fixed duration for the warm-up, which by default lasts until the rate stops rising. `--warm-up-ms`
   * overrides every value except 0, which is for a workload that measures cold code.
   */
  readonly warmUpMs?: number | undefined;
  /** The time allowed for `setUp`, `client` and `verify`, and for a load's last call. Defaults to 20 s. */
  readonly timeoutMs?: number;
  /** The kinds of operation. Each call then returns its kind, and each kind gets its own histogram. */
  readonly kinds?: readonly string[];
  /** The length of the intervals of `Outcome.ended`. Defaults to 100 ms. */
  readonly intervalMs?: number;
  /** At full speed, each client makes at least this many blocking calls, and only they get a latency. */
  readonly calls?: number;
  /** The target rate of one more client, which has the last index and is not measured. */
  readonly extraClientRate?: number;
  /** The number of busy threads outside the clients and the log, such as another database's server. */
  readonly otherThreads?: number;
}

export interface Context<K> {
  readonly knobs: K;
  /** The trial's log. It is undefined if the settings turn off `log` or, in a client, `attach`. */
  readonly tango: Tango;
  /** Returns `resource`, and closes or disposes of it when the client or the trial ends. */
  use<T extends object>(resource: T): T;
}

export interface SetUpContext<K> extends Context<K> {
  /** Registers a function that runs concurrently with the measured load, for example to inject failures. */
  duringLoad(run: (load: RunningLoad) => unknown): void;
  /** Registers a function like `verify`, which can use the variables of `setUp`. */
  afterLoad(verify: (outcome: Outcome<K>) => Verdict): void;
}

export interface RunningLoad {
  /** The trial's log, if the clients are threads. The `tango` of `setUp` is closed by now. */
  readonly tango: Tango;
  /** The start and the end of the load, in milliseconds on the clock of `process.hrtime`. */
  readonly startMs: number;
  readonly endMs: number;
  /** Kills a client, and resolves when a new client has taken over its load. */
  replaceClient(index: number): Promise<void>;
}

export interface ClientContext<D, K = unknown> extends Context<K> {
  /** The number of the client, starting at 0. */
  readonly index: number;
  /** A copy of the result of `setUp`. */
  readonly data: D;
  /** Runs `work` within a blocking call, without measuring its time. */
  untimed<T>(work: () => T): T;
}

/** The operation that a client repeats, in one or both forms. An error of a call fails the trial. */
export interface Client {
  /** The async form, of which `window` calls are in flight. */
  readonly call?: (() => unknown) | undefined;
  /** The blocking form. It is used if the window is 1, unless the knob `call` is `promise`. */
  readonly callSync?: (() => unknown) | undefined;
  /** The number of operations that one call performs. Defaults to 1. */
  readonly operationsPerCall?: number;
  /**
   * Counters that the calls increment. `failed` and `retried` become the results of the same names. A call
   * that increments `failed` is left out of the latencies, and must do so after its last `await`.
   */
  readonly counts?: Record<string, number>;
  /** A log that the client opened itself. Its statistics are used if the trial has no log. */
  readonly tango?: Tango | undefined;
}

export interface Outcome<K> extends Context<K> {
  readonly seconds: number;
  /** The successful operations of all clients, including the warm-up. */
  readonly operations: number;
  /** The successful operations of the measured load. */
  readonly succeeded: number;
  /** The operations of the extra client during the measured load. */
  readonly extraOperations: number;
  /** The sums of the clients' `counts`: for the measured load, and for all loads including the warm-up. */
  readonly counts: Readonly<Record<string, number>>;
  readonly allCounts: Readonly<Record<string, number>>;
  /** How much `stats().all`, and the `syncs` and `bytes` of `stats().disk`, grew during the measured load. */
  readonly stats: TangoStats['all'] & { readonly syncs: number; readonly bytes: number };
  /** The number of operations that completed in each interval of the measured load. */
  readonly ended: readonly number[];
}

/** What a workload adds to the result of a trial. */
export interface Findings {
  /** Columns of results.csv. A name ends with its unit, if it has one: `_per_s`, `_ms`, `_bytes`. */
  readonly figures?: Readonly<Record<string, number>>;
  readonly notes?: readonly string[];
  /** Durations in milliseconds. Each list that is not empty becomes a histogram. */
  readonly times?: Readonly<Record<string, readonly number[]>>;
  /** The rows of timeline.csv. `ms` is the end of an interval. */
  readonly timeline?: readonly { ms: number; operations: number; event?: string }[];
}

type Awaitable<T> = T | Promise<T>;
type Verdict = Awaitable<Findings | boolean | undefined> | Awaitable<void>;
