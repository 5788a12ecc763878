/**
 * Lists the live processes that share a log, and the live threads and sessions that each process has
 * reported. The log is either in etcd or in a "shared store": a directory that several processes have open.
 * One thread of this process writes the table: the gateway with etcd, and the housekeeper with a shared
 * store. The other threads only read it, except that any thread may call raiseNewest().
 *
 *    0 +-----------------------------------------------------------------+
 *      | the time until which no other process can consider this one     |
 *      | dead (64 bit), in microseconds of the monotonic clock           |
 *    8 | version: its lowest bit selects the valid list                  |
 *   12 | the highest process number seen so far                          |
 *   16 | shared store: the newest process, with the number of the batch  |
 *      | in which it joined (64 bit)                                     |
 *   24 | shared store: the newest process that the valid list accounts   |
 *      | for                                                             |
 *   64 +-----------------------------------------------------------------+
 *      | two lists. Each has its length in words, then for each process  |
 *      | its number and its LivenessReport: `upTo` · the number of live  |
 *      | threads · the incarnation and session number of each thread     |
 *      +-----------------------------------------------------------------+
 *
 * The high bits of an incarnation are the process number, so incarnations are unique across the cluster.
 */
import { THREADS_SHARE_HRTIME } from '../common/other-runtimes.ts';
import { monotonicMs, sharedMs } from './real-time.ts';
import { isEarlierSession } from './view-table.ts';
import { CACHE_LINE_BYTES, loadLong, raiseLong, storeLong, WORD_BYTES } from './words.ts';

/** A process's report of its live threads. An outdated report is incomplete, but never wrong. */
export interface LivenessReport {
  /** The highest incarnation that the report covers. A covered thread is alive only if it is in `living`. */
  readonly upTo: number;
  /** Each live thread's incarnation and current session number. The thread's earlier sessions have ended. */
  readonly living: readonly (readonly [thread: number, session: number])[];
}

/**
 * 'ended' means that the session has ended but its thread is alive. 'dead' means that the thread has
 * exited, or that its process is no longer listed. The latter includes a process that is only frozen or cut
 * off, and whose lease has expired.
 */
export type SessionState = 'alive' | 'ended' | 'dead';

export const PROCESS_NUMBERS = 2 ** 15;
/** The low bits of an incarnation, which number the threads that a process starts during one run. */
const THREAD_BITS = 16;
/** Incarnations reserved for actor threads that replace dead ones. */
const RESERVED_INCARNATIONS = 2 ** 10;

const VERSION = 2;
const HIGHEST = 3;
const NEWEST_LONG = 2;
const LISTED_NEWEST = 6;
const FIRST_WORD = CACHE_LINE_BYTES / WORD_BYTES;
const PROCESS_WORDS = 3;
/** The maximum number of threads in a list, across all processes. */
const THREADS_MAX = 2 ** 15;
const LIST_WORDS = 1 + PROCESS_WORDS * PROCESS_NUMBERS + 2 * THREADS_MAX;
const EMPTY_REPORT: LivenessReport = { upTo: -1, living: [] };

/** Maps a process number to its `upTo` and to the current session of each live thread. */
type ReportsByProcess = Map<number, readonly [upTo: number, sessions: ReadonlyMap<number, number>]>;

/** Returns the base of a process's incarnations. All of them are above this value. */
export function firstIncarnation(process: number): number {
  return process << THREAD_BITS;
}

/**
 * Returns whether another thread may attach, given the last incarnation issued. A process has only 2^16
 * incarnations, including the reserved ones; any more would overflow into the next process number.
 */
export function hasIncarnationsLeft(lastIncarnation: number): boolean {
  return lastIncarnation % 2 ** THREAD_BITS < 2 ** THREAD_BITS - RESERVED_INCARNATIONS;
}

export function processOf(incarnation: number): number {
  return incarnation >>> THREAD_BITS;
}

/**
 * Returns the number that a process uses in its incarnations. `process` is its number in this cluster, and
 * `earlier` is how many process numbers the log had used before it was migrated to this cluster. The result
 * wraps around, and is never 0.
 */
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
  #known: ReportsByProcess = new Map();
  #version = 0;

  constructor(buffer: SharedArrayBuffer) {
    this.#words = new Int32Array(buffer);
    this.#longs = new BigInt64Array(buffer, 0, NEWEST_LONG + 1);
  }

  /**
   * Returns the state of a thread's session, according to the reports received so far. A thread of a live
   * process counts as alive unless a report covers it and says otherwise.
   */
  sessionState(incarnation: number, session: number): SessionState {
    return this.reportedState(incarnation, session) ?? 'dead';
  }

  /** Like sessionState(), but returns undefined if the list omits the thread's process as dead. */
  reportedState(incarnation: number, session: number): SessionState | undefined {
    const process = processOf(incarnation);
    // Load this BEFORE the list, which is therefore at least as new.
    const listedNewest = Atomics.load(this.#words, LISTED_NEWEST);
    const known = this.#read().get(process);
    if (known === undefined)
      return isBetween(listedNewest, process, this.newest()) ? 'alive' : undefined;
    const [upTo, sessions] = known;
    if (incarnation > upTo) return 'alive';
    const current = sessions.get(incarnation);
    if (current === undefined) return 'dead';
    return isEarlierSession(session, current) ? 'ended' : 'alive';
  }

  /** Returns the number of live processes. */
  count(): number {
    return this.#read().size;
  }

  /**
   * Publishes the live processes and their reports. A report that would take the list beyond THREADS_MAX
   * threads is omitted, so all threads of its process count as alive.
   * @param newest The value of newest() BEFORE the processes were listed. Later processes count as alive.
   */
  setLiveProcesses(processes: ReadonlyMap<number, LivenessReport | undefined>, newest = 0): void {
    const version = (Atomics.load(this.#words, VERSION) + 1) | 0;
    const first = listAt(version);
    let [at, capacityLeft] = [first, THREADS_MAX];
    for (const [process, report] of processes) {
      const { upTo, living } =
        report && report.living.length <= capacityLeft ? report : EMPTY_REPORT;
      capacityLeft -= living.length;
      const words = [process, upTo, living.length, ...living.flat()];
      for (const word of words) Atomics.store(this.#words, ++at, word);
    }
    Atomics.store(this.#words, first, at - first);
    Atomics.store(this.#words, HIGHEST, Math.max(this.highest(), ...processes.keys()));
    // Publishes the list; pairs with both loads in #read(). Until this store, the other list stays valid.
    Atomics.store(this.#words, VERSION, version);
    Atomics.store(this.#words, LISTED_NEWEST, newest);
  }

  /** Returns the number of the last process that joined the shared store, or 0 for a log in etcd. */
  newest(): number {
    return loadLong(this.#longs, NEWEST_LONG) % PROCESS_NUMBERS;
  }

  /** Records that `process` has joined in the batch `batch`. Call it BEFORE applying any later batch. */
  raiseNewest(batch: number, process: number): void {
    raiseLong(this.#longs, NEWEST_LONG, batch * PROCESS_NUMBERS + process);
  }

  /** Returns the highest process number seen so far. */
  highest(): number {
    return Atomics.load(this.#words, HIGHEST);
  }

  /** Returns true if other processes may consider this one dead, and may have taken over its locks. */
  isCutOff(): boolean {
    return sharedMs() * 1000 >= loadLong(this.#longs, 0);
  }

  /**
   * Records the monotonicMs() time until which this process's lease cannot expire. Only the thread that
   * writes the table may call it.
   */
  setSafeUntil(ms: number): void {
    const untilMs = THREADS_SHARE_HRTIME ? ms : sharedMs() + ms - monotonicMs();
    storeLong(this.#longs, 0, Math.floor(untilMs * 1000));
  }

  #read(): ReportsByProcess {
    for (;;) {
      const version = Atomics.load(this.#words, VERSION);
      if (version === this.#version) return this.#known;
      const first = listAt(version);
      const length = Atomics.load(this.#words, first);
      const words = Array.from({ length }, (_, i) => Atomics.load(this.#words, first + 1 + i));
      // The copy is intact if the version is unchanged: a list is rewritten only while the other is valid.
      if (Atomics.load(this.#words, VERSION) !== version) continue;
      this.#known = decode(words);
      this.#version = version;
      return this.#known;
    }
  }
}

/** Returns whether `process` comes after `after` and not after `last`. Process numbers wrap around. */
function isBetween(after: number, process: number, last: number): boolean {
  return after <= last ? after < process && process <= last : after < process || process <= last;
}

function listAt(version: number): number {
  return FIRST_WORD + (version & 1) * LIST_WORDS;
}

function decode(words: readonly number[]): ReportsByProcess {
  const known: ReportsByProcess = new Map();
  for (let at = 0; at < words.length;) {
    const [process, upTo, count] = words.slice(at, (at += PROCESS_WORDS));
    const sessions = new Map<number, number>();
    for (let i = 0; i < count; i++, at += 2) sessions.set(words[at], words[at + 1]);
    known.set(process, [upTo, sessions]);
  }
  return known;
}
