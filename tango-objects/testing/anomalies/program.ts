/**
 * Runs a client's transaction step by step. A transaction function is synchronous and cannot be suspended,
 * so suspension is emulated by throwing. To resume, the function runs again from the start up to the next
 * yield. The view has not advanced, so the function must read the same values as before.
 */
import { TangoError } from '../../../common/tango-error.ts';
import type { ListOperation } from '../checkers/list-transaction.ts';
import { Attempt } from './attempt.ts';
import type { Host } from './host.ts';
import type { Grain } from './mode.ts';
import { type TransactionSpec, VoluntaryAbort } from './transaction-spec.ts';

const SUSPENDED = new Error('the transaction function is suspended');

export class Program {
  readonly host: Host;
  readonly spec: TransactionSpec;
  readonly attempts: Attempt[] = [];
  readonly #grain: Grain;
  /** Returns the time in half steps. An odd value marks the end of a step. */
  readonly #now: () => number;
  #resume: (() => void) | undefined;

  constructor(host: Host, spec: TransactionSpec, grain: Grain, now: () => number) {
    this.host = host;
    this.spec = spec;
    this.#grain = grain;
    this.#now = now;
  }

  /** 'due' means that the program can step now, and 'waiting' that it can step after a delay. */
  get state(): 'due' | 'waiting' | 'ended' {
    const { state, isAlive } = this.host.client;
    if (!isAlive) return 'ended';
    if (state !== 'idle') return state;
    return this.#resume === undefined ? 'ended' : 'due';
  }

  step(): void {
    const { client } = this.host;
    client.served = 0;
    if (client.state !== 'idle') return client.step();
    const go = this.#resume;
    this.#resume = undefined;
    go?.();
  }

  async run(): Promise<void> {
    const { retries = 0 } = this.spec;
    for (let number = 0; number <= retries; number++) {
      const attempt = new Attempt(this.spec, number);
      this.attempts.push(attempt);
      await this.#waitForStep();
      attempt.call = this.#now();
      try {
        if (this.spec.act === undefined) await this.#attempt(attempt);
        else attempt.result = await this.spec.act(this.host.client.views);
        attempt.outcome = 'committed';
      } catch (error) {
        attempt.code = error instanceof TangoError ? error.code : String(error);
        if (error instanceof VoluntaryAbort) attempt.outcome = 'aborted';
        else attempt.outcome = attempt.code === 'ERR_CONFLICT' ? 'conflict' : 'failed';
      }
      attempt.return = this.#now() + 1;
      if (attempt.outcome !== 'conflict') return;
    }
  }

  async #attempt(attempt: Attempt): Promise<void> {
    const { views } = this.host.client;
    // Sync as `transact()` would, but in a separate step.
    attempt.snapshot = await views.sync();
    attempt.begun = this.#now() + 1;
    const { isReadOnly = false } = this.spec;
    const options = { stale: true, retries: 0, readOnly: isReadOnly };
    const isWhole = this.#grain === 'coarse' || this.#grain === 'whole';
    let yields = isWhole ? Number.POSITIVE_INFINITY : 0;
    if (this.#grain === 'fine' || this.#grain === 'parts') await this.#waitForStep();
    for (; ; yields++) {
      try {
        attempt.result = await views.transactions.transact(
          () => this.#runBody(attempt, yields),
          options,
        );
        return;
      } catch (error) {
        if (error !== SUSPENDED) throw error;
      }
      await this.#waitForStep();
    }
  }

  /** Runs the transaction function, and throws SUSPENDED at yield number `yields`. */
  #runBody(attempt: Attempt, yields: number): unknown {
    const before = attempt.operations;
    const { position } = this.host.client.views;
    if (position !== attempt.snapshot) {
      // A trim passed the view after the sync, so the view has caught up again.
      attempt.snapshot = position;
      attempt.begun = this.#now() + 1;
    }
    attempt.restart();
    const body = this.spec.body(this.host.session(attempt));
    if (!isGenerator(body)) return body;
    for (let count = 0; ; count++) {
      const { done, value } = body.next();
      checkSame(before, attempt.operations);
      if (done) return value;
      if (count === yields) throw SUSPENDED;
    }
  }

  #waitForStep(): Promise<void> {
    return new Promise((go) => {
      this.#resume = go;
    });
  }
}

function isGenerator(value: unknown): value is Generator<void, unknown> {
  return typeof value === 'object' && value !== null && Symbol.iterator in value && 'next' in value;
}

/** Checks opacity: a rerun of the function must read the same values. */
function checkSame(before: readonly ListOperation[], now: readonly ListOperation[]): void {
  const common = Math.min(before.length, now.length);
  const was = JSON.stringify(before.slice(0, common));
  const is = JSON.stringify(now.slice(0, common));
  if (was !== is)
    throw new Error(`a view advanced during a transaction function: ${was}, then ${is}`);
}
