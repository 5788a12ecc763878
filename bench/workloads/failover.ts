/**
 * A workload that repeatedly kills a thread during the load:
 *
 *   operations   |||||||||||         ||||||||||||||||||||        |||||||||||||
 *                           ^ killed                    ^ killed
 *                           ·· gap ··                   ·· gap ·
 *
 * The victim is a thread that hosts only the sequencer or only one storage unit, or a client thread, which
 * is then replaced. With `handover`, the sequencer is replaced without a kill. With `none`, the same
 * schedule runs without failures and shows the gaps that the machine itself causes.
 */

import { setTimeout } from 'node:timers/promises';
import { LogMemory } from '../../actors/log-memory.ts';
import { rebuildOf } from '../../actors/next-projection.ts';
import type { Projection } from '../../actors/projection.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import type { Findings, RunningLoad } from '../define-workload.ts';
import {
  describeShortChain,
  injectFault,
  POLL_MS,
  unitAloneOnItsThread,
  untilRecovered,
  waitWhile,
} from '../harness/faults.ts';
import { spreadOf } from '../harness/measure.ts';
import { longestGap, processMs } from '../harness/service-gaps.ts';
import type { CLIENTS } from './clients/failover-client.ts';
import type { TransactionTask } from './clients/transaction-client.ts';
import { choice, entryBytes, range } from './knobs.ts';
import { appendEntries, appendTaskOf } from './log-workloads.ts';
import { logBytesFor } from './trial-log.ts';
import { sumsOf } from './trial-result.ts';
import { builtIn, checkAtLeast } from './workload.ts';

const VICTIMS = ['sequencer', 'unit', 'client', 'none', 'handover'] as const;
type Victim = (typeof VICTIMS)[number];

/** Completed operations are counted in intervals of this length. A gap is accurate to two intervals. */
const INTERVAL_MS = 0.1;
/** The length of one row of the timeline. */
const ROW_MS = 5;
/** Actor threads in addition to one per storage unit: one for the sequencer and one that starts idle. */
const EXTRA_ACTOR_THREADS = 2;
const OPERATIONS = ['append', 'transaction', 'read'] satisfies (keyof typeof CLIENTS)[];
const TRANSACTION = { reads: 3, writes: 3, updates: 0, keys: 10_000, sharePercent: 0 };

export const failover = builtIn('failover', {
  name: 'failover',
  summary: 'append, read or transact while threads are killed',
  knobs: {
    clients: 2,
    window: 1,
    operation: choice('the call to make; transaction: three reads and three writes', OPERATIONS),
    kill: choice('the thread to kill; handover: replace the sequencer without a kill', VICTIMS),
    killEveryMs: range('time between two kills, unless recovery takes longer', 200, 10, 60_000),
    entryBytes,
    replicas: 2,
    units: 2,
    link: 'direct',
    entries: range('initial entries; appending clients retain as many', 0, 0, 10_000_000),
  },
  check({ kill, clients, operation, entries, replicas, window }) {
    if (kill === 'client' && clients === 1)
      return 'clients must be two or more if a client is killed: clients=1';
    if (operation === 'read' && (entries === 0 || window > 1)) {
      return `read needs entries and a window of 1: entries=${entries}, window=${window}`;
    }
    if (kill !== 'unit' || replicas > 1) return undefined;
    return 'replicas must be two or more if a unit is killed: replicas=1';
  },
  settings(knobs) {
    const logBytes = knobs.entries > 0 ? logBytesFor(knobs, 1) : undefined;
    const log = { actorThreads: knobs.units + EXTRA_ACTOR_THREADS, logBytes };
    return { log, intervalMs: INTERVAL_MS, attach: knobs.operation !== 'transaction' };
  },
  async setUp({ knobs, tango, duringLoad, afterLoad }) {
    const { operation, entries: retained, link } = knobs;
    const readTask = await appendEntries(tango, knobs, 0);
    const failures = new Failures(knobs.kill);
    duringLoad((load) => failures.inject(knobs, load));
    afterLoad(({ tango: { log }, ended, operations }) => {
      const appended = { append: operations, transaction: Math.min(1, operations), read: 0 };
      checkAtLeast('appends', log.tailSync() - readTask.tail, appended[operation]);
      return failures.findings(ended);
    });
    if (operation === 'read') return readTask;
    const appends = { ...knobs, streams: 1, batch: 1, call: 'usual', retained };
    if (operation === 'append') return await appendTaskOf(tango, appends);
    const location = { store: 'tangolog', handle: tango.handle, link } as const;
    return {
      ...location,
      ...TRANSACTION,
      distribution: 'uniform',
      objects: 'shared',
    } satisfies TransactionTask;
  },
});

/** The failures of one trial. Times are in milliseconds, and points in time count from the load's start. */
class Failures {
  readonly #kill: Victim;
  readonly #atMs: number[] = [];
  readonly #installedMs: number[] = [];
  /** The time from each kill until the thread has exited. */
  readonly #noticed: number[] = [];
  /** The time from the exit, or the start of a handover, until the next projection is installed. */
  readonly #projected: number[] = [];
  /** The time from the installation until the chain has all its replicas again. */
  readonly #whole: number[] = [];
  /** The entries per second that were copied to the spare. */
  readonly #copied: number[] = [];

  constructor(kill: Victim) {
    this.#kill = kill;
  }

  /** Injects failures until the load ends. Before each failure, waits for the log to recover. */
  async inject(
    { killEveryMs, clients }: Record<'killEveryMs' | 'clients', number>,
    { tango, startMs, endMs, replaceClient }: RunningLoad,
  ): Promise<void> {
    const kill = this.#kill;
    const memory = new LogMemory(tango.handle.buffers);
    for (let dueMs = startMs + killEveryMs / 2; dueMs < endMs;) {
      await setTimeout(Math.max(0, dueMs - processMs()));
      await untilRecovered(memory);
      if (processMs() >= endMs) break;
      this.#atMs.push(processMs() - startMs);
      dueMs = processMs() + killEveryMs;
      if (kill === 'client') await replaceClient(clients - 1);
      if (kill === 'client' || kill === 'none') continue;
      const target = kill === 'unit' ? unitAloneOnItsThread(memory) : kill;
      const { atMs, exitedMs, installedMs, next } = await injectFault(tango, memory, target);
      this.#installedMs.push(installedMs - startMs);
      if (kill !== 'handover') this.#noticed.push(exitedMs - atMs);
      this.#projected.push(Math.max(0, installedMs - exitedMs));
      if (kill !== 'unit') continue;
      this.#copied.push(await measureRebuild(memory, next));
      this.#whole.push(processMs() - installedMs);
    }
  }

  /** `ended` is the number of operations that completed in each interval. */
  findings(ended: readonly number[]): Findings {
    const kill = this.#kill;
    const starts = this.#atMs.map((ms) => Math.floor(ms / INTERVAL_MS));
    const hasOperation = (interval: number) => ended[interval] !== 0;
    // The longest time without a completed operation, up to the next failure.
    const gap = starts.map(
      (from, i) => INTERVAL_MS * longestGap(hasOperation, from, starts[i + 1] ?? ended.length),
    );
    // The time from the installation until the next operation completes.
    const resumed = this.#installedMs
      .map(
        (ms) =>
          INTERVAL_MS * ended.findIndex((count, at) => count > 0 && at * INTERVAL_MS >= ms) - ms,
      )
      .filter((ms) => ms > 0);
    const times = {
      gap,
      noticed: this.#noticed,
      projected: this.#projected,
      resumed,
      whole: this.#whole,
    };
    const gaps = gap.length > 0 ? spreadOf(gap) : undefined;
    const figures = {
      ...(gaps && { gap_median_ms: gaps.median, gap_max_ms: gaps.max }),
      kills: kill === 'none' || kill === 'handover' ? 0 : starts.length,
      ...(this.#copied.length > 0 && { copied_per_s: spreadOf(this.#copied).median }),
    };
    const event = kill === 'handover' ? 'sequencer replaced' : `${kill} killed`;
    const timeline = sumsOf(ended, ROW_MS / INTERVAL_MS).map((operations, row) => {
      const hasEvent = kill !== 'none' && this.#atMs.some((ms) => Math.floor(ms / ROW_MS) === row);
      return { ms: (row + 1) * ROW_MS, operations, ...(hasEvent && { event }) };
    });
    const note = gaps
      ? `A gap is the longest time in which no operation completed, accurate to ${2 * INTERVAL_MS} ms.`
      : 'The trial ended before the first failure was due: increase --seconds.';
    return { figures, times, timeline, notes: [note] };
  }
}

/**
 * Waits until the spare has the dead unit's entries, and resolves to the entries copied per second, or to 0
 * if there is nothing to copy. `next` is the first projection after the failure.
 */
async function measureRebuild(memory: LogMemory, next: Projection): Promise<number> {
  const rebuild = rebuildOf(next);
  if (rebuild === undefined) return 0;
  const { slots } = memory.unit(rebuild.unit);
  const from = Math.max(rebuild.from, memory.unit(rebuild.source).slots.watermark());
  // Wait for the copy to start. The housekeeper checks for entries to copy ten times per second.
  await waitWhile(
    () => slots.stateOf(from) === SlotOutcome.UNWRITTEN && describeShortChain(memory),
  );
  const beganMs = processMs();
  await waitWhile(() => describeShortChain(memory));
  return ((rebuild.to - from) * 1000) / Math.max(POLL_MS, processMs() - beganMs);
}
