/**
 * The promises of a group of changes made in one event-loop tick. The changes share one underlying promise,
 * and each caller gets a promise derived from it. There may be thousands of changes, and a closure for each
 * would cost more than the change itself.
 */

import { type DurableResults, isDiskFullError, type OpenState } from '../records/log.ts';
import type { Outcome } from './change-queue.ts';

/** Limits the group so that it rarely spans entries, since a later entry may have to wait for space. */
const CHANGES_MAX = 128;

export class TickPromises {
  readonly #openState: OpenState;
  readonly #durableResults: DurableResults | undefined;
  /** The number of changes so far, which is also the index of the next change. */
  count = 0;
  /** The number of changes that have neither completed nor failed. */
  #pending = 0;
  /** The number of results that #nextResult() has returned. */
  #taken = 0;
  /** Outcomes and errors by index. Most changes have neither. */
  #outcomes: Outcome[] | undefined;
  #errors: Map<number, unknown> | undefined;
  /** The error that waiting for the disk has produced. It applies to all the changes. */
  #diskError: unknown;
  /**
   * Set if a change has failed because the disk is full. The group then settles without waiting for the disk,
   * so that the error is not delayed, and each successful change waits for the disk separately.
   */
  #reportsEarly = false;
  /**
   * Delays the results until the callers' next time slice, even if the changes are sent earlier. It does not
   * apply to results that wait for the disk, which must resolve in the order in which they become durable.
   */
  notBefore: Promise<void> | undefined;
  #end = (_after?: Promise<void>): void => {};
  readonly #ended = new Promise<void>((resolve) => {
    this.#end = resolve;
  });

  /**
   * @param durableResults Delays results until they are durable. Undefined if the callers do not wait for the
   * disk.
   */
  constructor(openState: OpenState, durableResults: DurableResults | undefined) {
    this.#openState = openState;
    this.#durableResults = durableResults;
  }

  /** Whether another change may join: the group is pending, is not full, and has the same durability. */
  accepts(durableResults: DurableResults | undefined): boolean {
    return this.#pending > 0 && this.count < CHANGES_MAX && durableResults === this.#durableResults;
  }

  /** Adds a change and returns its promise. */
  add(): Promise<Outcome> {
    this.count++;
    this.#pending++;
    return this.#ended.then(this.#nextResult);
  }

  failed(error: unknown, index = 0): void {
    if (this.#pending <= 0) return;
    (this.#errors ??= new Map()).set(index, error);
    this.#reportsEarly ||= isDiskFullError(error);
    this.done(undefined);
  }

  done(outcome: Outcome, index = 0): void {
    if (outcome !== undefined) (this.#outcomes ??= [])[index] = outcome;
    if (--this.#pending !== 0) return;
    if (this.#durableResults === undefined || this.#reportsEarly) return this.#end(this.notBefore);
    this.#durableResults.onDurable((diskError) => {
      this.#diskError = diskError;
      this.#end();
    });
  }

  /** Returns the result of the next change. Promise reactions run in order, so a counter identifies it. */
  readonly #nextResult = (): Outcome | Promise<Outcome> => {
    const index = this.#taken++;
    const value = this.#outcomes?.[index];
    if (this.#errors?.has(index)) return this.#openState.failed(this.#errors.get(index));
    if (this.#diskError !== undefined) return this.#openState.failed(this.#diskError);
    return this.#reportsEarly && this.#durableResults
      ? this.#durableResults.whenDurable(Promise.resolve(value))
      : value;
  };
}
