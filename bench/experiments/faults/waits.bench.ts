/**
 * Measures the operations that can take unusually long: opening a log, attaching to it, the first read after
 * many writes, a blocking transaction during compaction, and a transaction while a thread dies.
 *
 * In the last case, one surviving thread per core and one additional busy thread make transfers. The victim
 * is the busy thread, as shown here, or the thread of the sequencer or of a storage unit.
 *
 *   survivors    ── transfers ── ─ ─ ─ gap ─ ─ ─ ── transfers ──▶ result: the longest gap of any survivor
 *   busy thread  ── transfers ─┤
 *   main thread           kill │
 *
 * With more threads than cores, the operating system deschedules threads for tens of milliseconds, which
 * also causes gaps. As a control, the experiment measures the same number of periods without a kill.
 */

import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { LogMemory } from '../../../actors/log-memory.ts';
import { open, type Tango } from '../../../index.ts';
import { sumOfWork, type Work, watchLog } from '../../harness/evidence.ts';
import type { Experiment, ParameterValues, Report, Result } from '../../harness/experiment.ts';
import {
  deadline,
  injectFault,
  unitAloneOnItsThread,
  untilRecovered,
} from '../../harness/faults.ts';
import { spreadOf, timeMs } from '../../harness/measure.ts';
import { RoundThreads } from '../../harness/threads.ts';
import type { AttachingData, StepDurations } from './attaching-worker.ts';
import { ACCOUNTS, type Wait, type WaitRequest } from './waits-worker.ts';

const WORKER = new URL('./waits-worker.js', import.meta.url);
const ATTACHING_WORKER = new URL('./attaching-worker.js', import.meta.url);
const NANOSECONDS_PER_MS = 1e6;
/** A generous deadline for recovery. If it expires, something hangs. */
const RECOVERY_TIMEOUT_MS = 30_000;
/**
 * One thread each for the sequencer and two storage units, so that a kill affects only one actor, and one
 * thread that starts idle.
 */
const ACTOR_THREADS = 4;
/**
 * Headroom in `attachMax` beyond the survivors. The main thread and the busy thread need it, and so does
 * a new busy thread while the killed thread is still registered.
 */
const ATTACH_HEADROOM = 8;

const parameters = {
  rounds: { quick: 1, default: 3, full: 4 },
  /** How long a thread writes before another thread attaches or reads. */
  writingMs: { quick: 20, full: 1500 },
  /** The size of the log for blocking transactions. It is small, so that compaction runs often. */
  smallLogKib: { quick: 512, full: 8192 },
  /** The length of one round of blocking transactions. */
  blockingMs: { quick: 50, full: 1500 },
  /** The number of measured periods for each kind of failure. */
  deaths: { quick: 1, default: 4, full: 6 },
  /** The length of one measured period. The kill happens after a quarter of it. */
  deathMs: { quick: 60, full: 400 },
} as const;

type Values = ParameterValues<typeof parameters>;

export const experiment: Experiment<typeof parameters> = {
  name: 'waits',
  title: 'The longest waits',
  description:
    'The longest waits in open(), attach(), reads and transactions, and after a failure.',
  parameters,
  async run(values, report) {
    await reportOpening(values, report);
    await reportAttaching(values, report);
    await reportFirstGets(values, report);
    await reportBlocking(values, report);
    await reportDeaths(values, report);
  },
};

/** Builds a result whose value is the median wait. The longest wait is in its details. */
function waitResult(name: string, waitsMs: readonly number[], parameters = {}): Result {
  const { median, max } = spreadOf(waitsMs.map((ms) => ms * NANOSECONDS_PER_MS));
  const details = { longest: max, count: waitsMs.length };
  return { name, unit: 'ns', value: median, parameters, details };
}

async function reportOpening({ rounds }: Values, report: Report): Promise<void> {
  const opened: number[] = [];
  const changed: number[] = [];
  const work = { succeeded: rounds, messages: 0, threads: 1 };
  for (let round = 0; round < rounds; round++) {
    const startMs = performance.now();
    await using tango = await open();
    opened.push(performance.now() - startMs);
    const map = await tango.map<string, number>('first');
    await map.set('key', 1);
    changed.push(performance.now() - startMs);
    work.messages += tango.stats().all.received;
  }
  report.add(waitResult('open()', opened), work);
  report.add(waitResult('open(), first object, first change', changed), work);
}

async function reportAttaching({ rounds, writingMs }: Values, report: Report): Promise<void> {
  await using tango = await open();
  await using writer = new BusyThread(tango);
  await writer.begin(Number.POSITIVE_INFINITY);
  await setTimeout(writingMs);
  const workOf = watchLog(tango, 2);
  const samples: StepDurations[] = [];
  for (let round = 0; round < rounds; round++) samples.push(await timeAttaching(tango));
  const add = (name: string, durationOf: (durations: StepDurations) => number): void =>
    report.add(waitResult(name, samples.map(durationOf)), workOf(rounds));
  add('join: load the package', ({ load }) => load);
  add('join: attach', ({ attach }) => attach);
  add('join: first map', ({ map }) => map);
  add('join: first get', ({ get }) => get);
  add('join: all of it', ({ load, attach, map, get }) => load + attach + map + get);
}

async function timeAttaching({ handle }: Tango): Promise<StepDurations> {
  const workerData: AttachingData = { handle, map: ACCOUNTS };
  const worker = new Worker(ATTACHING_WORKER, { workerData });
  const [[durations]] = await Promise.all([once(worker, 'message'), once(worker, 'exit')]);
  return durations;
}

/** Each kind of write gets its own log, so that it does not pay for compacting the other kind's entries. */
async function reportFirstGets({ rounds, writingMs: ms }: Values, report: Report): Promise<void> {
  for (const by of ['setSync', 'set'] as const) {
    await using tango = await open();
    await using writer = await RoundThreads.start<WaitRequest, Wait>(WORKER, [tango.handle]);
    const idle = await tango.map<number, number>(ACCOUNTS);
    const workOf = watchLog(tango, 1);
    const own: number[] = [];
    const others: number[] = [];
    for (let round = 0; round < rounds; round++) {
      own.push((await writer.ask([{ by, ms }]))[0].ms);
      others.push(await timeMs(() => idle.get(0)));
    }
    report.add(waitResult('first get after only writing', own, { by }), workOf(rounds));
    report.add(waitResult('first get of an idle thread', others, { by }), workOf(rounds));
  }
}

async function reportBlocking(values: Values, report: Report): Promise<void> {
  const { smallLogKib: logKib, rounds, blockingMs: ms } = values;
  await using tango = await open({ logBytes: logKib * 1024 });
  await using thread = await RoundThreads.start<WaitRequest, Wait>(WORKER, [tango.handle]);
  const workOf = watchLog(tango, 1);
  const waits: Wait[] = [];
  while (waits.length < rounds) waits.push(...(await thread.ask([{ by: 'transactSync', ms }])));
  const longest = waits.map((wait) => wait.ms);
  report.add(
    waitResult('transactSync in a small log', longest, { logKib }),
    workOf(callsOf(waits)),
  );
  report.note(`Checkpoints written in the small log: ${tango.stats().all.checkpoints}.`);
}

function callsOf(waits: readonly Wait[]): number {
  return waits.reduce((sum, { calls }) => sum + calls, 0);
}

/** The victims, by the name of their failure in the results. */
const FAILURES = {
  'nobody dies': 'none',
  'a client dies': 'client',
  "the sequencer's thread dies": 'sequencer',
  "a unit's thread dies": 'unit',
} as const;

async function reportDeaths({ deaths, deathMs }: Values, report: Report): Promise<void> {
  const cores = availableParallelism();
  await using tango = await open({
    actorThreads: ACTOR_THREADS,
    attachMax: Math.max(32, cores + ATTACH_HEADROOM),
  });
  const handles = Array.from({ length: cores }, () => tango.handle);
  await using survivors = await RoundThreads.start<WaitRequest, Wait>(WORKER, handles);
  const requests = handles.map((): WaitRequest => ({ by: 'transact', ms: deathMs }));
  // Warm up the code before the first kill.
  await survivors.ask(requests);
  const kinds = Object.entries(FAILURES).map(([name, victim]) => {
    return { name, victim, gapsMs: [] as number[], work: [] as Work[] };
  });
  const memory = new LogMemory(tango.handle.buffers);
  await using busy = new BusyThread(tango);
  const kill = async (victim: string): Promise<unknown> => {
    if (victim === 'none') return;
    if (victim === 'client') return busy.kill();
    const target = victim === 'unit' ? unitAloneOnItsThread(memory) : 'sequencer';
    return injectFault(tango, memory, target, deadline(RECOVERY_TIMEOUT_MS));
  };
  for (let death = 0; death < deaths; death++) {
    // Interleave the kinds of failure, because the speed of the machine may drift.
    for (const { victim, gapsMs, work } of kinds) {
      await untilRecovered(memory, deadline(RECOVERY_TIMEOUT_MS));
      // Trim the log, so that every recovery has the same amount to copy.
      await tango.forget(await tango.checkpoint());
      await busy.begin(deathMs);
      const workOf = watchLog(tango, cores + 1);
      const injected = setTimeout(deathMs / 4).then(() => kill(victim));
      const [waits] = await Promise.all([survivors.ask(requests), injected]);
      gapsMs.push(Math.max(...waits.map(({ ms }) => ms)));
      work.push(workOf(callsOf(waits)));
    }
  }
  const peers = { 'nobody dies': waitResult('', kinds[0].gapsMs).value };
  for (const { name, gapsMs, work } of kinds) {
    const result = waitResult(`gap, ${name}`, gapsMs, { threads: cores + 1 });
    report.add(name in peers ? result : { ...result, peers }, sumOfWork(work));
  }
}

/** A thread that makes transfers and can be killed at any point. */
class BusyThread implements AsyncDisposable {
  readonly #tango: Tango;
  #error: unknown;
  #thread: RoundThreads<WaitRequest, Wait> | undefined;

  constructor(tango: Tango) {
    this.#tango = tango;
  }

  /** Starts the thread if necessary, and has it make transfers for `ms`. Does not wait for them to finish. */
  async begin(ms: number): Promise<void> {
    this.#thread ??= await RoundThreads.start(WORKER, [this.#tango.handle]);
    const thread = this.#thread;
    thread.ask([{ by: 'transact', ms }]).catch((error) => {
      // The request of a killed thread also rejects.
      if (this.#thread === thread) this.#error = error;
    });
  }

  /** Rejects if the transfers have failed, because the measurement then lacked its load. */
  async kill(): Promise<void> {
    const thread = this.#thread;
    this.#thread = undefined;
    await thread?.kill();
    if (this.#error !== undefined) throw this.#error;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
