/**
 * Measures the core-to-core latency: the time for a write to shared memory to reach another core. All
 * multi-threaded results depend on it, and it varies widely between machines. Two spinning threads pass a
 * baton, which is one shared word, back and forth. The latency is half of a round trip.
 *
 *   main thread ── baton ──▶ worker
 *               ◀── baton ──
 */
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { BATON_BYTES, Baton } from '../../shared-memory/baton.ts';
import { spreadOf } from '../harness/measure.ts';

const WORKER = new URL(`./core-to-core-worker${extname(import.meta.url)}`, import.meta.url);

/** The thread that holds the baton. */
export const Turn = { MAIN: 0, WORKER: 1 } as const;

/** The number of valid rounds to measure. A round is valid if the threads ran on separate cores. */
const ROUNDS = 5;
/**
 * Two spinning threads that start on the same core tend to stay there. Each round is therefore short and
 * starts a new worker, which may get its own core.
 */
const ROUND_MS_MAX = 100;
/** No round starts after this time, even if fewer than ROUNDS were valid. */
const TOTAL_MS_MAX = 5000;
/**
 * The valid samples after which a round ends, unless ROUND_MS_MAX ends it first. Samples are many and short,
 * so that most are undisturbed even on a busy machine.
 */
const SAMPLES = 4000;
/** The round trips per sample. */
const ROUND_TRIPS = 10;
/** A latency of at least this value means that the threads shared a core. */
const SHARED_CORE_NS = 10_000;
const SPINS_PER_CLOCK_READ = 100_000;
const REPLY_MS_MAX = 10_000;

/**
 * Resolves to the latency in nanoseconds. Uses the lowest of several rounds, because other load can only
 * increase it. Blocks the thread for a few tenths of a second, or longer on a busy machine. If the threads
 * always shared a core, the result is meaningless, and `isCoreToCore` returns false for it.
 */
export async function measureCoreToCore(): Promise<number> {
  const deadlineMs = performance.now() + TOTAL_MS_MAX;
  const rounds: number[] = [];
  while (rounds.filter(isCoreToCore).length < ROUNDS) {
    rounds.push(await measureRound());
    if (performance.now() > deadlineMs) break;
  }
  return Math.min(...rounds);
}

/**
 * Resolves to the median of the samples in which both threads had their own core. If there are none, it
 * uses all samples.
 */
async function measureRound(): Promise<number> {
  const words = new Int32Array(new SharedArrayBuffer(BATON_BYTES));
  const worker = new Worker(WORKER, { workerData: words });
  try {
    await once(worker, 'message');
    const baton = new Baton(words, 0);
    const deadlineMs = performance.now() + ROUND_MS_MAX;
    const all: number[] = [];
    const onSeparateCores: number[] = [];
    while (onSeparateCores.length < SAMPLES && performance.now() < deadlineMs) {
      const ns = measureSample(baton);
      all.push(ns);
      if (isCoreToCore(ns)) onSeparateCores.push(ns);
    }
    return spreadOf(onSeparateCores.length > 0 ? onSeparateCores : all).median;
  } finally {
    await worker.terminate();
  }
}

/** Returns true if `ns` is a valid latency, and false if it is so high that the threads shared a core. */
export function isCoreToCore(ns: number): boolean {
  return ns < SHARED_CORE_NS;
}

/** Returns the mean one-way latency of ROUND_TRIPS round trips, in nanoseconds. */
function measureSample(baton: Baton): number {
  const startMs = performance.now();
  for (let trip = 0; trip < ROUND_TRIPS; trip++) {
    baton.passWithoutNotify(Turn.WORKER);
    awaitTurn(baton);
  }
  return ((performance.now() - startMs) * 1e6) / ROUND_TRIPS / 2;
}

/** Spins until the baton returns. Throws if the worker does not respond within REPLY_MS_MAX. */
function awaitTurn(baton: Baton): void {
  let deadlineMs = 0;
  for (;;) {
    for (let spin = 0; spin < SPINS_PER_CLOCK_READ; spin++) if (baton.isTurnOf(Turn.MAIN)) return;
    deadlineMs ||= performance.now() + REPLY_MS_MAX;
    if (performance.now() > deadlineMs) {
      throw new Error(
        `the core-to-core latency cannot be measured, because a thread did not respond: ` +
          `waitedMs=${REPLY_MS_MAX}; run the command again when the machine is less busy`,
      );
    }
  }
}
