/** A tree of nodes with ZooKeeper's interface: TangoZK (Tango, section 6.3). */

import { checkKeys, checkSignal, invalid } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { checkStoredArray, checkStoredFields } from '../../common/unknown-format.ts';
import { inTurns } from '../../runtime/log/turns.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { SlicedObject } from '../../runtime/objects/base/sliced-object.ts';
import { ELEMENT_COUNT, GROWTH_OF } from '../../runtime/objects/base/state-growth.ts';
import type { Undo } from '../../runtime/objects/base/trials.ts';
import { ON_TRIAL } from '../../runtime/objects/records/log-reference.ts';
import { ANY_TERM, type SessionId } from '../../runtime/objects/sessions/own-session.ts';
import type { SessionHolder, Sessions } from '../../runtime/objects/sessions/sessions.ts';
import { EndedSessions } from '../base/ended-sessions.ts';
import type { PlayUntil } from '../base/played-waits.ts';
import { frozenState, restoringState } from '../base/state-slices.ts';
import { guarded } from '../base/stored-value.ts';
import {
  type CreateOptions,
  checkBoolean,
  createOf,
  deleteOf,
  multiOf,
  type NodeChange,
  setOf,
} from './node-changes.ts';
import { namespaceGrowth } from './node-growth.ts';
import { existence, namesKey, nodeKey, numbersKey, readBy, touchedBy } from './node-keys.ts';
import {
  ANY_VERSION,
  changeNode,
  changeNodes,
  checkOperation,
  deleteHeld,
  describeOperation,
  END_SESSION,
  ephemeralOf,
  hasEffect,
  MULTI,
  type NodeContext,
  type NodeEvent,
  type NodeResult,
  type Operation,
  Refusal,
} from './node-operations.ts';
import { checkPath, childOf, isNumbered, parentOf } from './node-path.ts';
import { NODE_FIELDS, NodeTree, PERSISTENT, type Stat, type TreeNode } from './node-tree.ts';
import {
  differences,
  EVERY_TYPE,
  type NodeWatch,
  NodeWatches,
  ONCE,
  type WatchedNodes,
  type WatchKind,
  type WatchOptions,
} from './node-watches.ts';

export interface NodeState<T = unknown> {
  /** undefined: it was created without data. Frozen, or the reader's own copy, as in a TangoMap. */
  readonly data: T;
  readonly stat: Stat;
}

/**
 * Nodes by path. `/` always exists. Each node has data (any value that can be encoded), a version, and
 * children. docs/guides/namespace.md says what is the same as in ZooKeeper, and what conflicts in
 * transactions. Reads and changes are O(1), children O(k log k), a checkpoint O(n log n); a transaction costs
 * as much as it changes.
 *
 * Errors, with the path as `key`: ERR_INVALID_ARGUMENT for an invalid path, ERR_NO_NODE, and those listed
 * with each call. The promise of a change rejects with them. In the body of a transaction they are thrown,
 * and the failed change is not part of the transaction. Other errors: see TangoObject.
 */
export class TangoNamespace<T = unknown> extends SlicedObject<Operation> implements SessionHolder {
  static readonly typeName: string = 'namespace';
  static readonly describe = describeOperation;

  readonly #binding: ObjectBinding;
  readonly #sessions: Sessions | undefined;
  readonly #ended: EndedSessions;
  readonly #watches: NodeWatches;
  /** The owner of an ephemeral node that is created. */
  readonly #ownSession = (): SessionId | undefined => {
    const session = this.#sessions?.take();
    if (session !== undefined) this.#sessions?.own.hold(session);
    return session;
  };
  #tree = new NodeTree();

  /** @internal Use `tango.namespace`. */
  constructor(binding: ObjectBinding) {
    super(binding);
    this.#binding = binding;
    this.#sessions = binding.sessions;
    this.#ended = new EndedSessions(binding.sessions?.own);
    const playUntil: PlayUntil = (look) => this.until(() => this.query(look));
    this.#watches = new NodeWatches(playUntil, binding);
  }

  /** The `ephemeralOwner` of what this thread creates from now on; undefined in history. */
  get session(): SessionId | undefined {
    return this.#sessions?.take();
  }

  /** Linearizable; blocks only for an entry that its writer has not finished. Throws ERR_NO_NODE. */
  get(path: string): NodeState<T> {
    const stat = this.exists(path);
    if (stat === undefined) throw new Refusal('ERR_NO_NODE', path).error(this.name);
    return { data: guarded(this.#tree.get(path)?.data) as T, stat };
  }

  /** undefined: there is no such node. */
  exists(path: string): Stat | undefined {
    checkPath(path);
    this.ready(nodeKey(path));
    // A sequential node may be created there by a change that does not know its name yet.
    if (!this.#tree.has(path) && isNumbered(path)) this.ready(numbersKey(parentOf(path)));
    return this.#stat(path);
  }

  /** The names of its children by code units, so sequential ones as created. Throws ERR_NO_NODE. */
  children(path: string): string[] {
    checkPath(path);
    for (const key of existence(path, (one) => this.#tree.has(one))) this.ready(key);
    this.ready(namesKey(path));
    if (!this.#tree.has(path)) throw new Refusal('ERR_NO_NODE', path).error(this.name);
    return [...this.#tree.names(path)].sort();
  }

  /**
   * Creates a node; resolves to its path. Rejects with ERR_NODE_EXISTS; ERR_NO_NODE: there is no parent;
   * ERR_NO_CHILDREN_FOR_EPHEMERALS; ERR_SESSION_EXPIRED: this thread's session, which would own the node,
   * has ended meanwhile; another call uses the next one.
   */
  create(path: string, data?: T, options: CreateOptions = {}): Promise<string> {
    return this.#change(() => createOf(path, data, options, this.#ownSession));
  }

  /** As create; blocks. */
  createSync(path: string, data?: T, options: CreateOptions = {}): string {
    return this.#changeNow(createOf(path, data, options, this.#ownSession));
  }

  /** Replaces the node's data, if `version` is its version or -1; ERR_NO_NODE, ERR_BAD_VERSION. */
  set(path: string, data: T, version = ANY_VERSION): Promise<Stat> {
    return this.#change(() => setOf(path, data, version));
  }

  /** As set; blocks. */
  setSync(path: string, data: T, version = ANY_VERSION): Stat {
    return this.#changeNow(setOf(path, data, version));
  }

  /** Deletes the node, if `version` is its version or -1; ERR_NO_NODE, ERR_BAD_VERSION, ERR_NOT_EMPTY. */
  delete(path: string, version = ANY_VERSION): Promise<void> {
    return this.#change(() => deleteOf(path, version));
  }

  /** As delete; blocks. */
  deleteSync(path: string, version = ANY_VERSION): void {
    this.#changeNow(deleteOf(path, version));
  }

  /**
   * Makes all the changes, in order and at one position, or none. Resolves to the result of each: a path,
   * what set() resolves to, or undefined. Rejects with the error of the first one that fails, and its index
   * among them as `index`. `check`: ERR_NO_NODE, ERR_BAD_VERSION.
   */
  multi(changes: readonly NodeChange<T>[]): Promise<NodeResult[]> {
    return this.#change(() => multiOf(changes, this.#ownSession));
  }

  /** As multi; blocks. */
  multiSync(changes: readonly NodeChange<T>[]): NodeResult[] {
    return this.#changeNow(multiOf(changes, this.#ownSession));
  }

  /**
   * Moves the node and everything below it to another namespace of this thread, or to another path in
   * this one, as a transaction: every reader finds it in exactly one place. The nodes there are new,
   * with the data. Resolves to the path there. ERR_NO_NODE: there is nothing to move, or no parent for
   * it; ERR_NODE_EXISTS; ERR_UNSUPPORTED: an ephemeral node is among them; ERR_CONFLICT.
   */
  move(path: string, other: TangoNamespace<T>, toPath = path): Promise<string> {
    return this.transact(() => this.#moved(path, other, toPath));
  }

  /** As move; blocks. */
  moveSync(path: string, other: TangoNamespace<T>, toPath = path): string {
    return this.transactSync(() => this.#moved(path, other, toPath));
  }

  /**
   * Everything that happens to the node from now on, and to those below it: each event once, in log order.
   * Changes whose calls had returned before this one, in any thread, are not reported. An event is
   * available before a read of this thread shows its change, so a read after this call misses nothing. A
   * view that was far behind and starts from a checkpoint reports the differences. Events are kept until
   * they are taken. Blocks and throws as a read does; ERR_ABORTED; ERR_UNSUPPORTED in history, and in the
   * body of a transaction.
   *
   *     const events = namespace.watch('/config', { recursive: true, signal });
   *     load(namespace.get('/config'));
   *     for await (const { type, path } of events) if (type !== 'deleted') load(namespace.get(path));
   */
  watch(path: string, options: WatchOptions = {}): NodeWatch {
    checkPath(path);
    checkKeys('watch', options, ['recursive', 'signal']);
    const isRecursive = checkBoolean('recursive', options.recursive);
    const types = isRecursive ? ONCE.exists : EVERY_TYPE;
    return this.#watch({ path, types, isRecursive, isOnce: false }, options.signal);
  }

  /**
   * Resolves to the next event of a kind, like the one-time watch that ZooKeeper's read of that kind sets.
   * `exists`: created, deleted, changed; `data`: deleted, changed; `children`: deleted, children. Read
   * first, and call this in the same turn: then nothing that the read has not seen is missed. Keeps the
   * thread alive meanwhile. Rejects with ERR_NO_NODE, except for `exists`; ERR_ABORTED, ERR_CLOSED;
   * ERR_UNSUPPORTED as watch, thrown in the body of a transaction.
   *
   *     while (namespace.exists('/ready') === undefined) await namespace.watchOnce('/ready', 'exists');
   */
  watchOnce(
    path: string,
    kind: WatchKind,
    options: Pick<WatchOptions, 'signal'> = {},
  ): Promise<NodeEvent> {
    // Checked immediately: what is refused in a body has to fail the body.
    this.outsideBody('nodes are watched');
    const once = this.#watchedOnce(path, kind, options);
    return once.catch((error) => inTurns(Promise.reject(error)));
  }

  /** @internal How many nodes there are, with the root. */
  get nodeCount(): number {
    this.ready();
    return this.#tree.size;
  }

  /** @internal */
  *sessions(): Iterable<SessionId> {
    yield* this.#tree.owners();
  }

  /** @internal */
  endedSessions(): Iterable<SessionId> {
    return this.#ended.values();
  }

  /** @internal */
  async endSession(session: SessionId, isDead: boolean): Promise<void> {
    const isHolding = [...this.#tree.owners()].includes(session);
    if (!isHolding && this.#ended.has(session) !== isDead) return;
    await this.change([END_SESSION, session, isDead], [], ANY_TERM);
  }

  protected override hasEffect(operation: Operation): boolean {
    return hasEffect(operation, this.#context());
  }

  protected apply(operation: Operation, { position }: ApplyContext): unknown {
    checkOperation(operation);
    const events: NodeEvent[] = [];
    const result = this.#make(operation, this.#context(position, events));
    if (result instanceof Refusal || position === ON_TRIAL) return result;
    for (const event of events) this.#watches.tell(event);
    return result;
  }

  /** @internal */
  protected [GROWTH_OF](operation: Operation): number {
    return namespaceGrowth(operation, this.#context());
  }

  /** @internal */
  protected [ELEMENT_COUNT](): number {
    return this.#tree.size;
  }

  /** Nodes are replaced, never changed. */
  protected freeze(): FrozenState {
    return frozenState([[...this.#ended.values()]], this.#tree.all());
  }

  protected restoring(): Restoring {
    const tree = new NodeTree();
    const take = (node: TreeNode): void => {
      checkStoredFields('state', 'namespace', node, NODE_FIELDS);
      tree.put(node.path, node);
    };
    return restoringState('namespace', 1, take, (ended: SessionId[]) => {
      checkStoredArray('state', 'namespace', ended);
      const before = this.#tree;
      this.#tree = tree;
      this.#ended.restore(ended);
      this.#sessions?.watch(this);
      if (this.#watches.isEmpty) return;
      for (const event of differences(before, tree)) this.#watches.tell(event);
    });
  }

  protected override tryOut(): Undo {
    return this.#tree.tryOut();
  }

  /** @internal */
  protected override framesOf([kind]: Operation): number {
    return kind === MULTI ? 3 : 1;
  }

  #make(operation: Operation, context: NodeContext): unknown {
    if (operation[0] === END_SESSION) {
      deleteHeld(operation[1], context);
      return this.#ended.end(operation[1], operation[2]);
    }
    const isMulti = operation[0] === MULTI;
    const result = isMulti ? changeNodes(operation[1], context) : changeNode(operation, context);
    // From now on a session may hold something.
    if (this.#tree.hasOwners()) this.#sessions?.watch(this);
    return result;
  }

  #context(position = ON_TRIAL, events: NodeEvent[] = []): NodeContext {
    return {
      tree: this.#tree,
      position,
      stat: (path) => this.#stat(path),
      isEnded: (session) => this.#ended.has(session),
      happened: (type, path) => events.push({ type, path, position }),
    };
  }

  #change<R>(plan: () => Operation): Promise<R> {
    if (this.#binding.isInBody()) return Promise.resolve(this.#changeNow<R>(plan()));
    return inTurns(this.#changed(plan));
  }

  async #changed<R>(plan: () => Operation): Promise<R> {
    const operation = plan();
    return this.#resultOf<R>(await this.change(operation, touchedBy(operation)), operation);
  }

  #changeNow<R>(operation: Operation): R {
    if (this.#binding.isInBody()) return this.#changeInBody(operation);
    return this.#resultOf<R>(this.changeSync(operation, touchedBy(operation)), operation);
  }

  /**
   * A change does not depend on everything that it touches: two changes that create children of one node
   * depend on the node alone. So what it depends on is read first, its result is found out on trial, and
   * the change itself is made without a read.
   */
  #changeInBody<R>(operation: Operation): R {
    for (const key of readBy(operation, (path) => this.#tree.has(path))) this.ready(key);
    const result = this.#tree.tried(() => this.#make(operation, this.#context()));
    const made = this.#resultOf<R>(result, operation);
    this.writeSync(operation, touchedBy(operation));
    return made;
  }

  #resultOf<R>(result: unknown, operation: Operation): R {
    const refusal = result instanceof Refusal ? result : this.#expired(operation);
    if (refusal === undefined) return result as R;
    if (refusal.code === 'ERR_SESSION_EXPIRED') this.#sessions?.own.hear();
    throw refusal.error(this.name);
  }

  /**
   * A blocked thread created the node under a session that has ended: it is deleted as soon as others see it.
   */
  #expired(operation: Operation): Refusal | undefined {
    const own = this.#sessions?.own;
    const created = ephemeralOf(operation);
    if (created === undefined || own === undefined || own.isLive(created[3])) return undefined;
    return new Refusal('ERR_SESSION_EXPIRED', created[1]);
  }

  /** In a body, the fields about children conflict with changes of children, once they are read. */
  #stat(path: string): Stat | undefined {
    const stat = this.#tree.stat(path);
    if (stat === undefined || !this.#binding.isInBody()) return stat;
    for (const field of ['cversion', 'pzxid', 'numChildren'] as const) {
      const value = stat[field];
      Object.defineProperty(stat, field, {
        get: () => {
          if (this.#binding.isInBody()) this.ready(namesKey(path));
          return value;
        },
      });
    }
    return stat;
  }

  #moved(path: string, other: TangoNamespace<T>, toPath: string): string {
    if (!(other instanceof TangoNamespace) || other.#sessions !== this.#sessions) {
      throw invalid('other', other, 'a namespace that was opened by the same client of the log');
    }
    const creates: NodeChange<T>[] = [];
    const deletes: NodeChange<T>[] = [];
    const walk = (from: string, to: string): void => {
      const { data, stat } = this.get(from);
      if (stat.ephemeralOwner !== PERSISTENT) {
        const text = `an ephemeral node stays with its session's namespace: path=${from}`;
        throw new TangoError('ERR_UNSUPPORTED', text, { object: this.name, key: from });
      }
      creates.push({ create: to, data });
      for (const name of this.children(from)) walk(childOf(from, name), childOf(to, name));
      deletes.push({ delete: from });
    };
    walk(checkPath(path), checkPath(toPath));
    // Deletes come first, so that within one namespace nothing is moved below itself.
    this.multiSync(deletes);
    other.multiSync(creates);
    return toPath;
  }

  async #watchedOnce(
    path: string,
    kind: WatchKind,
    options: Pick<WatchOptions, 'signal'>,
  ): Promise<NodeEvent> {
    checkPath(path);
    if (!Object.hasOwn(ONCE, kind)) throw invalid('kind', kind, Object.keys(ONCE).join(' or '));
    checkKeys('watchOnce', options, ['signal']);
    // The watch starts from what was read last: the view moves only if it has to.
    if (kind !== 'exists' && !this.#tree.has(path)) this.get(path);
    const types = ONCE[kind];
    const watch = this.#watch({ path, types, isRecursive: false, isOnce: true }, options.signal);
    const { value } = await watch.next();
    return value as NodeEvent;
  }

  #watch(nodes: WatchedNodes, signal: AbortSignal | undefined): NodeWatch {
    this.outsideBody('nodes are watched');
    if (this.#sessions === undefined) {
      const text = `nothing changes in history: object=${this.name}`;
      throw new TangoError('ERR_UNSUPPORTED', text, { object: this.name });
    }
    // What the view lacks lies in the past. A one-time watch goes on from the read before it instead.
    if (!nodes.isOnce) this.ready();
    return this.#watches.add(nodes, checkSignal(signal));
  }
}
