/** The interface that the `namespace` experiment uses for both stores. Each thread works in its own tree. */

/** The calls that both tangolog and ZooKeeper support. */
export const NODE_CALLS = ['create', 'set', 'get', 'exists', 'children', 'multi of 2'] as const;
export type NodeCall = (typeof NODE_CALLS)[number] | 'move';

/** The functions that make each call. `number` is the call's sequence number. */
export type NodeCalls = { readonly [C in NodeCall]?: (number: number) => unknown };

/** The number of nodes that the calls cycle through. */
const NODES = 100;
/** The number of children of the node that `children` lists. */
const CHILDREN = 10;
/** The size of each node's data. */
export const DATA_BYTES = 100;
export const WATCHED = '/watched';

/** Returns the path for a call's sequence number. `multi of 2` also sets the next node. */
export function nodeOf(number: number): string {
  return `/node-${number % NODES}`;
}

export function childOf(parent: string, number: number): string {
  return `${parent}/child-${number}`;
}

/** Returns the paths of the nodes that exist before the first round, parents before their children. */
export function initialPaths(): string[] {
  const nodes = Array.from({ length: NODES }, (_, number) => nodeOf(number));
  const children = Array.from({ length: CHILDREN }, (_, number) => childOf('/parent', number));
  return ['/created', '/parent', WATCHED, ...nodes, ...children];
}

export interface NodeClient extends AsyncDisposable {
  readonly blocking: NodeCalls;
  readonly awaited: NodeCalls;
  /** Creates the initial tree. */
  prepare(): Promise<void>;
  /** Deletes the `created` nodes that the last round of `create` calls added. */
  clear(created: number): Promise<void>;
  setWatched(): Promise<void>;
  /**
   * Resolves when a watch is set. `changed` then resolves to the time at which the next change is reported.
   */
  watched(): Promise<{ readonly changed: Promise<number> }>;
}

/** Returns the time in nanoseconds, on a clock that all threads share. */
export function now(): number {
  return Number(process.hrtime.bigint());
}
