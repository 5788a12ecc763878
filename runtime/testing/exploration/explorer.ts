/**
 * A model checker that tries every interleaving of the processes of a small log. It runs the production
 * code, one access to one shared object per step, and may kill a process at any point. The search is
 * breadth first and visits each state once, so the first violation found has a shortest trace.
 */
import type { LogMemory } from '../../../actors/log-memory.ts';
import { retireChunksOf } from '../../../actors/log-memory.ts';
import { Flight } from '../../../shared-memory/flight.ts';
import { type Configuration, logOf } from './configurations.ts';
import type { ExploredLog, MemoryId } from './explored-log.ts';
import { checkEnd, checkPlaces, checkResult, checkStep, checkView } from './invariants.ts';
import { type LogView, viewOf } from './log-view.ts';
import { type NodeId, ProcessTree } from './process-tree.ts';
import { StateTable } from './state-table.ts';

export interface Exploration {
  readonly states: number;
  readonly transitions: number;
  /** The number of terminal states (states without a successor). */
  readonly ends: number;
  /** The number of terminal states in which a process is still waiting. */
  readonly stalls: number;
  readonly violation: Violation | undefined;
}

export interface Violation {
  readonly what: string;
  /** Names of the transitions, for replay(). */
  readonly trace: readonly string[];
  readonly words: readonly string[];
}

/** A step of a process, and the memory after it. */
export interface Walk {
  readonly process: number;
  readonly isOver: boolean;
  readonly bytes: readonly Buffer[];
}

/** The kinds of transition that a process can make. */
const Transition = {
  STEP: 0,
  OVER: 1,
  DIES: 2,
  DIES_ENTERING: 3,
  DIES_LEAVING: 4,
  NOTICED: 5,
} as const;
type Transition = (typeof Transition)[keyof typeof Transition];
const TRANSITION_NAMES = ['', ':over', ':dies', ':dies-entering', ':dies-leaving', ':noticed'];
const TRANSITION_KINDS = 8;

/**
 * A state is a row of integers: the memory id, one node per process, and the remaining fault budget. These
 * constants are the cost of each fault in the packed budget.
 */
const KILL = 1;
const SEQUENCER_CRASH = 1 << 4;
const UNIT_CRASH = 1 << 8;

interface StepResult {
  readonly next: NodeId;
  readonly memory: MemoryId;
  /** The memory states left by a crash at the start and at the end of the sequencer's critical section. */
  readonly inLock: readonly MemoryId[];
}

interface Successor {
  readonly transition: number;
  readonly row: Int32Array;
}

/**
 * The successors of a state. The rows are reused for the next state, because there are millions of states.
 */
class Successors {
  count = 0;
  readonly transitions: number[] = [];
  readonly rows: Int32Array[] = [];

  /**
   * Adds a copy of `row` with a new memory, a new node for `process` (-1 for no process) and `cost`
   * deducted from the budget.
   */
  add(
    transition: number,
    row: Int32Array,
    memory: MemoryId,
    process: number,
    node: NodeId,
    cost: number,
  ) {
    const after = (this.rows[this.count] ??= new Int32Array(row.length));
    after.set(row);
    after[0] = memory;
    if (process >= 0) after[1 + process] = node;
    after[row.length - 1] -= cost;
    this.transitions[this.count++] = transition;
  }
}

export class Explorer {
  readonly #configuration: Configuration;
  readonly #log: ExploredLog;
  readonly #memory: LogMemory;
  readonly #tree: ProcessTree;
  readonly #states: StateTable;
  readonly #views: LogView[] = [];
  /** The cached invariant violation of each memory state, or an empty string if it has none. */
  readonly #memoryViolations: string[] = [];
  readonly #stepResults: Map<number, StepResult>[] = [];
  /**
   * Caches the memory state after a fault, indexed by fault (processes first, then units) and prior state.
   */
  readonly #faults: Map<MemoryId, MemoryId>[] = [];
  readonly #successorBuffer = new Successors();
  readonly #row: Int32Array<ArrayBuffer>;
  readonly #flight: Flight;
  #transitions = 0;
  #ends = 0;
  #stalls = 0;

  constructor(configuration: Configuration) {
    const { processes } = configuration;
    this.#configuration = configuration;
    this.#log = logOf(configuration);
    this.#memory = this.#log.memory;
    const { threads } = this.#memory;
    const supervisor = threads.count - 1;
    this.#flight = new Flight(threads, supervisor);
    this.#tree = new ProcessTree(processes, this.#log, supervisor - processes.length);
    this.#states = new StateTable(2 + processes.length);
    this.#row = new Int32Array(2 + processes.length);
  }

  /** Explores all reachable states, stopping at the first violation. */
  explore(): Exploration {
    let violation: Violation | undefined;
    this.#begin();
    for (let state = 0; state < this.#states.count && violation === undefined; state++) {
      violation = this.#expand(state);
    }
    return {
      states: this.#states.count,
      transitions: this.#transitions,
      ends: this.#ends,
      stalls: this.#stalls,
      violation,
    };
  }

  /** Replays one trace. Returns a description of each transition and the first violation. */
  replay(trace: readonly string[]): { words: string[]; what: string | undefined } {
    this.#begin();
    const words: string[] = [];
    let row = this.#states.row(0);
    for (const name of trace) {
      const successor = this.#successors(row).find(
        ({ transition }) => this.#nameOf(transition) === name,
      );
      if (successor === undefined) return { words, what: `no transition named ${name} is enabled` };
      words.push(this.#describe(row, successor));
      const what = this.#check(row, successor.row);
      if (what !== undefined) return { words, what };
      row = successor.row;
    }
    return { words, what: this.#isEnd(row) ? this.#checkEnd(row) : undefined };
  }

  /** Follows one fault-free path, picked by `choose`. Returns each step and the memory after it. */
  walk(choose: (count: number) => number): Walk[] {
    this.#begin();
    const walk: Walk[] = [];
    for (let row = this.#states.row(0); ;) {
      const before = row;
      const steps = this.#successors(row).filter(({ transition, row: after }) => {
        const isStep = transition >= 0 && transition % TRANSITION_KINDS <= Transition.OVER;
        return isStep && after.some((word, i) => word !== before[i]);
      });
      if (steps.length === 0) return walk;
      const { transition, row: after } = steps[choose(steps.length)];
      const process = Math.floor(transition / TRANSITION_KINDS);
      const isOver = transition % TRANSITION_KINDS === Transition.OVER;
      walk.push({ process, isOver, bytes: this.#log.bytes(this.#log.contents(after[0])) });
      row = after;
    }
  }

  #begin(): void {
    const { kills = 0, sequencerCrashes = 0, unitCrashes = [] } = this.#configuration;
    const log = this.#log;
    const budget =
      kills * KILL + sequencerCrashes * SEQUENCER_CRASH + (unitCrashes.length > 0 ? UNIT_CRASH : 0);
    const row = Int32Array.of(log.idOf(log.snapshot()), ...this.#tree.roots, budget);
    this.#states.add(row, -1, -1);
  }

  /** Adds the successors of `state` and checks them. */
  #expand(state: number): Violation | undefined {
    const row = this.#states.row(state, this.#row);
    const following = this.#successorBuffer;
    this.#find(row, following);
    let isEnd = true;
    for (let i = 0; i < following.count; i++) {
      const after = following.rows[i];
      this.#transitions++;
      const added = this.#states.add(after, state, following.transitions[i]);
      if (added !== -1 - state) isEnd = false;
      if (added < 0) continue;
      const what = this.#check(row, after);
      if (what !== undefined) return this.#violation(what, added);
    }
    if (!isEnd) return undefined;
    this.#ends++;
    const what = this.#checkEnd(row);
    return what === undefined ? undefined : this.#violation(what, state);
  }

  #isEnd(row: Int32Array): boolean {
    return this.#successors(row).every(({ row: after }) =>
      after.every((word, i) => word === row[i]),
    );
  }

  #successors(row: Int32Array): Successor[] {
    const { transitions, rows } = this.#find(row, new Successors());
    return transitions.map((transition, i) => ({ transition, row: rows[i] }));
  }

  /** Fills `successors` with the successors of `row`. */
  #find(row: Int32Array, successors: Successors): Successors {
    successors.count = 0;
    for (let process = 0; process < this.#tree.roots.length; process++) {
      this.#addSuccessorsOf(row, process, successors);
    }
    if (this.#budget(row) >= UNIT_CRASH) {
      for (const unit of this.#configuration.unitCrashes ?? []) {
        const kind = this.#tree.roots.length + unit;
        const memory = this.#fault(row[0], kind, () => this.#exit(unit));
        successors.add(-1 - unit, row, memory, -1, 0, UNIT_CRASH);
      }
    }
    return successors;
  }

  #addSuccessorsOf(row: Int32Array, process: number, successors: Successors): void {
    const tree = this.#tree;
    const node = row[1 + process];
    const state = tree.state(node);
    if (state === 'ended' || state === 'gone') return;
    const add = (transition: Transition, memory: MemoryId, next: NodeId, cost = 0): void => {
      successors.add(process * TRANSITION_KINDS + transition, row, memory, process, next, cost);
    };
    if (state === 'dead') {
      const { incarnation, thread } = tree.processes[process];
      const memory = this.#fault(row[0], process, () => this.#exit(thread, incarnation));
      return add(Transition.NOTICED, memory, tree.without(node, 'gone'));
    }
    const step = this.#stepResult(node, row[0], false);
    add(Transition.STEP, step.memory, step.next);
    if (tree.mayTakeOver(node)) {
      const over = this.#stepResult(node, row[0], true);
      add(Transition.OVER, over.memory, over.next);
    }
    if (tree.processes[process].spec.mortal === false) return;
    const dead = tree.without(node, 'dead');
    const budget = this.#budget(row);
    if (budget % SEQUENCER_CRASH > 0) add(Transition.DIES, row[0], dead, KILL);
    if (budget % UNIT_CRASH < SEQUENCER_CRASH || step.inLock.length === 0) return;
    const [entering, leaving] = step.inLock;
    add(Transition.DIES_ENTERING, entering, dead, SEQUENCER_CRASH);
    add(Transition.DIES_LEAVING, leaving, dead, SEQUENCER_CRASH);
  }

  /** Returns the step of `node` in a memory state. The result is cached by memory id. */
  #stepResult(node: NodeId, memory: MemoryId, over: boolean): StepResult {
    const ofNode = (this.#stepResults[node] ??= new Map());
    const key = 2 * memory + Number(over);
    const known = ofNode.get(key);
    if (known !== undefined) return known;
    const step = this.#tree.step(node, this.#log.contents(memory), over);
    const taken = {
      next: step.next,
      memory: this.#written(memory, step.writes),
      inLock: step.inLock.map((writes) => this.#written(memory, writes)),
    };
    ofNode.set(key, taken);
    return taken;
  }

  #budget(row: Int32Array): number {
    return row[row.length - 1];
  }

  #written(memory: MemoryId, writes: readonly number[]): MemoryId {
    if (writes.length === 0) return memory;
    const contents = [...this.#log.contents(memory)];
    for (let i = 0; i < writes.length; i += 2) contents[writes[i]] = writes[i + 1];
    return this.#log.idOf(contents);
  }

  /** Returns the memory state after `act`, an event that none of the explored processes causes. */
  #fault(before: MemoryId, kind: number, act: () => void): MemoryId {
    const faults = (this.#faults[kind] ??= new Map());
    const known = faults.get(before);
    if (known !== undefined) return known;
    this.#log.load(this.#log.contents(before));
    act();
    const memory = this.#log.idOf(this.#log.snapshot());
    faults.set(before, memory);
    return memory;
  }

  /** Acts as the supervisor: marks the thread as exited and retires its leased chunks. */
  #exit(thread: number, incarnation = this.#memory.threads.incarnation(thread)): void {
    this.#memory.threads.markExited(thread, incarnation);
    retireChunksOf(this.#memory, this.#flight, incarnation);
    this.#log.setFlights(this.#memory.threads.count - 1, 0);
  }

  #view(memory: MemoryId): LogView {
    const known = this.#views[memory];
    if (known !== undefined) return known;
    this.#log.load(this.#log.contents(memory));
    const view = viewOf(this.#log);
    this.#views[memory] = view;
    return view;
  }

  #checkMemory(view: LogView): string | undefined {
    const { placedAt } = this.#configuration;
    return checkView(view) ?? (placedAt && checkPlaces(view, placedAt));
  }

  #check(before: Int32Array, after: Int32Array): string | undefined {
    const view = this.#view(after[0]);
    if (before[0] !== after[0]) {
      this.#memoryViolations[after[0]] ??= this.#checkMemory(view) ?? '';
      const what = this.#memoryViolations[after[0]] || checkStep(this.#view(before[0]), view);
      if (what !== undefined) return what;
    }
    for (let process = 0; process < this.#tree.roots.length; process++) {
      for (const result of this.#tree.results(after[1 + process])) {
        const what = checkResult(view, result);
        if (what !== undefined) return `${this.#name(process)}: ${what}`;
      }
    }
    return undefined;
  }

  #checkEnd(row: Int32Array): string | undefined {
    const states = this.#tree.roots.map((_, process) => this.#tree.state(row[1 + process]));
    const waiting = states.findIndex((state, process) => {
      const { watches } = this.#tree.processes[process].spec;
      return (state === 'pause' && !watches) || state === 'call';
    });
    if (waiting < 0) return checkEnd(this.#view(row[0]));
    this.#stalls++;
    if (this.#configuration.mayStall) return undefined;
    return `${this.#name(waiting)} waits forever`;
  }

  #name(process: number): string {
    return this.#tree.processes[process].spec.name;
  }

  #nameOf(transition: number): string {
    if (transition < 0) return `unit${-1 - transition}:exits`;
    return (
      this.#name(Math.floor(transition / TRANSITION_KINDS)) +
      TRANSITION_NAMES[transition % TRANSITION_KINDS]
    );
  }

  #describe(row: Int32Array, { transition, row: after }: Successor): string {
    const name = this.#nameOf(transition);
    if (transition < 0 || transition % TRANSITION_KINDS > Transition.OVER) return name;
    const process = Math.floor(transition / TRANSITION_KINDS);
    const contents = this.#log.contents(row[0]);
    const words = this.#tree.words(
      row[1 + process],
      contents,
      transition % TRANSITION_KINDS === Transition.OVER,
    );
    const known = this.#tree.results(row[1 + process]).length;
    const newResults = this.#tree.results(after[1 + process]).slice(known);
    const results = newResults.map(({ kind, position, what }) => `; ${kind} ${position} ${what}`);
    return `${name}  ${words}${results.join('')}`;
  }

  #violation(what: string, state: number): Violation {
    const trace: string[] = [];
    const words: string[] = [];
    for (let at = state; this.#states.parent(at) >= 0; at = this.#states.parent(at)) {
      const transition = this.#states.transition(at);
      trace.unshift(this.#nameOf(transition));
      const successor = { transition, row: this.#states.row(at) };
      words.unshift(this.#describe(this.#states.row(this.#states.parent(at)), successor));
    }
    return { what, trace, words };
  }
}
