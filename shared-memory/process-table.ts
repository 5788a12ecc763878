/**
 * Which processes live, in a log that several share: written by this process's gateway, read by its threads.
 *
 *    0 +---------------------------------------------------------------+
 *      | until when no process can take this one for dead (64 bit):    |
 *      | microseconds of the monotonic clock                           |
 *    8 | how many processes live                                       |
 *   12 | the highest number that any process had                       |
 *   64 +---------------------------------------------------------------+
 *      | a bit for each process number: set while that process lives   |
 * 4160 +---------------------------------------------------------------+
 *      | which threads of these have ended (survivors.ts)              |
 *      +---------------------------------------------------------------+
 *
 * A thread's incarnation begins with the number of its process, so that no two have the same anywhere.
 */
import { monotonicMs } from './real-time.ts';
import { type SessionLife, SURVIVORS_BYTES, type Survivors, SurvivorTable } from './survivors.ts';
import { CACHE_LINE_BYTES, loadLong, storeLong, WORD_BYTES } from './words.ts';

export const PROCESS_NUMBERS = 2 ** 15;
/** Of the threads that one process may have in its life. */
const THREAD_BITS = 16;
/** Left for actor threads that take the place of dead ones. */
const SPARE_NUMBERS = 2 ** 10;

const LIVING = 2;
const HIGHEST = 3;
const FIRST_WORD = CACHE_LINE_BYTES / WORD_BYTES;
const SURVIVORS_OFFSET = CACHE_LINE_BYTES + PROCESS_NUMBERS / 8;

/** The incarnations of the process are above it. */
export function firstIncarnation(process: number): number {
  return process << THREAD_BITS;
}

/** Whether another thread may attach, after `numbered` of them: else it has another process's number. */
export function hasNumbers(numbered: number): boolean {
  return numbered % 2 ** THREAD_BITS < 2 ** THREAD_BITS - SPARE_NUMBERS;
}

export function processOf(incarnation: number): number {
  return incarnation >>> THREAD_BITS;
}

/** The number of a process in a log that was moved here, after `earlier` of them elsewhere. */
export function processAfter(earlier: number, process: number): number {
  return ((earlier + process - 1) % (PROCESS_NUMBERS - 1)) + 1;
}

export function isSameProcess(incarnation: number, other: number): boolean {
  return processOf(incarnation) === processOf(other);
}

export function allocateProcessTable(): SharedArrayBuffer {
  return new SharedArrayBuffer(SURVIVORS_OFFSET + SURVIVORS_BYTES);
}

export class ProcessTable {
  readonly #words: Int32Array;
  readonly #longs: BigInt64Array;
  readonly #survivors: SurvivorTable;

  constructor(buffer: SharedArrayBuffer) {
    this.#words = new Int32Array(buffer);
    this.#survivors = new SurvivorTable(buffer, SURVIVORS_OFFSET);
    this.#longs = new BigInt64Array(buffer, 0, 1);
  }

  lives(process: number): boolean {
    const word = Atomics.load(this.#words, FIRST_WORD + (process >>> 5));
    return (word & (1 << (process & 31))) !== 0;
  }

  /** As far as gateways have told. */
  lifeOf(incarnation: number, session: number): SessionLife {
    const process = processOf(incarnation);
    return this.lives(process) ? this.#survivors.lifeOf(process, incarnation, session) : 'dead';
  }

  count(): number {
    return Atomics.load(this.#words, LIVING);
  }

  /** The gateway alone: the processes that live, and what each has said of its threads. */
  setLiving(processes: ReadonlyMap<number, Survivors | undefined>): void {
    this.#survivors.write(processes);
    const next = new Int32Array(PROCESS_NUMBERS / 32);
    for (const process of processes.keys()) next[process >>> 5] |= 1 << (process & 31);
    for (const [i, word] of next.entries()) Atomics.store(this.#words, FIRST_WORD + i, word);
    Atomics.store(this.#words, LIVING, processes.size);
    Atomics.store(this.#words, HIGHEST, Math.max(this.highest(), ...processes.keys()));
  }

  highest(): number {
    return Atomics.load(this.#words, HIGHEST);
  }

  /** Whether another process may already have taken what this one's threads hold. */
  isCutOff(): boolean {
    return monotonicMs() * 1000 >= loadLong(this.#longs, 0);
  }

  /** The gateway alone. `ms` of monotonicMs(). */
  livesUntil(ms: number): void {
    storeLong(this.#longs, 0, Math.floor(ms * 1000));
  }
}
