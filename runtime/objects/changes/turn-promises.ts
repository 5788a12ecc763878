/**
 * The promises of the changes made in one event-loop tick. The changes share one underlying promise, and
 * each caller gets a promise derived from it. There may be thousands of changes, and a closure for each
 * would cost more than the change itself.
 */

import { isRefusedByDisk, type KeptResults, type OpenGate } from '../records/log.ts';
import type { Outcome } from './change-queue.ts';

/** Limits the group so that it rarely spans entries, since a later entry may have to wait for space. */
const CHANGES_MAX = 128;

export class TurnPromises {
  readonly #gate: OpenGate;
  readonly #kept: KeptResults | undefined;
  /** The number of changes so far, which is also the index of the next change. */
  count = 0;
  #left = 0;
  #taken = 0;
  /** Outcomes and errors by index. Most changes have neither. */
  #outcomes: Outcome[] | undefined;
  #errors: Map<number, unknown> | undefined;
  /** The error that waiting for the disk has produced. It applies to all the changes. */
  #refusal: unknown;
  /**
   * Set if the disk has rejected a change. That is reported at once; the other changes then wait
   * separately.
   */
  #isEarly = false;
  #end = (): void => {};
  readonly #ended = new Promise<void>((end) => {
    this.#end = end;
  });

  /** @param kept Delays results until they are durable. Undefined if the callers do not wait for the disk. */
  constructor(gate: OpenGate, kept: KeptResults | undefined) {
    this.#gate = gate;
    this.#kept = kept;
  }

  /** Whether another change may join: the group is pending, is not full, and has the same durability. */
  takes(kept: KeptResults | undefined): boolean {
    return this.#left > 0 && this.count < CHANGES_MAX && kept === this.#kept;
  }

  /** Adds a change and returns its promise. */
  add(): Promise<Outcome> {
    this.count++;
    this.#left++;
    return this.#ended.then(this.#take);
  }

  failed(error: unknown, index = 0): void {
    if (this.#left <= 0) return;
    (this.#errors ??= new Map()).set(index, error);
    this.#isEarly ||= isRefusedByDisk(error);
    this.done(undefined);
  }

  done(outcome: Outcome, index = 0): void {
    if (outcome !== undefined) (this.#outcomes ??= [])[index] = outcome;
    if (--this.#left !== 0) return;
    if (this.#kept === undefined || this.#isEarly) return this.#end();
    this.#kept.when((refusal) => {
      this.#refusal = refusal;
      this.#end();
    });
  }

  /** Returns the result of the next change. Promise reactions run in order, so a counter identifies it. */
  readonly #take = (): Outcome | Promise<Outcome> => {
    const index = this.#taken++;
    const value = this.#outcomes?.[index];
    if (this.#errors?.has(index)) return this.#gate.failed(this.#errors.get(index));
    if (this.#refusal !== undefined) return this.#gate.failed(this.#refusal);
    return this.#isEarly && this.#kept ? this.#kept.told(Promise.resolve(value)) : value;
  };
}
