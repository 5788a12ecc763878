/** The watches of one thread. apply() notifies them in log order, BEFORE any read shows the change. */

import { abortedError } from '../../common/arguments.ts';
import { whenAborted } from '../../runtime/log/abort.ts';
import { isClosing } from '../../runtime/log/open-gate.ts';
import { Line } from '../../runtime/log/queue.ts';
import { inTurns } from '../../runtime/log/turns.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import { PlayedWaits, type PlayUntil } from '../base/played-waits.ts';
import type { NodeEvent, NodeEventType } from './node-operations.ts';
import { parentOf, ROOT } from './node-path.ts';
import type { NodeTree } from './node-tree.ts';

/** What a watch wants to hear about. */
export interface WatchedNodes {
  readonly path: string;
  readonly types: readonly NodeEventType[];
  /** Whether it also covers the nodes below. */
  readonly isRecursive: boolean;
  /** Whether it ends with its first event. */
  readonly isOnce: boolean;
}

/** The events that end the watches set by ZooKeeper's exists(), getData() and getChildren(). */
export const ONCE = {
  exists: ['created', 'deleted', 'changed'],
  data: ['deleted', 'changed'],
  children: ['deleted', 'children'],
} as const satisfies Record<string, readonly NodeEventType[]>;

export type WatchKind = keyof typeof ONCE;

/** The events of a watch that stays; of a recursive one, those of ONCE.exists. */
export const EVERY_TYPE: readonly NodeEventType[] = [...ONCE.exists, 'children'];

export interface WatchOptions {
  /** Watches all nodes below, too, and then gives no events of type `children`. Default false. */
  readonly recursive?: boolean | undefined;
  /** Ends the watch with ERR_ABORTED. */
  readonly signal?: AbortSignal | undefined;
}

interface Waiter {
  readonly resolve: (result: IteratorResult<NodeEvent, undefined>) => void;
  readonly reject: (error: unknown) => void;
}

type Durable = Pick<ObjectBinding, 'told' | 'withDurability'>;

export class NodeWatches extends PlayedWaits {
  readonly #binding: Durable;
  readonly #all = new Set<NodeWatch>();
  readonly #byPath = new Map<string, Set<NodeWatch>>();

  constructor(playUntil: PlayUntil, binding: Durable) {
    super(playUntil);
    this.#binding = binding;
  }

  get isEmpty(): boolean {
    return this.#all.size === 0;
  }

  /** From now on, the watch gets every event that reaches the view. */
  add(nodes: WatchedNodes, signal: AbortSignal | undefined): NodeWatch {
    const watch = new NodeWatch(nodes, signal, this);
    this.#all.add(watch);
    const there = this.#byPath.get(nodes.path) ?? new Set();
    this.#byPath.set(nodes.path, there.add(watch));
    return watch;
  }

  remove(watch: NodeWatch): void {
    if (!this.#all.delete(watch)) return;
    const there = this.#byPath.get(watch.path);
    there?.delete(watch);
    if (there?.size === 0) this.#byPath.delete(watch.path);
  }

  /** O(depth of the path), and O(1) without watches. */
  tell(event: NodeEvent): void {
    if (this.#all.size === 0) return;
    // All watches get the same event.
    Object.freeze(event);
    for (let path = event.path; ; path = parentOf(path)) {
      // A watch that ends here removes itself.
      for (const watch of [...(this.#byPath.get(path) ?? [])]) watch.take(event);
      if (path === ROOT) return;
    }
  }

  /** Delivers an event once it is on disk, whatever the namespace's durability: it may leave the process. */
  hand(event: NodeEvent, { resolve, reject }: Waiter): void {
    const result = { done: false, value: event } as const;
    const { told, withDurability } = this.#binding;
    if (told === undefined) resolve(result);
    else withDurability('commit', () => told(Promise.resolve(result))).then(resolve, reject);
  }

  protected isWaitedFor(): boolean {
    return [...this.#all].some((watch) => watch.isWaitedFor);
  }

  protected fail(error: unknown): void {
    for (const watch of [...this.#all]) watch.fail(error);
  }
}

/**
 * Events of watched nodes, in log order. Events are kept until they are taken. The watch ends when its loop
 * is left, or with return(); after that, or once the signal is aborted, nothing is kept.
 */
export class NodeWatch implements AsyncIterableIterator<NodeEvent> {
  readonly path: string;
  readonly #nodes: WatchedNodes;
  readonly #watches: NodeWatches;
  readonly #forgetSignal: () => void;
  readonly #events = new Line<NodeEvent>();
  readonly #waiters = new Line<Waiter>();
  #hasEnded = false;
  #failure: unknown;

  /** @internal Use `watch`. */
  constructor(nodes: WatchedNodes, signal: AbortSignal | undefined, watches: NodeWatches) {
    this.path = nodes.path;
    this.#nodes = nodes;
    this.#watches = watches;
    this.#forgetSignal = whenAborted(signal, () => {
      this.fail(abortedError(signal as AbortSignal));
    });
  }

  /** @internal */
  get isWaitedFor(): boolean {
    return this.#waiters.length > 0;
  }

  /**
   * The next event; may be called again before it has arrived. Keeps the thread alive meanwhile. Rejects
   * with ERR_ABORTED, and whatever a read throws; then the watch has ended, as it has with close().
   */
  next(): Promise<IteratorResult<NodeEvent, undefined>> {
    const event = this.#events.take();
    if (event !== undefined) {
      return inTurns(
        new Promise((resolve, reject) => this.#watches.hand(event, { resolve, reject })),
      );
    }
    if (this.#failure !== undefined) return inTurns(Promise.reject(this.#failure));
    if (this.#hasEnded) return inTurns(Promise.resolve({ done: true, value: undefined }));
    // What comes now is told at once, before a read can show it.
    return new Promise((resolve, reject) => {
      this.#waiters.add({ resolve, reject });
      this.#watches.play();
    });
  }

  /** Ends the watch, and everything that waits for it. */
  return(): Promise<IteratorResult<NodeEvent, undefined>> {
    this.#end();
    this.#events.takeAll();
    for (const { resolve } of this.#waiters.takeAll()) resolve({ done: true, value: undefined });
    return inTurns(Promise.resolve({ done: true, value: undefined }));
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  /** @internal */
  take(event: NodeEvent): void {
    const { path, types, isRecursive, isOnce } = this.#nodes;
    if (!types.includes(event.type) || (event.path !== path && !isRecursive)) return;
    const waiter = this.#waiters.take();
    if (waiter === undefined) this.#events.add(event);
    else this.#watches.hand(event, waiter);
    if (isOnce) this.#end();
  }

  /** @internal */
  fail(error: unknown): void {
    // The caller that waits for a single event has to learn that it will not come.
    if (isClosing(error) && !this.#nodes.isOnce) return void this.return();
    this.#end();
    this.#events.takeAll();
    this.#failure = error;
    for (const { reject } of this.#waiters.takeAll()) reject(error);
  }

  #end(): void {
    this.#hasEnded = true;
    this.#watches.remove(this);
    this.#forgetSignal();
  }
}

/**
 * What happened between two views of a namespace, as far as that can be told without the log: one event of
 * each kind per node, in log order, at the position of the last change of that kind. What was created and
 * deleted in between is missing. O(n log n).
 */
export function differences(before: NodeTree, after: NodeTree): NodeEvent[] {
  const events: NodeEvent[] = [];
  // Children come before their parents.
  for (const { path, czxid } of [...before.all()].reverse()) {
    if (after.get(path)?.czxid === czxid) continue;
    events.push({ type: 'deleted', path, position: deletedAt(path, before, after) });
  }
  const nodes = [...after.all()];
  for (const { path, czxid, mzxid } of nodes) {
    const was = before.get(path);
    if (was?.czxid !== czxid) events.push({ type: 'created', path, position: czxid });
    else if (was.mzxid !== mzxid) events.push({ type: 'changed', path, position: mzxid });
  }
  for (const { path, czxid, pzxid } of nodes) {
    const was = before.get(path);
    if (was?.czxid !== czxid || was.pzxid === pzxid) continue;
    events.push({ type: 'children', path, position: pzxid });
  }
  return events.sort((one, other) => one.position - other.position);
}

/** The latest it can be: its first ancestor that is there has lost its last child then, or is new. */
function deletedAt(path: string, before: NodeTree, after: NodeTree): number {
  for (let at = path; ; at = parentOf(at)) {
    const node = after.get(at);
    if (node !== undefined) return before.get(at)?.czxid === node.czxid ? node.pzxid : node.czxid;
  }
}
