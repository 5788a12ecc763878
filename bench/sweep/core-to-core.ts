/**
 * Measures the core-to-core latency: the time for a write to shared memory to reach another core. All
 * multi-threaded results depend on it, and it differs more between machines than anything else.
 *
 *   main thread ── word ──▶ worker        half of a round trip
 *               ◀── word ──
 */
import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { BATON_BYTES, Baton } from '../../shared-memory/baton.ts';
import { spreadOf } from '../harness/measure.ts';

const WORKER = new URL(`./core-to-core-worker${extname(import.meta.url)}`, import.meta.url);

/** The thread that holds the baton. */
export const Turn = { MAIN: 0, WORKER: 1 } as const;

/** The number of rounds needed in which both threads had their own core. */
const ROUNDS = 5;
/**
 * Rounds are short, because two spinning threads on one core stay there, but a new worker may get its own.
 */
const ROUND_MS_MAX = 100;
const TOTAL_MS_MAX = 5000;
/** Many short samples, so that most are undisturbed even on a busy machine. */
const SAMPLES = 4000;
const ROUND_TRIPS = 10;
/** A sample above this limit means that both threads shared a core. */
const SHARED_CORE_NS = 10_000;
const SPINS_PER_CLOCK_READ = 100_000;
const REPLY_MS_MAX = 10_000;

/**
 * Resolves to the latency in nanoseconds. Uses the lowest of several rounds, because other load can only
 * increase it. Blocks the thread for a few tenths of a second, or longer on a busy machine.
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

/** Resolves to the median of the samples in which both threads had their own core. */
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

/** Returns false if the value is so high that both threads must have shared one core. */
export function isCoreToCore(ns: number): boolean {
  return ns < SHARED_CORE_NS;
}

function measureSample(baton: Baton): number {
  const startMs = performance.now();
  for (let trip = 0; trip < ROUND_TRIPS; trip++) {
    baton.passWithoutNotify(Turn.WORKER);
    awaitTurn(baton);
  }
  return ((performance.now() - startMs) * 1e6) / ROUND_TRIPS / 2;
}

/** Spins until the baton returns. Throws if the other thread has died. */
function awaitTurn(baton: Baton): void {
  let deadlineMs = 0;
  for (;;) {
    for (let spin = 0; spin < SPINS_PER_CLOCK_READ; spin++) if (baton.isTurnOf(Turn.MAIN)) return;
    deadlineMs ||= performance.now() + REPLY_MS_MAX;
    if (performance.now() > deadlineMs) {
      throw new Error(`the other thread did not respond within ${REPLY_MS_MAX} ms`);
    }
  }
}
