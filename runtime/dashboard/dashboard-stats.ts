/** Samples the dashboard's statistics from shared memory and the process files, without waiting. */
import { hostIndexOf, type UnitId, unitActor } from '../../actors/actor-ids.ts';
import { LatestProjection } from '../../actors/layout-store.ts';
import { knowsTail, type LogMemory, tailOf } from '../../actors/log-memory.ts';
import { gatewayThread, journalThread } from '../../actors/placement.ts';
import { NO_SEQUENCER, type ProjectionMap, type Range } from '../../actors/projection.ts';
import type { ThreadCounter } from '../../actors/thread-counters.ts';
import type { CounterValues } from '../../shared-memory/counters.ts';
import { processOf } from '../../shared-memory/process-table.ts';
import { unrefDelay } from '../../shared-memory/real-time.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import type { ClientHost } from '../log/client-host.ts';
import { isSealed } from '../recovery/repair.ts';
import { difference, type TangoStats, type UnitStats, unitStats } from '../stats/tango-stats.ts';
import type { ProcessStats } from '../store/locks/process-files.ts';
import { CHANGES_MAX, changesSince, describeRoles, type ThreadRoles } from './log-changes.ts';
import { type LogSize, readLogSize } from './log-size.ts';
import { readTape, type Tape } from './tape.ts';

/** The number of samples whose rates are retained: one minute, which is the width of a chart. */
const SAMPLES_MAX = 60;
/** Caps the thread list, so that the page stays short for a log with many threads. */
const THREADS_MAX = 64;
/** The number of the projection's newest ranges that are shown. */
const RANGES_MAX = 8;
/** How long a storage unit is listed in `newUnits` after it is first seen. */
const NEW_UNIT_MS = 10_000;

/**
 * Rates per second since the previous sample. `positions` is the rate at which the tail advances, and
 * `trimmed` the rate at which the trim mark advances. If processes share the log, only these two cover all
 * processes.
 */
export type Rates = Readonly<Record<ThreadCounter | 'positions' | 'trimmed', number>> & {
  /** The mean time from an append call until every replica has the entry, or 0 if no append was timed. */
  readonly appendNs: number;
};

export interface DashboardThread extends ThreadRoles {
  readonly thread: ThreadIndex;
  /** Increases with each new thread, so a different value means that the thread was replaced. */
  readonly incarnation: number;
  readonly isAlive: boolean;
  /** Whether this thread serves the dashboard. */
  readonly isThis: boolean;
  /** Per second; `received` counts messages. Undefined in the thread's first sample. */
  readonly rates: Readonly<Record<'appends' | 'reads' | 'received', number>> | undefined;
}

export interface DashboardProcess extends ProcessStats {
  /** Whether this process serves the dashboard. */
  readonly isThis: boolean;
}

/** A row of the Events panel: a new epoch, or the exit of an actor thread. */
interface LogChange {
  /** Undefined if the change happened before the first viewer connected. */
  readonly secondsAgo: number | undefined;
  readonly what: string;
}

/** The version of the JSON statistics. A client such as `tangolog top` may be from another release. */
export const STATS_FORMAT = 2;

/** One sample, as `/figures` sends it. docs/internals/architecture.md defines the terms. */
export interface DashboardStats {
  readonly format: typeof STATS_FORMAT;
  readonly tail: number;
  readonly decidedMark: number;
  /** All positions below this mark are durable. Undefined if the log is not on disk. */
  readonly durableMark: number | undefined;
  readonly size: LogSize;
  /** The states of the log's positions: a sample of the whole log, and each of the last positions. */
  readonly tape: Tape;
  readonly epoch: number;
  /** True if an epoch is sealed without a following projection, or the new sequencer is not built yet. */
  readonly isReconfiguring: boolean;
  readonly streams: number;
  /** The most recent position ranges of the projection. New entries go to the last range. */
  readonly ranges: readonly Range[];
  /** The number of older ranges that `ranges` omits. */
  readonly earlierRanges: number;
  readonly units: readonly UnitStats[];
  /** The units that joined within the last NEW_UNIT_MS. The page highlights them. */
  readonly newUnits: readonly UnitId[];
  readonly spareUnits: number;
  readonly threads: readonly DashboardThread[];
  /** The number of threads that `threads` omits. */
  readonly moreThreads: number;
  /** Undefined unless the log was opened with `processes: true`. */
  readonly processes?: readonly DashboardProcess[] | undefined;
  readonly totals: Readonly<Record<ThreadCounter, number>>;
  /** The rates of recent samples, oldest first. Empty in the first sample. */
  readonly history: readonly Rates[];
  /** Newest first. */
  readonly changes: readonly LogChange[];
}

interface Sample {
  readonly ms: number;
  readonly tail: number;
  readonly trimMark: number;
  readonly counted: ReadonlyMap<ThreadIndex, CounterValues<ThreadCounter>>;
  readonly totals: CounterValues<ThreadCounter>;
  /** The threads that occupy an index in the thread table, whether they are alive or not. */
  readonly tenants: readonly DashboardThread[];
}

export interface StatsSource {
  readonly memory: LogMemory;
  readonly host: Pick<ClientHost, 'thread'>;
  readonly clock: { now(): number };
  readonly backendClient?: { stats(): Pick<TangoStats, 'processes'> };
}

/** Each read() takes a sample, and derives the rates and events from the previous sample. */
export class StatsReader {
  readonly #source: StatsSource;
  readonly #projection: LatestProjection;
  readonly #history: Rates[] = [];
  readonly #changes: { readonly ms: number | undefined; readonly what: string }[];
  /** When each unit was first seen. Units that predate the first viewer never count as new. */
  readonly #seenMs = new Map<UnitId, number>();
  #epoch: number;
  #before: Sample | undefined;

  constructor(source: StatsSource) {
    this.#source = source;
    const { layoutStore } = source.memory;
    this.#projection = new LatestProjection(layoutStore);
    this.#epoch = this.#projection.map().epoch;
    const earlier = changesSince(layoutStore, 1, this.#epoch);
    this.#changes = earlier.map((what) => ({ ms: undefined, what }));
  }

  read(): DashboardStats {
    const { memory, clock } = this.#source;
    const map = this.#projection.map();
    const { sequencer, unitCount } = memory;
    const tail = tailOf(memory, map);
    const sample = this.#sample(map, tail, clock.now());
    this.#recordChanges(sample, map.epoch);
    const { ranges } = map.projection;
    const units = map.units();
    const seenMs = this.#history.length === 0 ? Number.NEGATIVE_INFINITY : sample.ms;
    for (const unit of units) if (!this.#seenMs.has(unit)) this.#seenMs.set(unit, seenMs);
    return {
      format: STATS_FORMAT,
      tail,
      decidedMark: Math.min(tail, sequencer.decidedMark()),
      durableMark: memory.capabilities.hasDurableMark
        ? Math.min(tail, sequencer.durableMark())
        : undefined,
      size: readLogSize(memory),
      tape: readTape(memory, map, tail),
      epoch: map.epoch,
      isReconfiguring: isReconfiguring(memory, map),
      streams: sequencer.streamsKnown,
      ranges: ranges.slice(-RANGES_MAX),
      earlierRanges: Math.max(0, ranges.length - RANGES_MAX),
      units: units.map((unit) => unitStats(memory, unit)),
      newUnits: [...this.#seenMs]
        .filter(([, ms]) => sample.ms - ms < NEW_UNIT_MS)
        .map(([unit]) => unit),
      spareUnits: unitCount - units.length,
      threads: sample.tenants.slice(0, THREADS_MAX),
      moreThreads: Math.max(0, sample.tenants.length - THREADS_MAX),
      processes: this.#processes(),
      totals: sample.totals,
      history: [...this.#history],
      changes: this.#changes.toReversed().map(({ ms, what }) => ({
        secondsAgo: ms === undefined ? undefined : (sample.ms - ms) / 1000,
        what,
      })),
    };
  }

  #processes(): DashboardProcess[] | undefined {
    const { memory, backendClient } = this.#source;
    // Compare process numbers, because processes in different containers may have the same pid.
    const own = processOf(memory.threads.lastIncarnation());
    return backendClient
      ?.stats()
      .processes?.map((one) => ({ ...one, isThis: one.process === own }));
  }

  #sample(map: ProjectionMap, tail: number, ms: number): Sample {
    const { memory, host } = this.#source;
    const { threads, counters, sequencer } = memory;
    const before = this.#before;
    const seconds = before === undefined ? 0 : Math.max(0.001, (ms - before.ms) / 1000);
    const rolesOf = rolesIn(memory, map);
    const counted = new Map<ThreadIndex, CounterValues<ThreadCounter>>();
    const tenants: DashboardThread[] = [];
    for (let thread = 0; thread < threads.count; thread++) {
      const state = threads.state(thread);
      if (state === ThreadState.FREE) continue;
      const now = counters.read(thread);
      counted.set(thread, now);
      tenants.push({
        thread,
        incarnation: threads.incarnation(thread),
        isAlive: state === ThreadState.ALIVE,
        ...rolesOf(thread),
        isThis: thread === host.thread,
        rates: threadRates(before?.counted.get(thread), now, seconds),
      });
    }
    const trimMark = sequencer.trimMark();
    const sample: Sample = { ms, tail, trimMark, counted, totals: counters.sum(), tenants };
    if (before !== undefined) {
      this.#history.push(ratesBetween(before, sample, seconds));
      if (this.#history.length > SAMPLES_MAX) this.#history.shift();
    }
    return sample;
  }

  #recordChanges(sample: Sample, epoch: number): void {
    const found: string[] = [];
    for (const before of this.#before?.tenants ?? []) {
      const { thread, incarnation, isAlive } = before;
      // Only actor threads are reported: attached threads may exit at any time.
      if (!isAlive || thread >= this.#source.memory.sizes.actorThreads) continue;
      const now = sample.tenants.find((tenant) => tenant.thread === thread);
      if (now?.isAlive && now.incarnation === incarnation) continue;
      found.push(`thread ${thread} exited: ${describeRoles(before)}`);
    }
    found.push(...changesSince(this.#source.memory.layoutStore, this.#epoch, epoch));
    this.#epoch = epoch;
    this.#before = sample;
    for (const what of found) this.#changes.push({ ms: sample.ms, what });
    this.#changes.splice(0, this.#changes.length - CHANGES_MAX);
  }
}

function threadRates(
  before: CounterValues<ThreadCounter> | undefined,
  now: CounterValues<ThreadCounter>,
  seconds: number,
): DashboardThread['rates'] {
  if (before === undefined) return undefined;
  const rate = (name: ThreadCounter): number => (now[name] - before[name]) / seconds;
  return { appends: rate('appends'), reads: rate('reads'), received: rate('received') };
}

function ratesBetween(before: Sample, now: Sample, seconds: number): Rates {
  const counted = difference(now.totals, before.totals);
  const { timedAppends, timedAppendNs } = counted;
  const perSecond = Object.entries(counted).map(([name, count]) => [name, count / seconds]);
  return {
    ...(Object.fromEntries(perSecond) as Record<ThreadCounter, number>),
    appendNs: timedAppends > 0 ? timedAppendNs / timedAppends : 0,
    positions: (now.tail - before.tail) / seconds,
    trimmed: (now.trimMark - before.trimMark) / seconds,
  };
}

/** Returns true from the first seal of an epoch until the next epoch is serving. */
function isReconfiguring(memory: LogMemory, map: ProjectionMap): boolean {
  const isBuilt = map.sequencer === NO_SEQUENCER || knowsTail(memory, map);
  return isSealed({ memory, map }) || !isBuilt;
}

/** Returns a function that lists a thread's roles and the storage units that it hosts. */
function rolesIn({ hosts, sizes }: LogMemory, map: ProjectionMap) {
  const { actorThreads } = sizes;
  const roleThreads: [role: string, thread: ThreadIndex][] = [
    ['journal', journalThread(sizes)],
    ['gateway', gatewayThread(sizes)],
    ['housekeeper', actorThreads - 1],
    ['owner', actorThreads],
  ];
  if (map.sequencer !== NO_SEQUENCER) {
    roleThreads.unshift(['sequencer', hosts.hostOf(hostIndexOf(map.sequencer))]);
  }
  const units = map.units().map((id) => ({ id, host: hosts.hostOf(hostIndexOf(unitActor(id))) }));
  return (thread: ThreadIndex): ThreadRoles => {
    if (thread > actorThreads) return { roles: ['attached'], units: [] };
    return {
      roles: roleThreads.filter(([, host]) => host === thread).map(([role]) => role),
      units: units.filter(({ host }) => host === thread).map(({ id }) => id),
    };
  };
}

const SAMPLE_INTERVAL_MS = 1000;

interface Viewer {
  show(stats: DashboardStats): void;
  /** Called when sampling has failed. No more samples follow. */
  end(): void;
}

/** Samples the log once per second for all viewers, and not at all while there are no viewers. */
export class Viewers {
  readonly #source: StatsSource;
  readonly #viewers = new Set<Viewer>();
  #latest: DashboardStats | undefined;
  #polling: AbortController | undefined;

  constructor(source: StatsSource) {
    this.#source = source;
  }

  get count(): number {
    return this.#viewers.size;
  }

  /** Returns the latest sample. Without viewers, takes a new sample, which has no rates. */
  now(): DashboardStats {
    return this.#latest ?? new StatsReader(this.#source).read();
  }

  /**
   * Sends the statistics to the viewer now and then once per second, until the returned function is called.
   */
  add(viewer: Viewer): () => void {
    this.#viewers.add(viewer);
    if (this.#latest === undefined) this.#poll();
    else viewer.show(this.#latest);
    return () => {
      if (!this.#viewers.delete(viewer) || this.#viewers.size > 0) return;
      this.#polling?.abort();
      this.#latest = undefined;
    };
  }

  async #poll(): Promise<void> {
    const polling = new AbortController();
    this.#polling = polling;
    try {
      const reader = new StatsReader(this.#source);
      while (!polling.signal.aborted) {
        this.#latest = reader.read();
        for (const viewer of this.#viewers) viewer.show(this.#latest);
        await unrefDelay(SAMPLE_INTERVAL_MS, polling.signal);
      }
    } catch {
      // A dashboard error must not crash the monitored program. The page reports the disconnection.
      this.#latest = undefined;
      for (const viewer of this.#viewers) viewer.end();
      this.#viewers.clear();
    }
  }
}
