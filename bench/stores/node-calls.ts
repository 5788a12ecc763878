/**
 * The interface between the `namespace` workload and a store. A node here is a node of a ZooKeeper-like
 * tree, and each client works in its own tree.
 */

/** `multi` sets two nodes atomically. `move`, which only tangolog has, moves a node to another namespace. */
export const NODE_CALLS = ['create', 'set', 'get', 'exists', 'children', 'multi', 'move'] as const;
export type NodeCall = (typeof NODE_CALLS)[number];

/** The functions that make each call. `number` is the call's sequence number. */
export type NodeCalls = { readonly [C in NodeCall]?: (number: number) => unknown };

/** The number of nodes that the calls cycle through. */
const NODES = 100;
/** The number of children of the node that `children` lists. */
const CHILDREN = 10;
/** The data of each node. */
export const DATA = new Uint8Array(100).fill(1);

/** Returns the path of the node that the call with this sequence number accesses. */
export function nodeOf(number: number): string {
  return `/node-${number % NODES}`;
}

export function childOf(parent: string, number: number): string {
  return `${parent}/child-${number}`;
}

/** Returns the paths of the nodes that exist before the load starts, parents before their children. */
export function initialPaths(): string[] {
  const nodes = Array.from({ length: NODES }, (_, number) => nodeOf(number));
  const children = Array.from({ length: CHILDREN }, (_, number) => childOf('/parent', number));
  return ['/created', '/parent', ...nodes, ...children];
}

export interface NodeAccess extends AsyncDisposable {
  readonly blocking: NodeCalls;
  readonly awaited: NodeCalls;
  /** Creates the initial tree. */
  prepare(): Promise<void>;
  /**
   * Resolves once the node is being watched. `changed` then resolves at the node's next change. All calls
   * must pass the same path.
   */
  watch(path: string): Promise<{ readonly changed: Promise<unknown> }>;
}
