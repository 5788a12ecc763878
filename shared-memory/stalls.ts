/**
 * Detects stalled threads by polling a heartbeat that each thread must keep changing. It counts polls
 * instead of measuring time, so suspending the whole process causes no false alarms. Any number of threads
 * may poll, each with its own StallDetector.
 */
import type { ThreadIndex, ThreadTable } from './thread-table.ts';
import { hasHeartbeat, type ViewTable } from './view-table.ts';

/** Sessions are polled POLLS_PER_SESSION times per timeout, but at least every SESSION_POLL_MS_MAX. */
const SESSION_POLL_MS_MAX = 50;
const POLLS_PER_SESSION = 20;
/** A thread that watches no other session only sends heartbeats, at least this often. */
const SESSION_BEAT_MS_MAX = 500;
/**
 * An actor thread has stalled after this many polls without a new heartbeat. MISSED_POLLS_AT_START_MAX
 * applies instead to a thread that has not begun to serve when it is first polled, because a busy machine can
 * take seconds to start a thread.
 */
const MISSED_POLLS_MAX = 6;
const MISSED_POLLS_AT_START_MAX = 60;

interface Seen {
  readonly incarnation: number;
  readonly beats: number;
  /** The remaining polls until the thread counts as stalled. */
  pollsLeft: number;
}

type Beats = (thread: ThreadIndex) => number;
/**
 * Returns how many polls may see an unchanged heartbeat. `isFirst` is true for the first heartbeat value that
 * the detector sees for a thread.
 */
type MissLimit = (beats: number, isFirst: boolean, thread: ThreadIndex) => number;

export class StallDetector {
  readonly #beatsOf: Beats;
  readonly #missLimit: MissLimit;
  readonly #seen = new Map<ThreadIndex, Seen>();

  constructor(beatsOf: Beats, missLimit: MissLimit) {
    this.#beatsOf = beatsOf;
    this.#missLimit = missLimit;
  }

  /**
   * Polls a thread. Returns 'alive' at its first poll, or if its heartbeat has changed since the last poll.
   * Otherwise returns 'missed', except that the poll that reaches the limit returns 'stalled'.
   */
  poll(thread: ThreadIndex, incarnation: number): 'alive' | 'missed' | 'stalled' {
    const beats = this.#beatsOf(thread);
    const seen = this.#seen.get(thread);
    const isKnown = seen?.incarnation === incarnation;
    if (isKnown && seen.beats === beats) return --seen.pollsLeft === 0 ? 'stalled' : 'missed';
    this.#seen.set(thread, {
      incarnation,
      beats,
      pollsLeft: this.#missLimit(beats, !isKnown, thread),
    });
    return 'alive';
  }

  /** Returns the heartbeat value at which the thread has stalled, or undefined if it has not stalled. */
  stalledAt(thread: ThreadIndex, incarnation: number): number | undefined {
    const seen = this.#seen.get(thread);
    return seen?.incarnation === incarnation && seen.pollsLeft <= 0 ? seen.beats : undefined;
  }
}

/**
 * Creates a detector for actor threads.
 * @param wakes Whether each poll wakes a sleeping thread, so that it sends a heartbeat.
 */
export function actorStallDetector(threads: ThreadTable, wakes = true): StallDetector {
  const beatsOf: Beats = (thread) => {
    const beats = threads.heartbeat(thread);
    if (wakes) threads.wake(thread);
    return beats;
  };
  return new StallDetector(beatsOf, (_beats, isFirst, thread) =>
    isFirst && !threads.isServing(thread) ? MISSED_POLLS_AT_START_MAX : MISSED_POLLS_MAX,
  );
}

export function sessionPollMs(timeoutMs: number): number {
  return Math.min(SESSION_POLL_MS_MAX, timeoutMs / POLLS_PER_SESSION);
}

/** Returns the longest interval between two heartbeats of a session. */
export function sessionBeatMs(timeoutMs: number): number {
  return Math.min(SESSION_BEAT_MS_MAX, timeoutMs / POLLS_PER_SESSION);
}

/**
 * Creates a detector for sessions, to be polled every sessionPollMs(). An unused session never stalls.
 * @param extraMs Extends the timeout.
 */
export function sessionStallDetector(
  views: ViewTable,
  timeoutMs: number,
  extraMs = 0,
): StallDetector {
  const pollMs = sessionPollMs(timeoutMs);
  // The last heartbeat may be older than the stall.
  const polls = Math.ceil((timeoutMs + extraMs + (sessionBeatMs(timeoutMs) - pollMs)) / pollMs);
  const missLimit: MissLimit = (beats) => (hasHeartbeat(beats) ? polls : Number.POSITIVE_INFINITY);
  return new StallDetector((thread) => views.beats(thread), missLimit);
}
