/**
 * Which threads have ended, or lost their session, although their process lives, in a log that several share:
 * the processes say so themselves. Written by this process's gateway, read by its threads.
 *
 *    0 +---------------------------------------------------------------+
 *      | version: odd while the rest is being written                  |
 *    4 | how many words follow                                         |
 *    8 | per process: its number · upTo · count of pairs · pairs of    |
 *      | thread and session                                            |
 *      +---------------------------------------------------------------+
 */
import { isEarlierSession } from './view-table.ts';
import { WORD_BYTES } from './words.ts';

/** What a process says. It stays true: an old one says too little, and nothing wrong. */
export interface Survivors {
  /** An incarnation: of the threads up to this one only those in `living` live. */
  readonly upTo: number;
  /** With the number of the session that each has now: those before it have ended. */
  readonly living: readonly (readonly [thread: number, session: number])[];
}

/** 'ended': the session, while its thread lives. */
export type SessionLife = 'alive' | 'ended' | 'dead';

/** Room for some 30,000 threads. */
const WORDS = 2 ** 16;
const VERSION = 0;
const LENGTH = 1;
const FIRST = 2;

export const SURVIVORS_BYTES = (FIRST + WORDS) * WORD_BYTES;

/** Of a process: upTo, and the session of each thread that lives. */
type Known = readonly [upTo: number, sessions: ReadonlyMap<number, number>];
const NOTHING: Known = [-1, new Map()];

export class SurvivorTable {
  readonly #words: Int32Array;
  #known = new Map<number, Known>();
  #version = 0;

  constructor(buffer: SharedArrayBuffer, byteOffset: number) {
    this.#words = new Int32Array(buffer, byteOffset, FIRST + WORDS);
  }

  /** The gateway alone, by number of the process. Nothing is known of one that finds no room. */
  write(processes: ReadonlyMap<number, Survivors | undefined>): void {
    const words: number[] = [];
    for (const [process, said] of processes) {
      const all = said ? [process, said.upTo, said.living.length, ...said.living.flat()] : [];
      if (words.length + all.length <= WORDS) for (const word of all) words.push(word);
    }
    // Odd already if the gateway before this one has died right here.
    const version = Atomics.load(this.#words, VERSION) | 1;
    Atomics.store(this.#words, VERSION, version);
    Atomics.store(this.#words, LENGTH, words.length);
    for (const [i, word] of words.entries()) Atomics.store(this.#words, FIRST + i, word);
    // Publishes the words; pairs with both loads in #read().
    Atomics.store(this.#words, VERSION, (version + 1) | 0);
  }

  /** Of a session in a process that lives. */
  lifeOf(process: number, thread: number, session: number): SessionLife {
    if (Atomics.load(this.#words, VERSION) !== this.#version) this.#read();
    const [upTo, sessions] = this.#known.get(process) ?? NOTHING;
    if (thread > upTo) return 'alive';
    const present = sessions.get(thread);
    if (present === undefined) return 'dead';
    return isEarlierSession(session, present) ? 'ended' : 'alive';
  }

  /** If they are being written just now, what was read before is true, too. */
  #read(): void {
    const version = Atomics.load(this.#words, VERSION);
    if ((version & 1) === 1) return;
    const length = Atomics.load(this.#words, LENGTH);
    const words = Array.from({ length }, (_, i) => Atomics.load(this.#words, FIRST + i));
    if (Atomics.load(this.#words, VERSION) !== version) return;
    this.#known = decode(words);
    this.#version = version;
  }
}

function decode(words: readonly number[]): Map<number, Known> {
  const known = new Map<number, Known>();
  for (let at = 0; at < words.length; ) {
    const [process, upTo, count] = words.slice(at, at + 3);
    const sessions = new Map<number, number>();
    const end = at + 3 + 2 * count;
    for (at += 3; at < end; at += 2) sessions.set(words[at], words[at + 1]);
    known.set(process, [upTo, sessions]);
  }
  return known;
}
