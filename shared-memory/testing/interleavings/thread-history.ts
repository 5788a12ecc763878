/**
 * Represents a thread's state by the results of its memory accesses so far.
 *
 * A thread is a deterministic, synchronous function, so its states form a tree of results. To compute a
 * node, the function is run from the start with the recorded results (prefix replay). Its first new access
 * throws a private value to stop it, and becomes the node's pending access.
 *
 * The function must not use clocks or randomness, share anything but the memory with other threads, or have
 * a `catch` that swallows all exceptions.
 */
import { type Access, recording } from './watched-memory.ts';

export interface HistoryNode {
  readonly id: number;
  /** The thread's next access, or undefined if it has finished. */
  readonly pending: Access | undefined;
  /** What the thread returned or threw, once it has finished. */
  readonly outcome: unknown;
  readonly error: unknown;
  /** The values that the thread has passed to note() so far. */
  readonly notes: readonly unknown[];
  readonly parent: HistoryNode | undefined;
  /** The result of the parent's access. */
  readonly result: unknown;
  readonly children: Map<unknown, HistoryNode>;
}

/** Thrown through the thread's function to stop it. The function must not catch it. */
const SUSPEND = Symbol('suspended');

let notes: unknown[] = [];

/** Records a value for the program's checks, atomically with the preceding access. */
export function note(what: unknown): void {
  notes.push(what);
}

export class ThreadHistory {
  readonly #run: () => unknown;
  readonly root: HistoryNode;
  #count = 0;

  constructor(run: () => unknown) {
    this.#run = run;
    this.root = this.#node(undefined, undefined);
  }

  /** The number of nodes, which equals the number of times that the function was run. */
  get count(): number {
    return this.#count;
  }

  /** Returns the state that follows `node` if its pending access yields `result`. */
  after(node: HistoryNode, result: unknown): HistoryNode {
    let child = node.children.get(result);
    if (child === undefined) {
      child = this.#node(node, result);
      node.children.set(result, child);
    }
    return child;
  }

  #node(parent: HistoryNode | undefined, result: unknown): HistoryNode {
    const id = this.#count++;
    const children = new Map<unknown, HistoryNode>();
    let pending: Access | undefined;
    let outcome: unknown;
    let error: unknown;
    const past = pastOf(parent, result);
    let step = 0;
    notes = [];
    try {
      outcome = recording(
        (access) => {
          if (step === past.length) {
            // Record only the first access: a `finally` block may make another while the stack unwinds.
            pending ??= access;
            throw SUSPEND;
          }
          const { access: expected, result: recorded } = past[step++];
          if (access.at !== expected.at || access.kind !== expected.kind) {
            throw new Error('a thread behaved differently when it was replayed');
          }
          return recorded;
        },
        () => this.#run(),
      );
    } catch (thrown) {
      if (thrown !== SUSPEND) error = thrown;
    }
    return { id, pending, outcome, error, notes, parent, result, children };
  }
}

function pastOf(
  node: HistoryNode | undefined,
  result: unknown,
): { access: Access; result: unknown }[] {
  const past: { access: Access; result: unknown }[] = [];
  for (let at = node, next = result; at !== undefined; next = at.result, at = at.parent) {
    if (at.pending === undefined) throw new Error('a finished thread has no next access');
    past.push({ access: at.pending, result: next });
  }
  return past.reverse();
}
