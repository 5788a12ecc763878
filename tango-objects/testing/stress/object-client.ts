/**
 * The base class of stress clients. It runs concurrent lanes of operations and notes the start and end
 * of each operation.
 */
import { createHash } from 'node:crypto';
import type { Random } from '../../../actors/simulation/random.ts';
import type { TangoError } from '../../../common/tango-error.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { sleep } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';

export type Outcome = 'ok' | 'fail' | 'unknown';

/** An operation, its outcome, and the client that performed it. */
export interface ClientRecord {
  readonly client: number;
  readonly input: unknown;
  readonly call: number;
  /** Infinity if the operation has not finished. */
  readonly return: number;
  readonly outcome: Outcome;
  readonly output?: unknown;
}

/** The record of an operation so far. `number` identifies the operation within its client. */
export type OperationNote = ClientRecord & { readonly number: number };

export interface StressClientOptions {
  readonly tango: Tango;
  readonly link: LinkKind;
  readonly note: (note: OperationNote) => void;
  readonly random: Random;
  /** A client number that is unique within the run. */
  readonly client: number;
  /** Part of the object names, so that each round has its own objects. */
  readonly round: number;
  /** The number of concurrent operations. */
  readonly lanes: number;
}

/** The probability that a lane yields to the event loop, which lets the thread receive the stop command. */
const YIELD_CHANCE = 0.25;
const VALUES_PER_CLIENT = 2 ** 20;

export abstract class StressClient {
  readonly options: StressClientOptions;
  #value: number;
  #operations = 0;
  #stopped = false;
  #lanes: Promise<unknown> = Promise.resolve();

  constructor(options: StressClientOptions) {
    this.options = options;
    this.#value = options.client * VALUES_PER_CLIENT;
  }

  /** Runs one operation to completion. */
  protected abstract step(): Promise<void>;
  /** Returns the full content of this thread's views. The caller has synced them. */
  protected abstract state(): unknown;

  /** Starts the lanes, or resumes them after `stop()`. An error in a lane crashes the thread. */
  start(): void {
    this.#stopped = false;
    this.#lanes = Promise.all(Array.from({ length: this.options.lanes }, () => this.#lane()));
  }

  /** Resolves when no operation is in progress. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#lanes;
  }

  /** Returns a digest of the current state, including iteration order. It must be equal in all threads. */
  async digest(): Promise<string> {
    await this.options.tango.sync();
    return createHash('sha256').update(JSON.stringify(this.state())).digest('hex');
  }

  /** Returns a value that is unique within the run. */
  protected nextValue(): number {
    return ++this.#value;
  }

  /**
   * Notes the input, runs the operation, and notes the outcome. `failed` maps an error to an outcome.
   */
  protected async perform(
    input: unknown,
    operation: () => unknown,
    failed: (error: unknown) => Outcome = failedOutcome,
  ): Promise<unknown> {
    const { note, client } = this.options;
    const begun = { client, number: ++this.#operations, input, call: monotonicMs() };
    note({ ...begun, return: Number.POSITIVE_INFINITY, outcome: 'unknown' });
    let outcome: Outcome = 'ok';
    let output: unknown;
    try {
      output = await operation();
    } catch (error) {
      outcome = failed(error);
      output = isTangoError(error) ? error.code : String(error);
    }
    note({ ...begun, return: monotonicMs(), outcome, output });
    return outcome === 'ok' ? output : undefined;
  }

  async #lane(): Promise<void> {
    const { random } = this.options;
    while (!this.#stopped) {
      await this.step();
      if (random.chance(YIELD_CHANCE)) await sleep(0);
    }
  }
}

/** Checks by name, because the bundled package and the sources each have their own `TangoError` class. */
export function isTangoError(error: unknown): error is TangoError {
  return error instanceof Error && error.name === 'TangoError';
}

/**
 * Classifies an error that a fault can cause, and rethrows any other. The entry must not be in the log if
 * the error's outcome says so, or if the error has no position.
 */
export function failedOutcome(error: unknown): Outcome {
  if (!isTangoError(error)) throw error;
  if (error.code !== 'ERR_TIMEOUT' && error.code !== 'ERR_ACTOR_EXITED') throw error;
  return error.outcome === 'not-applied' || error.position === undefined ? 'fail' : 'unknown';
}
