/** One execution of a scenario. A schedule chooses which client's program runs the next step. */
import { MessageType } from '../../../actors/message.ts';
import { assert } from '../../../shared-memory/assert.ts';
import type { Attempt } from './attempt.ts';
import type { Choices } from './choices.ts';
import { type Host, numberOf } from './host.ts';
import type { Mode } from './mode.ts';
import { Program } from './program.ts';
import type { ValueAtPosition } from './recorded-map.ts';
import type { TransactionSpec } from './transaction-spec.ts';

/** How often a client's wait may time out while other clients could still run. */
const EARLY_TIMEOUTS_MAX = 1;
const PICKS_MAX = 1000;
const MESSAGE_NAMES = new Map<number, string>(
  Object.entries(MessageType).map(([word, type]) => [type, word]),
);

/** The dependencies of an execution. */
export interface ExecutionContext {
  /** Resolves after all pending promise callbacks have run. */
  settle(): Promise<void>;
  /** Synchronously fails over to a new sequencer. */
  replaceSequencer(): void;
}

export class Execution {
  readonly mode: Mode;
  readonly programs: readonly Program[];
  /** A readable description of each step. */
  readonly trace: string[] = [];
  /** The final list of values of each key, as an observer sees it. */
  lists: ReadonlyMap<string, readonly ValueAtPosition[]> = new Map();
  readonly #choices: Choices;
  readonly #context: ExecutionContext;
  #now = 0;
  #faults: number;
  #timeoutsLeft = EARLY_TIMEOUTS_MAX;

  /** @param hosts One host for each transaction. */
  constructor(
    mode: Mode,
    hosts: readonly Host[],
    specs: readonly TransactionSpec[],
    choices: Choices,
    context: ExecutionContext,
  ) {
    this.mode = mode;
    this.programs = specs.map(
      (spec, i) => new Program(hosts[i], spec, mode.grain, () => this.#now),
    );
    this.#choices = choices;
    this.#context = context;
    this.#faults = mode.fault === 'none' ? 0 : 1;
  }

  /** Runs until no client can make a step. */
  async run(): Promise<void> {
    const { programs, mode } = this;
    for (const { host } of programs) host.client.isDriven = false;
    for (const program of programs) void program.run();
    await this.#context.settle();
    for (let picks = 0; ; picks++) {
      assert(picks < PICKS_MAX, 'an execution ends');
      const due = programs.filter(({ state }) => state === 'due');
      const waiting = programs.filter(({ state }) => state === 'waiting');
      const isFree = this.#timeoutsLeft > 0 || due.length === 0;
      const mayWait = waiting.filter(({ spec }) => isFree || spec.act !== undefined);
      const runners = [...due, ...mayWait];
      const living = [...due, ...waiting];
      if (living.length === 0) return;
      const options: (() => Promise<void> | void)[] = runners.map((one) => () => this.#step(one));
      if (this.#faults > 0 && mode.fault === 'kill') {
        for (const one of living.filter(isKillable)) options.push(() => this.#kill(one));
      } else if (this.#faults > 0) options.push(() => this.#failOver());
      await options[this.#choices.among(options.length)]();
    }
  }

  async #step(program: Program): Promise<void> {
    const { client } = program.host;
    const isWait = program.state === 'waiting';
    const isLong = isWait && program.spec.act === undefined;
    if (isLong && this.programs.some(({ state }) => state === 'due')) this.#timeoutsLeft--;
    for (;;) {
      const waits = program.state === 'waiting';
      program.step();
      this.#note(program, waits ? 'waits' : (MESSAGE_NAMES.get(client.served) ?? 'continues'));
      await this.#context.settle();
      if (isWait && program.state === 'waiting') continue;
      if (isWait || !this.#continuesStep(program) || (await this.#hasFailed(program))) break;
    }
    this.#end();
  }

  /**
   * Returns true if the next request belongs to the same step, because interleaving there is irrelevant or
   * not explored.
   */
  #continuesStep({ spec, host: { client } }: Program): boolean {
    const { grain } = this.mode;
    const { state, served } = client;
    const isWhole = grain === 'whole' || grain === 'brief';
    // The client is waiting for its own entry, which it polls after a delay.
    if (state === 'waiting') return isWhole && spec.act !== undefined;
    // If no request was served, the client is yielding.
    if (grain === 'fine' || state !== 'due' || served === 0) return false;
    return isWhole || served !== MessageType.SEQUENCER_NEXT;
  }

  /**
   * May inject a fault between two requests of one step. Resolves to true if the fault killed the program.
   */
  async #hasFailed(program: Program): Promise<boolean> {
    const mayFail = this.#faults > 0 && (this.mode.fault !== 'kill' || isKillable(program));
    if (!mayFail || this.#choices.among(2) === 0) return false;
    if (this.mode.fault === 'kill') this.#kill(program);
    else await this.#failOver();
    return this.mode.fault === 'kill';
  }

  #kill(program: Program): void {
    this.#faults--;
    this.#note(program, 'dies');
    program.host.client.kill();
    this.#end();
  }

  async #failOver(): Promise<void> {
    this.#faults--;
    this.trace.push('another sequencer');
    this.#context.replaceSequencer();
    await this.#context.settle();
    this.#end();
  }

  #note({ spec }: Program, what: string): void {
    this.trace.push(`${spec.name} ${what}`);
  }

  #end(): void {
    this.#now += 2;
  }

  get attempts(): Attempt[] {
    return this.programs.flatMap(({ attempts }) => attempts);
  }

  /** Returns the last attempt of a transaction. */
  of(name: string): Attempt {
    const attempt = this.programs.find(({ spec }) => spec.name === name)?.attempts.at(-1);
    assert(attempt !== undefined, 'each transaction is attempted');
    return attempt;
  }

  /** Returns whether an attempt took effect: its writes are in the log, or it committed without writes. */
  happened(attempt: Attempt): boolean {
    if (attempt.writes.length === 0) return attempt.outcome === 'committed';
    return this.positionOf(attempt) >= 0;
  }

  /** Returns the position at which an attempt took effect, or -1. */
  positionOf({ name }: Attempt): number {
    for (const list of this.lists.values()) {
      const placed = list.find(({ value }) => value.endsWith(` ${name}`));
      if (placed !== undefined) return placed.position;
    }
    return -1;
  }

  /** Returns the final value of a key. */
  last(key: string): number | undefined {
    return numberOf(this.lists.get(key)?.at(-1)?.value);
  }
}

function isKillable({ spec }: Program): boolean {
  return spec.isKillable ?? true;
}
