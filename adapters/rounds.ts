/**
 * Gathers what the requests of one round of the event loop ask for, so that it shares an entry of the log.
 * Every thread plays every entry, and one with many changes costs it far less than many with one.
 */
import { scheduler } from 'node:timers/promises';

/** A test may have put a fake on the object, but not on its class. */
const { yield: immediate } = Object.getPrototypeOf(scheduler) as typeof scheduler;

/** A round ends early once its keys have this many characters: it has to fit in a transaction. */
const CHARACTERS_MAX = 4096;
const CHARACTERS_PER_CALL = 16;

export class Rounds<Call extends { readonly key: string }> {
  readonly #isInBody: () => boolean;
  readonly #run: (calls: readonly Call[]) => void;
  #calls: Call[] = [];
  #characters = 0;

  /** `run` gets the calls of a round, in order, and must not throw. */
  constructor(isInBody: () => boolean, run: (calls: readonly Call[]) => void) {
    this.#isInBody = isInBody;
    this.#run = run;
  }

  /** A call in the body of a transaction belongs to that, and to no round. */
  add(call: Call): void {
    if (this.#isInBody()) return this.#run([call]);
    const characters = CHARACTERS_PER_CALL + call.key.length;
    // BEFORE it joins: a key that is too long fails alone.
    if (this.#characters + characters > CHARACTERS_MAX) this.end();
    this.#characters += characters;
    if (this.#calls.push(call) === 1) void immediate.call(scheduler).then(() => this.end());
  }

  /** Ends the round now; with a key, only if a call for it waits. */
  end(key?: string): void {
    const calls = this.#calls;
    if (!calls.some((call) => key === undefined || call.key === key)) return;
    // The transaction may be taken back, and these calls are no part of it.
    if (this.#isInBody()) return;
    this.#calls = [];
    this.#characters = 0;
    this.#run(calls);
  }
}
