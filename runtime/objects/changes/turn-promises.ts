/**
 * The promises of changes that one turn of the event loop makes. They have one in common, and each caller
 * gets what follows from it: there may be thousands, and a closure for each costs more than the change.
 */

import { isRefusedByDisk, type KeptResults, type OpenGate } from '../records/log.ts';
import type { Outcome } from './change-queue.ts';

/** So that few of them are in more than one entry: the next one may have to wait for room. */
const CHANGES_MAX = 128;

export class TurnPromises {
  readonly #gate: OpenGate;
  readonly #kept: KeptResults | undefined;
  /** How many changes there are: the index of the next one. */
  count = 0;
  #left = 0;
  #taken = 0;
  /** By index. Most changes have neither. */
  #outcomes: Outcome[] | undefined;
  #errors: Map<number, unknown> | undefined;
  /** What the disk has said of all of them. */
  #refusal: unknown;
  /** One was refused by the disk, and the others may have to wait for it. */
  #isEarly = false;
  #end = (): void => {};
  readonly #ended = new Promise<void>((end) => {
    this.#end = end;
  });

  /** `kept`: undefined if nothing waits for a disk. */
  constructor(gate: OpenGate, kept: KeptResults | undefined) {
    this.#gate = gate;
    this.#kept = kept;
  }

  /** False once its changes have ended, or there are so many that they would wait for long. */
  takes(kept: KeptResults | undefined): boolean {
    return this.#left > 0 && this.count < CHANGES_MAX && kept === this.#kept;
  }

  /** The promise of the next change. */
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

  /** Called once for each change, in order, as reactions to a promise are. */
  readonly #take = (): Outcome | Promise<Outcome> => {
    const index = this.#taken++;
    const value = this.#outcomes?.[index];
    if (this.#errors?.has(index)) return this.#gate.failed(this.#errors.get(index));
    if (this.#refusal !== undefined) return this.#gate.failed(this.#refusal);
    return this.#isEarly && this.#kept ? this.#kept.told(Promise.resolve(value)) : value;
  };
}
