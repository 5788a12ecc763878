/**
 * The watches of one thread. The namespace's apply() passes them events in log order, BEFORE any read can
 * show the change. In a store on disk, delivery to the application then waits for the flush.
 */

import { abortedError } from '../../common/arguments.ts';
import { whenAborted } from '../../runtime/log/abort.ts';
import { isClosing } from '../../runtime/log/open-state.ts';
import { Queue } from '../../runtime/log/queue.ts';
import { timeSliced } from '../../runtime/log/time-slices.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import { PlaybackWaiters, type PlayUntil } from '../base/playback-waiters.ts';
import type { NodeEvent, NodeEventType } from './node-operations.ts';
import { parentOf, ROOT } from './node-path.ts';
import type { NodeTree } from './node-tree.ts';

/** Selects the events that a watch receives. */
export interface WatchedNodes {
  readonly path: string;
  readonly types: readonly NodeEventType[];
  /** Whether the watch also covers the node's descendants. */
  readonly isRecursive: boolean;
  /** Whether the watch ends after its first event. */
  readonly isOnce: boolean;
}

/** The events that end the watches set by ZooKeeper's exists(), getData() and getChildren(). */
export const ONE_TIME_EVENT_TYPES = {
  exists: ['created', 'deleted', 'changed'],
  data: ['deleted', 'changed'],
  children: ['deleted', 'children'],
} as const satisfies Record<string, readonly NodeEventType[]>;

/**
 * Selects the events of {@link TangoNamespace.watchOnce}. `'exists'` waits for `created`, `deleted` or
 * `changed`. `'data'` waits for `deleted` or `changed`. `'children'` waits for `deleted` or `children`.
 */
export type WatchKind = keyof typeof ONE_TIME_EVENT_TYPES;

/** The event types of watch(). With `recursive`, it uses ONE_TIME_EVENT_TYPES.exists instead. */
export const ALL_EVENT_TYPES: readonly NodeEventType[] = [
  ...ONE_TIME_EVENT_TYPES.exists,
  'children',
];

/** The options of {@link TangoNamespace.watch}. */
export interface WatchOptions {
  /**
   * If true, the watch also covers all descendants of the node. It then reports no `children` events.
   * @default `false`
   */
  readonly recursive?: boolean | undefined;
  /** Aborting this signal ends the watch with `ERR_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
}

interface Waiter {
  readonly resolve: (result: IteratorResult<NodeEvent, undefined>) => void;
  readonly reject: (error: unknown) => void;
}

type DurabilityBinding = Pick<ObjectBinding, 'told' | 'withDurability'>;

/** The active watches of one namespace view. Plays the log while any of them is awaited. */
export class NodeWatches extends PlaybackWaiters {
  readonly #binding: DurabilityBinding;
  readonly #all = new Set<NodeWatch>();
  readonly #byPath = new Map<string, Set<NodeWatch>>();

  constructor(playUntil: PlayUntil, binding: DurabilityBinding) {
    super(playUntil);
    this.#binding = binding;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  /** Adds a watch, which receives the events that the view applies from now on. */
  add(nodes: WatchedNodes, signal: AbortSignal | undefined): NodeWatch {
    const watch = new NodeWatch(nodes, signal, this);
    this.#all.add(watch);
    const watchesAtPath = this.#byPath.get(nodes.path) ?? new Set();
    this.#byPath.set(nodes.path, watchesAtPath.add(watch));
    return watch;
  }

  remove(watch: NodeWatch): void {
    if (!this.#all.delete(watch)) return;
    const watchesAtPath = this.#byPath.get(watch.path);
    watchesAtPath?.delete(watch);
    if (watchesAtPath?.size === 0) this.#byPath.delete(watch.path);
  }

  /**
   * Passes an event to the watches of the node and its ancestors. Costs O(depth), or O(1) without watches.
   */
  notify(event: NodeEvent): void {
    if (this.#all.size === 0) return;
    // Frozen, because all watches share the event object.
    Object.freeze(event);
    for (let path = event.path; ; path = parentOf(path)) {
      // Iterate over a copy, because a one-time watch removes itself.
      for (const watch of [...(this.#byPath.get(path) ?? [])]) watch.take(event);
      if (path === ROOT) return;
    }
  }

  /**
   * Delivers an event once it is durable, regardless of the namespace's durability, because the application
   * may pass the event on to other systems.
   */
  deliver(event: NodeEvent, { resolve, reject }: Waiter): void {
    const result = { done: false, value: event } as const;
    const { told, withDurability } = this.#binding;
    if (told === undefined) resolve(result);
    else withDurability('commit', () => told(Promise.resolve(result))).then(resolve, reject);
  }

  protected hasWaiters(): boolean {
    return [...this.#all].some((watch) => watch.isWaitedFor);
  }

  protected fail(error: unknown): void {
    for (const watch of [...this.#all]) watch.fail(error);
  }
}

/**
 * An async iterator over the events of watched nodes, in log order. {@link TangoNamespace.watch} returns
 * it. Events are buffered until they are consumed. Leaving the loop, calling `return()` or aborting the
 * signal ends the watch and discards the buffer.
 */
export class NodeWatch implements AsyncIterableIterator<NodeEvent> {
  /** The path of the watched node. */
  readonly path: string;
  readonly #nodes: WatchedNodes;
  readonly #watches: NodeWatches;
  readonly #unsubscribe: () => void;
  readonly #events = new Queue<NodeEvent>();
  readonly #waiters = new Queue<Waiter>();
  #hasEnded = false;
  #failure: unknown;

  /** @internal Use `watch`. */
  constructor(nodes: WatchedNodes, signal: AbortSignal | undefined, watches: NodeWatches) {
    this.path = nodes.path;
    this.#nodes = nodes;
    this.#watches = watches;
    this.#unsubscribe = whenAborted(signal, () => {
      this.fail(abortedError(signal as AbortSignal));
    });
  }

  /** @internal */
  get isWaitedFor(): boolean {
    return this.#waiters.length > 0;
  }

  /**
   * Resolves to the next event, and keeps the thread alive meanwhile. Several calls may be pending at once.
   * Closing the log ends the iteration normally. If reading the log fails, the call rejects with that error
   * and the watch ends.
   *
   * @throws `ERR_ABORTED` if the watch's signal is aborted.
   */
  next(): Promise<IteratorResult<NodeEvent, undefined>> {
    const event = this.#events.take();
    if (event !== undefined) {
      return timeSliced(
        new Promise((resolve, reject) => this.#watches.deliver(event, { resolve, reject })),
      );
    }
    if (this.#failure !== undefined) return timeSliced(Promise.reject(this.#failure));
    if (this.#hasEnded) return timeSliced(Promise.resolve({ done: true, value: undefined }));
    // Not wrapped in timeSliced(): a new event must be delivered at once, before a read can show its change.
    return new Promise((resolve, reject) => {
      this.#waiters.add({ resolve, reject });
      this.#watches.play();
    });
  }

  /** Ends the watch and discards its buffered events. Pending `next()` calls resolve with `done: true`. */
  return(): Promise<IteratorResult<NodeEvent, undefined>> {
    this.#end();
    this.#events.takeAll();
    for (const { resolve } of this.#waiters.takeAll()) resolve({ done: true, value: undefined });
    return timeSliced(Promise.resolve({ done: true, value: undefined }));
  }

  /** Returns the watch itself, so that it works with `for await`. */
  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Ends the watch at the end of an `await using` block. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  /** @internal */
  take(event: NodeEvent): void {
    const { path, types, isRecursive, isOnce } = this.#nodes;
    if (!types.includes(event.type) || (event.path !== path && !isRecursive)) return;
    const waiter = this.#waiters.take();
    if (waiter === undefined) this.#events.add(event);
    else this.#watches.deliver(event, waiter);
    if (isOnce) this.#end();
  }

  /** @internal */
  fail(error: unknown): void {
    // Closing the log ends an iteration normally, but watchOnce() must reject because it has no event.
    if (isClosing(error) && !this.#nodes.isOnce) return void this.return();
    this.#end();
    this.#events.takeAll();
    this.#failure = error;
    for (const { reject } of this.#waiters.takeAll()) reject(error);
  }

  #end(): void {
    this.#hasEnded = true;
    this.#watches.remove(this);
    this.#unsubscribe();
  }
}

/**
 * Derives events by comparing two states of a namespace, when the log between them is unavailable. Returns
 * at most one event of each type per node, in log order, at the position of the last change of that type.
 * The position of a deletion is an upper bound. A new node has only a `created` event, and a node that was
 * created and deleted in between has no events. Costs O(n log n).
 */
export function diffEvents(before: NodeTree, after: NodeTree): NodeEvent[] {
  const events: NodeEvent[] = [];
  // Children come before their parents.
  for (const { path, czxid } of [...before.all()].reverse()) {
    if (after.get(path)?.czxid === czxid) continue;
    events.push({ type: 'deleted', path, position: deletedAt(path, before, after) });
  }
  const nodes = [...after.all()];
  for (const { path, czxid, mzxid } of nodes) {
    const previous = before.get(path);
    if (previous?.czxid !== czxid) events.push({ type: 'created', path, position: czxid });
    else if (previous.mzxid !== mzxid) events.push({ type: 'changed', path, position: mzxid });
  }
  for (const { path, czxid, pzxid } of nodes) {
    const previous = before.get(path);
    if (previous?.czxid !== czxid || previous.pzxid === pzxid) continue;
    events.push({ type: 'children', path, position: pzxid });
  }
  return events.sort((one, other) => one.position - other.position);
}

/**
 * Returns the latest position at which the node can have been deleted. It finds the nearest path that
 * exists in `after`, starting with the node's own path and moving up. If the node there is new, the result
 * is the position of its creation. Otherwise it is the position at which its list of children last changed.
 */
function deletedAt(path: string, before: NodeTree, after: NodeTree): number {
  for (let at = path; ; at = parentOf(at)) {
    const node = after.get(at);
    if (node !== undefined) return before.get(at)?.czxid === node.czxid ? node.pzxid : node.czxid;
  }
}
