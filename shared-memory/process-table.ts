/**
 * Which processes live in a log that several share, and which of their threads and sessions, as they say
 * themselves. Written by this process's gateway, read by its threads.
 *
 *    0 +---------------------------------------------------------------+
 *      | until when no process can take this one for dead (64 bit):    |
 *      | microseconds of the monotonic clock                           |
 *    8 | version: its lowest bit names the list that is valid          |
 *   12 | the highest number that any process had                       |
 *   64 +---------------------------------------------------------------+
 *      | two lists: how many words follow · per process: its number ·  |
 *      | upTo · count of pairs · pairs of thread and session           |
 *      +---------------------------------------------------------------+
 *
 * A thread's incarnation begins with the number of its process, so that no two have the same anywhere.
 */
import { monotonicMs } from './real-time.ts';
import { isEarlierSession } from './view-table.ts';
import { CACHE_LINE_BYTES, loadLong, storeLong, WORD_BYTES } from './words.ts';

/** What a process says. It stays true: an old one says too little, and nothing wrong. */
export interface Survivors {
  /** An incarnation: of the threads up to this one only those in `living` live. */
  readonly upTo: number;
  /** With the number of the session that each has now: those before it have ended. */
  readonly living: readonly (readonly [thread: number, session: number])[];
}

/** 'ended': the session, while its thread lives. */
export type SessionLife = 'alive' | 'ended' | 'dead';

export const PROCESS_NUMBERS = 2 ** 15;
/** Of the threads that one process may have in its life. */
const THREAD_BITS = 16;
/** Left for actor threads that take the place of dead ones. */
const SPARE_NUMBERS = 2 ** 10;

const VERSION = 2;
const HIGHEST = 3;
const FIRST_WORD = CACHE_LINE_BYTES / WORD_BYTES;
const PROCESS_WORDS = 3;
/** Of all processes together. */
const THREADS_MAX = 2 ** 15;
const LIST_WORDS = 1 + PROCESS_WORDS * PROCESS_NUMBERS + 2 * THREADS_MAX;
const NOTHING_SAID: Survivors = { upTo: -1, living: [] };

/** By process: upTo, and the session of each thread that lives. */
type Known = Map<number, readonly [upTo: number, sessions: ReadonlyMap<number, number>]>;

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
  return new SharedArrayBuffer((FIRST_WORD + 2 * LIST_WORDS) * WORD_BYTES);
}

export class ProcessTable {
  readonly #words: Int32Array;
  readonly #longs: BigInt64Array;
  #known: Known = new Map();
  #version = 0;

  constructor(buffer: SharedArrayBuffer) {
    this.#words = new Int32Array(buffer);
    this.#longs = new BigInt64Array(buffer, 0, 1);
  }

  /** As far as gateways have told. */
  lifeOf(incarnation: number, session: number): SessionLife {
    const known = this.#read().get(processOf(incarnation));
    if (known === undefined) return 'dead';
    const [upTo, sessions] = known;
    if (incarnation > upTo) return 'alive';
    const present = sessions.get(incarnation);
    if (present === undefined) return 'dead';
    return isEarlierSession(session, present) ? 'ended' : 'alive';
  }

  count(): number {
    return this.#read().size;
  }

  /** The gateway alone: the processes that live, and what each has said, as far as there is room for that. */
  setLiving(processes: ReadonlyMap<number, Survivors | undefined>): void {
    const version = (Atomics.load(this.#words, VERSION) + 1) | 0;
    const first = listAt(version);
    let [at, room] = [first, THREADS_MAX];
    for (const [process, said] of processes) {
      const { upTo, living } = said && said.living.length <= room ? said : NOTHING_SAID;
      room -= living.length;
      const words = [process, upTo, living.length, ...living.flat()];
      for (const word of words) Atomics.store(this.#words, ++at, word);
    }
    Atomics.store(this.#words, first, at - first);
    Atomics.store(this.#words, HIGHEST, Math.max(this.highest(), ...processes.keys()));
    // Publishes the list; pairs with both loads in #read(). A death before leaves the other one valid.
    Atomics.store(this.#words, VERSION, version);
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

  #read(): Known {
    for (;;) {
      const version = Atomics.load(this.#words, VERSION);
      if (version === this.#version) return this.#known;
      const first = listAt(version);
      const length = Atomics.load(this.#words, first);
      const words = Array.from({ length }, (_, i) => Atomics.load(this.#words, first + 1 + i));
      // This list is written anew only after the other one has become valid.
      if (Atomics.load(this.#words, VERSION) !== version) continue;
      this.#known = decode(words);
      this.#version = version;
      return this.#known;
    }
  }
}

function listAt(version: number): number {
  return FIRST_WORD + (version & 1) * LIST_WORDS;
}

function decode(words: readonly number[]): Known {
  const known: Known = new Map();
  for (let at = 0; at < words.length; ) {
    const [process, upTo, count] = words.slice(at, (at += PROCESS_WORDS));
    const sessions = new Map<number, number>();
    for (let i = 0; i < count; i++, at += 2) sessions.set(words[at], words[at + 1]);
    known.set(process, [upTo, sessions]);
  }
  return known;
}
