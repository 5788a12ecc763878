/**
 * A model checker that runs a multi-threaded program in all or many of its interleavings.
 *
 *   explore    all interleavings, with kills at every point, optionally with few preemptions only
 *   sample     random executions, chosen uniformly or by priorities that change a few times (PCT)
 *
 * Each state is visited once. A state consists of the memory and the values that each thread has read. A
 * Violation includes its schedule, and the environment variables PROGRAM and SCHEDULE reproduce it.
 */
import { Act, type Choice, type Limits, Machine, type Program, type Undo } from './machine.ts';
import { RaceDetector } from './race-detector.ts';
import { formatSchedule, parseSchedule } from './schedule.ts';
import { mayWrite, nameOf, watch } from './watched-memory.ts';

export interface ExploreOptions {
  readonly kills?: number;
  readonly deadlines?: Limits['deadlines'];
  /** The maximum number of switches away from a runnable thread. There is no limit by default. */
  readonly preemptionsMax?: number;
  /** Whether data races count as violations. The default is true. */
  readonly races?: boolean;
  /** The number of states beyond which the program is rejected as too large to enumerate. */
  readonly statesMax?: number;
}

export interface SampleOptions extends Omit<ExploreOptions, 'preemptionsMax' | 'statesMax'> {
  readonly seed: number;
  readonly executions: number;
  /** The number of priority changes per execution. If absent, threads are chosen uniformly. */
  readonly priorityChanges?: number;
}

export interface Report {
  readonly states: number;
  /** The number of executions that the states represent. Large values are approximate. */
  readonly executions: number;
  readonly replays: number;
}

/** A failed check, with the schedule that leads to it. */
export class Violation extends Error {
  override readonly name = 'Violation';
  readonly schedule: string;

  constructor(what: string, program: string, schedule: string, trace: string) {
    const again = `PROGRAM='${program}' SCHEDULE='${schedule}'`;
    super(`${what}\n${trace}\nschedule: ${schedule}\nagain with: ${again} node <this test>`);
    this.schedule = schedule;
  }
}

const STATES_MAX = 1_500_000;
/** The assumed length of an execution, until the first one has been measured. */
const STEPS_ESTIMATE = 60;
const NOTHING: Report = { states: 0, executions: 0, replays: 0 };

/** Runs every interleaving of the program that `setup` builds. Throws the first Violation. */
export function explore(name: string, setup: () => Program, options: ExploreOptions = {}): Report {
  return watch(() => {
    const machine = new Machine(setup(), limitsOf(options));
    if (replayIfRequested(name, machine, options)) return NOTHING;
    const search = new Search(name, machine, options);
    const executions = search.from(-1, 0);
    const report = { states: search.states, executions, replays: machine.replays };
    const many = executions < 1e6 ? `${executions}` : executions.toExponential(1);
    console.log(
      `  ${name}: ${report.states} states, ${many} executions, ${report.replays} replays`,
    );
    return report;
  });
}

/** Runs random executions, and checks each with the vector-clock race detector. */
export function sample(name: string, setup: () => Program, options: SampleOptions): Report {
  return watch(() => {
    const machine = new Machine(setup(), limitsOf(options));
    if (replayIfRequested(name, machine, options)) return NOTHING;
    const random = randomFrom(options.seed);
    let states = 0;
    let length = STEPS_ESTIMATE;
    for (let run = 0; run < options.executions; run++) {
      const choose =
        options.priorityChanges === undefined
          ? (choices: readonly Choice[]) => choices[random(choices.length)]
          : priorities(random, machine.threads.length, options.priorityChanges, length);
      length = runOnce(name, machine, options, choose);
      states += length;
    }
    console.log(`  ${name}: ${options.executions} random executions, seed ${options.seed}`);
    return { states, executions: options.executions, replays: machine.replays };
  });
}

/** Runs a deliberately broken program. Throws unless it produces a Violation that matches `what`. */
export function assertFinds(what: RegExp, run: () => Report): void {
  try {
    // PROGRAM selects a different program, so nothing was run.
    if (run() === NOTHING) return;
  } catch (error) {
    if (error instanceof Violation && what.test(error.message)) return;
    throw error;
  }
  throw new Error(`the explorer did not find the deliberate bug: ${what}`);
}

function limitsOf(options: ExploreOptions): Limits {
  return { kills: options.kills ?? 0, deadlines: options.deadlines ?? 'when stuck' };
}

/** A depth-first search that visits each state once. */
class Search {
  readonly #name: string;
  readonly #machine: Machine;
  readonly #options: ExploreOptions;
  /** For each visited state, the number of executions that continue from it. */
  readonly #seen = new Map<string, number>();
  readonly #path: Choice[] = [];
  readonly #bounded: boolean;

  constructor(name: string, machine: Machine, options: ExploreOptions) {
    this.#name = name;
    this.#machine = machine;
    this.#options = options;
    this.#bounded = options.preemptionsMax !== undefined;
  }

  get states(): number {
    return this.#seen.size;
  }

  from(last: number, preemptions: number): number {
    const machine = this.#machine;
    const key = this.#bounded ? `${machine.key()}/${last}/${preemptions}` : machine.key();
    const known = this.#seen.get(key);
    if (known !== undefined) return known;
    const most = this.#options.statesMax ?? STATES_MAX;
    if (this.#seen.size >= most) throw new Error(`${this.#name}: more than ${most} states`);
    const choices = machine.choices();
    this.#check(choices.length === 0);
    let executions = choices.length === 0 ? 1 : 0;
    for (const choice of choices) {
      const preempts = choice.thread !== last && last >= 0 && machine.canStep(last);
      const now = preemptions + (preempts && choice.act === Act.STEP ? 1 : 0);
      if (now > (this.#options.preemptionsMax ?? Number.POSITIVE_INFINITY)) continue;
      this.#path.push(choice);
      const undo = machine.apply(choice);
      executions += this.from(choice.act === Act.STEP ? choice.thread : last, now);
      machine.revert(undo);
      this.#path.pop();
    }
    this.#seen.set(key, executions);
    return executions;
  }

  #check(atEnd: boolean): void {
    try {
      this.#machine.check(atEnd);
      if (this.#options.races !== false) this.#machine.checkRaces();
    } catch (error) {
      // There is no need to undo the path, because the violation ends the search.
      throw violation(this.#name, this.#machine, this.#path, error);
    }
  }
}

function violation(
  name: string,
  machine: Machine,
  path: readonly Choice[],
  error: unknown,
): Violation {
  const what = error instanceof Error ? error.message : String(error);
  const names = machine.threads.map((thread) => thread.name);
  return new Violation(what, name, formatSchedule(path, names), traceOf(machine, path));
}

/** Formats the accesses in execution order. A thread's accesses are the path to its current history node. */
function traceOf(machine: Machine, path: readonly Choice[]): string {
  const lines = machine.threads.map(({ node }) => {
    const past: string[] = [];
    for (let at = node; at.parent !== undefined; at = at.parent) {
      const { kind, at: address = -1, operand } = at.parent.pending ?? { kind: 'settle' };
      const given = operand === undefined ? '' : ` ${String(operand)}`;
      past.push(`${kind}${given} at ${nameOf(address)}: ${String(at.result)}`);
    }
    return past.reverse();
  });
  const steps = machine.threads.map(() => 0);
  const trace = path.map(({ thread, act }) => {
    const { name } = machine.threads[thread];
    if (act === Act.KILL) return `  ${name} is killed`;
    return `  ${name}: ${lines[thread][steps[thread]++]}`;
  });
  return trace.join('\n');
}

/** Runs one execution, reverts it, and returns its number of steps. */
function runOnce(
  name: string,
  machine: Machine,
  options: ExploreOptions,
  choose: (choices: readonly Choice[]) => Choice | undefined,
): number {
  const detector = new RaceDetector(machine.threads.length);
  const path: Choice[] = [];
  const undos: Undo[] = [];
  try {
    for (;;) {
      const choices = machine.choices();
      machine.check(choices.length === 0);
      const choice = choices.length === 0 ? undefined : choose(choices);
      if (choice === undefined) break;
      path.push(choice);
      const undo = machine.apply(choice);
      undos.push(undo);
      const race = raceOf(machine, detector, choice, undo);
      if (race !== undefined && options.races !== false) throw new Error(race);
    }
  } catch (error) {
    throw violation(name, machine, path, error);
  }
  for (const undo of undos.reverse()) machine.revert(undo);
  return path.length;
}

/** Passes the last step to the race detector. Returns a description if it found a race. */
function raceOf(
  machine: Machine,
  detector: RaceDetector,
  choice: Choice,
  undo: Undo,
): string | undefined {
  const { access } = undo;
  if (access === undefined) return undefined;
  const { after, node } = machine.threads[choice.thread];
  for (const other of after) detector.join(choice.thread, other);
  if (access.kind === 'notify') {
    machine.threads.forEach((other, thread) => {
      // Over-approximate: order every runnable waiter at this address after the notifier.
      const settles = other.node.pending?.kind === 'settle' && other.node.pending.at === access.at;
      if (settles && machine.canStep(thread)) detector.join(thread, choice.thread);
    });
  }
  let wrote = mayWrite(access);
  if (access.kind === 'compareExchange') wrote = wasExchanged(access.operand, node.result);
  return detector.take(choice.thread, access, wrote, machine.isRacyRead(access));
}

function wasExchanged(operand: unknown, result: unknown): boolean {
  return Array.isArray(operand) && operand[0] === result;
}

/** Runs the thread with the highest priority. At a few random steps, that thread drops to the lowest. */
function priorities(
  random: (limit: number) => number,
  threads: number,
  changes: number,
  length: number,
): (choices: readonly Choice[]) => Choice {
  const order = Array.from({ length: threads }, () => random(1 << 20));
  const falls = new Set(Array.from({ length: changes }, () => random(length)));
  const special = random(length);
  let step = 0;
  let lowest = -1;
  return (choices) => {
    const steps = choices.filter((choice) => choice.act === Act.STEP);
    const others = choices.filter((choice) => choice.act !== Act.STEP);
    const at = step++;
    if (others.length > 0 && (steps.length === 0 || at === special)) {
      return others[random(others.length)];
    }
    const first = steps.reduce((a, b) => (order[b.thread] > order[a.thread] ? b : a));
    if (falls.has(at)) order[first.thread] = lowest--;
    return first;
  };
}

/** If PROGRAM and SCHEDULE are set, returns true, after replaying the schedule if this is that program. */
function replayIfRequested(name: string, machine: Machine, options: ExploreOptions): boolean {
  const { PROGRAM, SCHEDULE } = process.env;
  if (PROGRAM === undefined || SCHEDULE === undefined) return false;
  if (PROGRAM !== name) return true;
  const path = parseSchedule(
    SCHEDULE,
    machine.threads.map((thread) => thread.name),
  );
  const left = [...path];
  runOnce(name, machine, options, (choices) => {
    const wanted = left.shift();
    const found = choices.find((c) => c.thread === wanted?.thread && c.act === wanted.act);
    if (wanted !== undefined && found === undefined)
      throw new Error('the schedule cannot be followed');
    if (wanted === undefined && options.races !== false) machine.checkRaces();
    return found;
  });
  console.log(`  ${name}: no violation in ${SCHEDULE}`);
  return true;
}

/** Returns a seeded generator (mulberry32) of integers below `limit`. */
function randomFrom(seed: number): (limit: number) => number {
  let state = seed | 0;
  return (limit) => {
    state = (state + 0x6d2b_79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), state | 1);
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61);
    return ((mixed ^ (mixed >>> 14)) >>> 0) % limit;
  };
}
