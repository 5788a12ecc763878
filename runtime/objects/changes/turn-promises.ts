/**
 * The promises of changes that one turn of the event loop makes. They have one in common, and each caller
 * gets what follows from it: there may be thousands, and a closure for each costs more than the change.
 */

import type { RecordOutcome } from '../base/playback-listener.ts';
import { isRefusedByDisk, type KeptResults, type OpenGate } from '../records/log.ts';

type Outcome = RecordOutcome | undefined;

/** So that few of them are in more than one entry: the next one may have to wait for room. */
const CHANGES_MAX = 128;

/** How one change has ended. */
class Told {
  readonly #together: TurnPromises;
  value: Outcome;
  error: unknown;
  hasFailed = false;
  #isTold = false;
  /** What the caller gets. */
  readonly result: Promise<Outcome>;

  constructor(together: TurnPromises, result: Promise<Outcome>) {
    this.#together = together;
    this.result = result;
  }

  done(value: Outcome): void {
    if (this.#isTold) return;
    this.value = value;
    this.#isTold = true;
    this.#together.told();
  }

  /** Does nothing if the change has ended, as for a promise. */
  failed(error: unknown): void {
    if (this.#isTold) return;
    this.error = error;
    this.hasFailed = this.#isTold = true;
    this.#together.told();
  }
}

export class TurnPromises {
  readonly #gate: OpenGate;
  readonly kept: KeptResults | undefined;
  readonly #changes: Told[] = [];
  #left = 0;
  #taken = 0;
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
    this.kept = kept;
  }

  /** Whether it takes no more: its changes have ended, or there are so many that they would wait for long. */
  get isOver(): boolean {
    return this.#left === 0 || this.#changes.length >= CHANGES_MAX;
  }

  /** For the next change. */
  add(): Told {
    // Reactions run in this order, whatever is called before the change is made.
    const told = new Told(this, this.#ended.then(this.#take));
    this.#changes.push(told);
    this.#left++;
    return told;
  }

  told(): void {
    if (--this.#left > 0) return;
    this.#isEarly = this.#changes.some(({ error }) => isRefusedByDisk(error));
    if (this.kept === undefined || this.#isEarly) return this.#end();
    this.kept.when((refusal) => {
      this.#refusal = refusal;
      this.#end();
    });
  }

  /** Called once for each change, in order, as reactions to a promise are. */
  readonly #take = (): Outcome | Promise<Outcome> => {
    const { value, error, hasFailed } = this.#changes[this.#taken++];
    if (hasFailed) return this.#gate.failed(error);
    if (this.#refusal !== undefined) return this.#gate.failed(this.#refusal);
    return this.#isEarly && this.kept ? this.kept.told(Promise.resolve(value)) : value;
  };
}
