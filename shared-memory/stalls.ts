/**
 * Finds threads that stand still, by a word that they have to change. Looks are counted, not timed: a process
 * that was stopped as a whole has no stalls. Any number of threads may look, each with its own Stalls.
 */
import type { ThreadIndex, ThreadTable } from './thread-table.ts';
import { hasBeaten, type ViewTable } from './view-table.ts';

const SESSION_LOOK_MS_MAX = 50;
const LOOKS_PER_SESSION = 20;
/** Looks at an actor thread; more before its first beat, since a busy machine takes seconds to load it. */
const MISSED_MAX = 6;
const MISSED_AT_FIRST_MAX = 60;

interface Seen {
  readonly incarnation: number;
  readonly beats: number;
  /** Looks until it counts as stalled. */
  left: number;
}

type Beats = (thread: ThreadIndex) => number;
/** How many looks may find these beats again. `isFirst`: no others were seen of the thread. */
type Patience = (beats: number, isFirst: boolean) => number;

export class Stalls {
  readonly #beatsOf: Beats;
  readonly #patience: Patience;
  readonly #seen = new Map<ThreadIndex, Seen>();

  constructor(beatsOf: Beats, patience: Patience) {
    this.#beatsOf = beatsOf;
    this.#patience = patience;
  }

  /** 'alive' since the last look, 'missed', or 'stalled', which is told once. */
  look(thread: ThreadIndex, incarnation: number): 'alive' | 'missed' | 'stalled' {
    const beats = this.#beatsOf(thread);
    const seen = this.#seen.get(thread);
    const isKnown = seen?.incarnation === incarnation;
    if (isKnown && seen.beats === beats) return --seen.left === 0 ? 'stalled' : 'missed';
    this.#seen.set(thread, { incarnation, beats, left: this.#patience(beats, !isKnown) });
    return 'alive';
  }

  /** The beats at which the thread stands still; undefined: it does not. */
  stalledAt(thread: ThreadIndex, incarnation: number): number | undefined {
    const seen = this.#seen.get(thread);
    return seen?.incarnation === incarnation && seen.left <= 0 ? seen.beats : undefined;
  }
}

/** Each look rings the thread: one that sleeps beats when it wakes. */
export function actorStalls(threads: ThreadTable): Stalls {
  const beatsOf: Beats = (thread) => {
    const beats = threads.heartbeat(thread);
    threads.ring(thread);
    return beats;
  };
  return new Stalls(beatsOf, (_beats, isFirst) => (isFirst ? MISSED_AT_FIRST_MAX : MISSED_MAX));
}

export function sessionLookMs(timeoutMs: number): number {
  return Math.min(SESSION_LOOK_MS_MAX, timeoutMs / LOOKS_PER_SESSION);
}

/** For a look every sessionLookMs(). A session that was never used does not stall. */
export function sessionStalls(views: ViewTable, timeoutMs: number): Stalls {
  const looks = Math.ceil(timeoutMs / sessionLookMs(timeoutMs));
  const patience: Patience = (beats) => (hasBeaten(beats) ? looks : Number.POSITIVE_INFINITY);
  return new Stalls((thread) => views.beats(thread), patience);
}
