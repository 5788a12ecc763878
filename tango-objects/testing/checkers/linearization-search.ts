/**
 * Searches for a linearization of one partition (Wing and Gong 1993, Lowe 2017), as Porcupine does. The
 * remaining calls and returns form a list in time order, and any call before the first return can be next.
 * A placed operation is removed from the list and is reinserted on backtracking.
 *
 * Operations that never returned are stored outside the list. They constrain no other operation, so they
 * are tried only when nothing else fits. The search succeeds when the list is empty.
 */
import { eventsInOrder } from './event-order.ts';
import type { Model, Operation } from './operation.ts';
import { PlacedSet } from './placed-set.ts';
import { isSameValue } from './value-key.ts';

/** The maximum size of a `Set`. */
const MEMO_ENTRIES_MAX = 2 ** 24 - 1;

/**
 * A partial order as a linked list from its last operation backwards. The last node identifies the whole
 * order.
 */
export interface Placed<State, Input, Output> {
  readonly operation: Operation<Input, Output>;
  readonly before: Placed<State, Input, Output> | undefined;
  /** The number of operations up to this one that returned. */
  readonly returned: number;
  readonly state: State;
  /** The operation's call node, or `~index` for an operation that never returned. */
  readonly place: number;
}

export interface SearchResult<State, Input, Output> {
  readonly verdict: 'ok' | 'violation' | 'unknown';
  readonly steps: number;
  /** The longest order found, or undefined if no operation can be first. */
  readonly last: Placed<State, Input, Output> | undefined;
  /** The returned operations that could be next, disregarding operations that never returned. */
  readonly candidates: readonly Operation<Input, Output>[];
}

export class LinearizationSearch<State, Input, Output> {
  readonly #model: Model<State, Input, Output>;
  readonly #accepts: (expected: Output, output: Output) => boolean;
  /** Sorted by call time, as is `#pending`. */
  readonly #returned: Operation<Input, Output>[] = [];
  readonly #pending: Operation<Input, Output>[] = [];
  /** The node numbers that the pending operations' calls would have in the list. */
  readonly #pendingCalls: number[] = [];
  readonly #list: EventList;
  readonly #placed: PlacedSet;
  readonly #placedPending: PlacedSet;
  /**
   * The visited pairs of placed set and state. Reaching a pair again by another path cannot give a new
   * result.
   */
  readonly #seen = new Set<string>();
  readonly #initial: State;
  #last: Placed<State, Input, Output> | undefined;
  #steps = 0;
  #longest: Placed<State, Input, Output> | undefined;
  #candidates: Operation<Input, Output>[] = [];

  constructor(model: Model<State, Input, Output>, operations: readonly Operation<Input, Output>[]) {
    this.#model = model;
    this.#accepts = model.accepts?.bind(model) ?? isSameValue;
    this.#initial = model.init();
    const events = eventsInOrder(operations);
    const callers = new Int32Array(events.length + 1).fill(-1);
    const numbers = new Int32Array(operations.length);
    for (const [i, event] of events.entries()) {
      const index = event >>> 1;
      const operation = operations[index];
      if (operation.return === Infinity) {
        this.#pending.push(operation);
        this.#pendingCalls.push(i + 1);
        continue;
      }
      if (event % 2 === 0) numbers[index] = this.#returned.push(operation) - 1;
      callers[i + 1] = numbers[index];
    }
    this.#list = new EventList(callers);
    this.#placed = new PlacedSet(this.#returned.length);
    this.#placedPending = new PlacedSet(this.#pending.length);
  }

  /** Runs the search. Returns the verdict 'unknown' after about `stepsMax` model steps. */
  run(stepsMax: number): SearchResult<State, Input, Output> {
    const list = this.#list;
    let at = list.first;
    let pendingIndex = 0;
    while (!list.isEmpty) {
      if (this.#steps >= stepsMax || this.#seen.size >= MEMO_ENTRIES_MAX) {
        return this.#result('unknown');
      }
      if (list.isCall(at)) {
        at = this.#place(at) ? list.first : list.after(at);
        continue;
      }
      // The operation that returns here must be placed now, unless a pending operation precedes it.
      if (this.#placePending(at, pendingIndex)) {
        at = list.first;
        pendingIndex = 0;
        continue;
      }
      this.#recordLongest(at);
      const undone = this.#last;
      if (undone === undefined) return this.#result('violation');
      this.#undo(undone);
      at = undone.place >= 0 ? list.after(undone.place) : list.firstReturn();
      pendingIndex = undone.place >= 0 ? 0 : ~undone.place + 1;
    }
    return this.#result('ok');
  }

  #result(verdict: 'ok' | 'violation' | 'unknown'): SearchResult<State, Input, Output> {
    if (this.#returnedSoFar() >= (this.#longest?.returned ?? 0)) {
      if (verdict !== 'violation') this.#longest = this.#last;
    }
    const candidates = verdict === 'violation' ? this.#candidates : [];
    return { verdict, steps: this.#steps, last: this.#longest, candidates };
  }

  get #state(): State {
    return this.#last === undefined ? this.#initial : this.#last.state;
  }

  #returnedSoFar(): number {
    return this.#last?.returned ?? 0;
  }

  /**
   * Places the operation and returns true if its output matches the model and the resulting pair is
   * unvisited.
   */
  #place(call: number): boolean {
    const index = this.#list.callerOf(call);
    const operation = this.#returned[index];
    const { state, output } = this.#model.step(this.#state, operation.input);
    this.#steps++;
    if (!this.#accepts(output, operation.output as Output)) return false;
    this.#placed.add(index);
    if (!this.#isNew(state)) {
      this.#placed.remove(index);
      return false;
    }
    this.#list.lift(call);
    this.#push(operation, state, call, 1);
    return true;
  }

  /** Places the first usable pending operation, from `index` onwards, that was called before `node`. */
  #placePending(node: number, index: number): boolean {
    const before = this.#state;
    for (; this.#pendingCalls[index] < node; index++) {
      if (this.#placedPending.has(index)) continue;
      const { state } = this.#model.step(before, this.#pending[index].input);
      this.#steps++;
      // An operation without an effect can be treated as not having happened.
      if (this.#model.key(state) === this.#model.key(before)) continue;
      this.#placedPending.add(index);
      if (this.#isNew(state)) {
        this.#push(this.#pending[index], state, ~index, 0);
        return true;
      }
      this.#placedPending.remove(index);
    }
    return false;
  }

  #push(operation: Operation<Input, Output>, state: State, place: number, counts: number): void {
    const returned = this.#returnedSoFar() + counts;
    this.#last = { operation, before: this.#last, returned, state, place };
  }

  #undo({ place, before }: Placed<State, Input, Output>): void {
    this.#last = before;
    if (place < 0) {
      this.#placedPending.remove(~place);
      return;
    }
    this.#list.unlift(place);
    this.#placed.remove(this.#list.callerOf(place));
  }

  #isNew(state: State): boolean {
    const before = this.#seen.size;
    this.#seen.add(`${this.#placed.key()}|${this.#placedPending.key()}|${this.#model.key(state)}`);
    return this.#seen.size > before;
  }

  /** Records the current order if it is the longest so far. The first order found wins a tie. */
  #recordLongest(node: number): void {
    const first = this.#candidates.length === 0;
    if (!first && this.#returnedSoFar() <= (this.#longest?.returned ?? 0)) return;
    this.#longest = this.#last;
    this.#candidates = [];
    for (let at = this.#list.first; at !== node; at = this.#list.after(at)) {
      this.#candidates.push(this.#returned[this.#list.callerOf(at)]);
    }
  }
}

/**
 * The calls and returns that a search has not yet linearized, as a doubly linked list in time order.
 * Removed nodes retain their links, so they can be reinserted in place (Knuth's dancing links).
 */

/** The sentinel node. The other nodes are numbered from 1 in time order. */
const HEAD = 0;

class EventList {
  /** The matching return node for a call node, and 0 for a return node. */
  readonly #returnOf: Int32Array;
  readonly #callers: Int32Array;
  readonly #next: Int32Array;
  readonly #previous: Int32Array;

  /** `callers[node]` is the index of the node's operation, or -1 if the node is not in the list. */
  constructor(callers: Int32Array) {
    const nodes = callers.length;
    this.#callers = callers;
    this.#returnOf = new Int32Array(nodes);
    this.#next = new Int32Array(nodes);
    this.#previous = new Int32Array(nodes);
    const calls = new Map<number, number>();
    let last = HEAD;
    for (let node = 1; node < nodes; node++) {
      const caller = callers[node];
      if (caller < 0) continue;
      const call = calls.get(caller);
      if (call === undefined) calls.set(caller, node);
      else this.#returnOf[call] = node;
      this.#next[last] = node;
      this.#previous[node] = last;
      last = node;
    }
    this.#next[last] = HEAD;
    this.#previous[HEAD] = last;
  }

  get isEmpty(): boolean {
    return this.#next[HEAD] === HEAD;
  }

  get first(): number {
    return this.#next[HEAD];
  }

  after(node: number): number {
    return this.#next[node];
  }

  isCall(node: number): boolean {
    return this.#returnOf[node] !== 0;
  }

  callerOf(node: number): number {
    return this.#callers[node];
  }

  /** Returns the first return node. The list must not be empty. */
  firstReturn(): number {
    let node = this.first;
    while (this.isCall(node)) node = this.#next[node];
    return node;
  }

  /** Removes a call and its return. */
  lift(call: number): void {
    this.#unlink(call);
    this.#unlink(this.#returnOf[call]);
  }

  /** Undoes the most recent `lift` that is still in effect. The nodes are relinked in reverse order. */
  unlift(call: number): void {
    this.#link(this.#returnOf[call]);
    this.#link(call);
  }

  #unlink(node: number): void {
    this.#next[this.#previous[node]] = this.#next[node];
    this.#previous[this.#next[node]] = this.#previous[node];
  }

  #link(node: number): void {
    this.#next[this.#previous[node]] = node;
    this.#previous[this.#next[node]] = node;
  }
}
