/** A tree of nodes with ZooKeeper's interface: TangoZK (Tango, section 6.3). */

import { checkKeys, checkSignal, invalid } from '../../common/arguments.ts';
import { TangoError, withUnknownOutcome } from '../../common/tango-error.ts';
import { checkStoredArray, checkStoredFields } from '../../common/unknown-format.ts';
import { timeSliced } from '../../runtime/log/time-slices.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { CONDITION_KEYS, CONDITION_OF } from '../../runtime/objects/base/replicated-object.ts';
import { checkCalls } from '../../runtime/objects/base/signatures.ts';
import { SlicedObject } from '../../runtime/objects/base/sliced-object.ts';
import {
  ALWAYS_ALLOWED,
  ELEMENT_COUNT,
  elementSize,
  FREES_UNKNOWN,
  GROWTH_OF,
  overwriteGrowth,
  SESSION_ENDS,
  TYPICAL_POSITION,
} from '../../runtime/objects/base/state-growth.ts';
import type { Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { SPECULATIVE_POSITION } from '../../runtime/objects/records/log-reference.ts';
import { ANY_GENERATION, type SessionId } from '../../runtime/objects/sessions/own-session.ts';
import type { SessionHolder, Sessions } from '../../runtime/objects/sessions/sessions.ts';
import { EndedSessions } from '../base/ended-sessions.ts';
import type { PlayUntil } from '../base/playback-waiters.ts';
import { roundTrip } from '../base/same-value.ts';
import { frozenState, stateRestorer } from '../base/state-slices.ts';
import { freezeOrCopy } from '../base/stored-value.ts';
import {
  type CreateOptions,
  checkBoolean,
  createOperation,
  deleteOperation,
  multiOperation,
  type NodeChange,
  setOperation,
} from './node-changes.ts';
import {
  conditionKeys,
  existenceKeys,
  namesKey,
  nodeKey,
  nodeOperationsOf,
  numbersKey,
  readKeys,
  writtenKeys,
} from './node-keys.ts';
import {
  ADVANCE,
  ANY_VERSION,
  CHECK,
  CREATE,
  changeNode,
  changeNodes,
  checkOperation,
  DELETE,
  deleteEphemeralNodes,
  describeOperation,
  END_SESSION,
  ephemeralOf,
  hasEffect,
  MULTI,
  type NodeContext,
  type NodeEvent,
  type NodeOperation,
  NodeRejection,
  type NodeResult,
  type Operation,
  SET,
} from './node-operations.ts';
import { checkPath, childOf, isNumbered, numberAfter, parentOf } from './node-path.ts';
import {
  NODE_FIELDS,
  NodeTree,
  newNode,
  PERSISTENT,
  type Stat,
  type TreeNode,
} from './node-tree.ts';
import {
  ALL_EVENT_TYPES,
  diffEvents,
  type NodeWatch,
  NodeWatches,
  ONE_TIME_EVENT_TYPES,
  type WatchedNodes,
  type WatchKind,
  type WatchOptions,
} from './node-watches.ts';

/** A node's data and metadata, as {@link TangoNamespace.get} returns them. */
export interface NodeState<T = unknown> {
  /**
   * The node's data, or undefined if it was created without data. As in a `TangoMap`, the value is either
   * frozen or the caller's own copy.
   */
  readonly data: T;
  /** The node's metadata. */
  readonly stat: Stat;
}

/**
 * A tree of nodes with the interface of ZooKeeper. Open it with `tango.namespace(name)`. Each node has a
 * path, a version, children, and data, which is any value that can be encoded. The root `/` always exists.
 *
 * A path is absolute, has `/` between its names and no trailing `/`, and has at most 65,000 characters. A
 * name must not be empty, `.` or `..`. Control characters, U+D800 to U+F8FF, and everything from U+FFF0 up
 * (including most emoji) are not allowed. Every call throws `ERR_INVALID_ARGUMENT` for an invalid path.
 *
 * An error about a node has the node's path as its `key`. In a transaction, a change that fails throws
 * synchronously and has no effect. A read sees every completed change; with etcd, call
 * `tango.sync()` first to see the changes of other processes. Reading or changing one node costs O(1).
 * While there are watches, a change costs O(depth).
 *
 * See docs/guides/namespace.md for the differences from ZooKeeper, docs/reference/objects.md for conflicts,
 * and {@link TangoObject} for the errors that every object can throw.
 *
 * @example
 * ```js
 * const namespace = await tango.namespace('services');
 * await namespace.create('/config', { port: 80 });
 * console.log(namespace.get('/config').data); // { port: 80 }
 * ```
 */
export class TangoNamespace<T = unknown> extends SlicedObject<Operation> implements SessionHolder {
  static readonly typeName: string = 'namespace';
  static readonly describe = describeOperation;

  readonly #binding: ObjectBinding;
  readonly #sessions: Sessions | undefined;
  readonly #ended: EndedSessions;
  readonly #watches: NodeWatches;
  /** Returns the session for a new ephemeral node. */
  readonly #holdSession = (): SessionId | undefined => this.#sessions?.takeForNode();
  #tree = new NodeTree();

  /** @internal Use `tango.namespace`. */
  constructor(binding: ObjectBinding) {
    super(binding);
    this.#binding = binding;
    this.#sessions = binding.sessions;
    this.#ended = new EndedSessions(binding.sessions?.own);
    const playUntil: PlayUntil = (check) => this.until(() => this.query(check));
    this.#watches = new NodeWatches(playUntil, binding);
  }

  /**
   * This thread's session, which is the `ephemeralOwner` of the ephemeral nodes that it creates from now
   * on. Undefined in a snapshot.
   */
  get session(): SessionId | undefined {
    return this.#sessions?.take();
  }

  /**
   * Returns a node's data and metadata.
   *
   * @throws `ERR_NO_NODE` if the node does not exist.
   */
  get(path: string): NodeState<T> {
    const stat = this.exists(path);
    if (stat === undefined) throw new NodeRejection('ERR_NO_NODE', path).error(this.name);
    return { data: freezeOrCopy(this.#tree.get(path)?.data) as T, stat };
  }

  /** Returns a node's metadata, or undefined if the node does not exist. */
  exists(path: string): Stat | undefined {
    checkPath(path);
    this.ready(nodeKey(path));
    // A sequential create may produce this path without writing its node key: see node-keys.ts.
    if (!this.#tree.has(path) && isNumbered(path)) this.ready(numbersKey(parentOf(path)));
    this.#prepareStat(path);
    return this.#stat(path);
  }

  /**
   * Returns the names of a node's children, sorted by UTF-16 code units. Sequential nodes with the same
   * prefix are therefore in creation order. Costs O(k log k) for k children.
   *
   * @throws `ERR_NO_NODE` if the node does not exist.
   */
  children(path: string): string[] {
    checkPath(path);
    for (const key of existenceKeys(path, (node) => this.#tree.has(node))) this.ready(key);
    this.ready(namesKey(path));
    if (!this.#tree.has(path)) throw new NodeRejection('ERR_NO_NODE', path).error(this.name);
    return [...this.#tree.names(path)].sort();
  }

  /**
   * Creates a node, and resolves to its path. The path of a sequential node includes its number.
   *
   * @throws `ERR_NODE_EXISTS` if the node already exists.
   * @throws `ERR_NO_NODE` if the parent does not exist.
   * @throws `ERR_NO_CHILDREN_FOR_EPHEMERALS` if the parent is ephemeral.
   * @throws `ERR_SESSION_EXPIRED` if the node is ephemeral and this thread's session has expired. The next
   *   call uses a new session.
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid, or the data cannot be encoded.
   * @example
   * ```js
   * const namespace = await tango.namespace('services');
   * await namespace.create('/workers');
   * const path = await namespace.create('/workers/w-', { port: 80 }, { ephemeral: true, sequential: true });
   * console.log(path); // /workers/w-0000000000
   * ```
   */
  create(path: string, data?: T, options: CreateOptions = {}): Promise<string> {
    return this.#change(() => createOperation(path, data, options, this.#holdSession));
  }

  /** Creates a node, blocks until the change is in the log, and returns the path. See {@link create}. */
  createSync(path: string, data?: T, options: CreateOptions = {}): string {
    return this.#changeBlocking(createOperation(path, data, options, this.#holdSession));
  }

  /**
   * Replaces a node's data and increments its version. Resolves to the node's new metadata.
   *
   * @param version The version that the node must have. The default, -1, matches any version.
   * @throws `ERR_NO_NODE` if the node does not exist.
   * @throws `ERR_BAD_VERSION` if the node has a different version.
   * @throws `ERR_INVALID_ARGUMENT` if `version` is not an integer of at least -1, or the data cannot be
   *   encoded.
   */
  set(path: string, data: T, version = ANY_VERSION): Promise<Stat> {
    return this.#change(() => setOperation(path, data, version));
  }

  /** Replaces a node's data and blocks until the change is in the log. See {@link set}. */
  setSync(path: string, data: T, version = ANY_VERSION): Stat {
    return this.#changeBlocking(setOperation(path, data, version));
  }

  /**
   * Deletes a node that has no children.
   *
   * @param version The version that the node must have. The default, -1, matches any version.
   * @throws `ERR_NO_NODE` if the node does not exist.
   * @throws `ERR_BAD_VERSION` if the node has a different version.
   * @throws `ERR_NOT_EMPTY` if the node has children.
   * @throws `ERR_INVALID_ARGUMENT` if the path is the root, or `version` is not an integer of at least -1.
   */
  delete(path: string, version = ANY_VERSION): Promise<void> {
    return this.#change(() => deleteOperation(path, version));
  }

  /** Deletes a node and blocks until the change is in the log. See {@link delete}. */
  deleteSync(path: string, version = ANY_VERSION): void {
    this.#changeBlocking(deleteOperation(path, version));
  }

  /**
   * Applies several changes atomically, at one log position. Each change sees the effects of the changes
   * before it. If a change fails, none is applied, and the call rejects with that change's error, whose
   * `index` identifies the change. The cost does not depend on the size of the tree.
   *
   * @returns One result per change: the path for `create`, the new `Stat` for `set`, and otherwise
   *   undefined.
   * @throws `ERR_NO_NODE` or `ERR_BAD_VERSION` if a `check` fails. The other changes throw the same
   *   errors as {@link create}, {@link set} and {@link delete}.
   * @throws `ERR_SESSION_EXPIRED` if this thread's session expired before the changes could be applied. None
   *   is then applied. If the session expires afterwards, the call succeeds, the ephemeral nodes are deleted,
   *   and this thread's next change is rejected.
   * @throws `ERR_INVALID_ARGUMENT` if `changes` is not an array of valid changes.
   * @example
   * ```js
   * const namespace = await tango.namespace('services');
   * await namespace.create('/config', 'old');
   * await namespace.multi([
   *   { check: '/config', version: 0 },
   *   { create: '/backup', data: 'old' },
   *   { set: '/config', data: 'new' },
   * ]);
   * console.log(namespace.children('/')); // [ 'backup', 'config' ]
   * ```
   */
  multi(changes: readonly NodeChange<T>[]): Promise<NodeResult[]> {
    return this.#change(() => multiOperation(changes, this.#holdSession));
  }

  /** Applies several changes atomically and blocks until they are in the log. See {@link multi}. */
  multiSync(changes: readonly NodeChange<T>[]): NodeResult[] {
    return this.#changeBlocking(multiOperation(changes, this.#holdSession));
  }

  /**
   * Moves a node and its descendants to another namespace or another path, and resolves to the new path.
   * The move is a transaction, so every reader finds the node in exactly one place, and the moved nodes must
   * fit in 16 MiB. The nodes at the target have the same data, but version 0 and new times.
   *
   * Sequential names do not repeat after a move. Each node retains its counter for sequential children. If
   * the moved node is itself sequential, later sequential children of its new parent get higher numbers.
   *
   * @param other The target namespace, opened from the same `Tango`. It may be this namespace.
   * @param toPath The target path. The default is `path`.
   * @throws `ERR_NO_NODE` if the node or the target's parent does not exist.
   * @throws `ERR_NODE_EXISTS` if the target already exists and is not one of the moved nodes.
   * @throws `ERR_NO_CHILDREN_FOR_EPHEMERALS` if the target's parent is ephemeral.
   * @throws `ERR_UNSUPPORTED` if the node or a descendant is ephemeral.
   * @throws `ERR_CONFLICT` if the transaction runs out of retries.
   * @throws `ERR_INVALID_ARGUMENT` if `path` is the root, or `other` is not a namespace that was opened
   *   from the same `Tango`.
   * @example
   * ```js
   * const namespace = await tango.namespace('files');
   * await namespace.create('/draft', 'text');
   * console.log(await namespace.move('/draft', namespace, '/final')); // /final
   * ```
   */
  move(path: string, other: TangoNamespace<T>, toPath = path): Promise<string> {
    return this.transact(() => this.#moveSubtree(path, other, toPath));
  }

  /** Moves a node and its descendants, and blocks until the move is in the log. See {@link move}. */
  moveSync(path: string, other: TangoNamespace<T>, toPath = path): string {
    return this.transactSync(() => this.#moveSubtree(path, other, toPath));
  }

  /**
   * Returns an async iterator over a node's events from now on, each once and in log order. The node need
   * not exist. The watch ends when its loop is left or the log is closed.
   *
   * Changes that completed before this call are not reported. With etcd, await {@link Tango.sync} first to
   * exclude the earlier changes of other processes too. To miss nothing, call `watch` first and then read
   * the node. Events are buffered until they are consumed. If this thread falls so far behind that changes
   * are trimmed before it applies them, the watch reports only each node's last change of each type.
   *
   * @throws `ERR_ABORTED` from the iterator if `signal` is aborted.
   * @throws `ERR_UNSUPPORTED` in a snapshot or a transaction.
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid.
   * @example
   * ```js
   * const namespace = await tango.namespace('services');
   * const events = namespace.watch('/', { recursive: true });
   * await namespace.create('/config');
   * for await (const { type, path } of events) {
   *   console.log(type, path); // created /config
   *   break;
   * }
   * ```
   */
  watch(path: string, options: WatchOptions = {}): NodeWatch {
    checkPath(path);
    checkKeys('watch', options, ['recursive', 'signal']);
    const isRecursive = checkBoolean('recursive', options.recursive);
    const types = isRecursive ? ONE_TIME_EVENT_TYPES.exists : ALL_EVENT_TYPES;
    return this.#watch({ path, types, isRecursive, isOnce: false }, options.signal);
  }

  /**
   * Resolves to a node's next event, like a one-time watch in ZooKeeper. Keeps the thread alive meanwhile.
   * The watch starts from the state that this thread last saw. To miss no change, read the node and then
   * call `watchOnce` at once, with no `await` or other call on the log in between.
   *
   * @param kind Selects the events. See {@link WatchKind}.
   * @throws `ERR_NO_NODE` if the node does not exist, unless `kind` is `'exists'`.
   * @throws `ERR_ABORTED` if `signal` is aborted.
   * @throws `ERR_CLOSED` if the log is closed before the event.
   * @throws `ERR_UNSUPPORTED` in a snapshot or a transaction.
   * @throws `ERR_INVALID_ARGUMENT` if `kind` or an option is invalid.
   * @example
   * ```js
   * const namespace = await tango.namespace('services');
   * setTimeout(() => namespace.create('/ready'), 10);
   * while (namespace.exists('/ready') === undefined) await namespace.watchOnce('/ready', 'exists');
   * ```
   */
  watchOnce(
    path: string,
    kind: WatchKind,
    options: Pick<WatchOptions, 'signal'> = {},
  ): Promise<NodeEvent> {
    // Throw synchronously, so that a call inside a transaction fails that transaction.
    this.outsideBody('namespace.watchOnce()');
    const once = this.#watchOnce(path, kind, options);
    return once.catch((error) => timeSliced(Promise.reject(error)));
  }

  /** @internal The number of nodes, including the root. */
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
    // A session without nodes needs an operation only to add it to #ended (its thread is alive) or to
    // remove it from #ended (its thread is dead).
    if (!isHolding && this.#ended.has(session) !== isDead) return;
    await this.change([END_SESSION, session, isDead], [], ANY_GENERATION);
  }

  /** @internal The test of a multi encodes its data, which the caller may have modified by then. */
  protected override [CONDITION_OF](operation: Operation): Operation | undefined {
    if (operation[0] === END_SESSION) return undefined;
    return operation[0] === MULTI ? (roundTrip(operation) as Operation) : operation;
  }

  /** @internal */
  protected override [CONDITION_KEYS](operation: Operation): readonly unknown[] {
    return conditionKeys(operation);
  }

  protected override hasEffect(operation: Operation): boolean {
    return hasEffect(operation, this.#context());
  }

  protected apply(operation: Operation, { position }: ApplyContext): unknown {
    checkOperation(operation);
    const events: NodeEvent[] = [];
    const result = this.#applyOperation(operation, this.#context(position, events));
    if (result instanceof NodeRejection || position === SPECULATIVE_POSITION) return result;
    for (const event of events) this.#watches.notify(event);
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

  /** @internal */
  protected [SESSION_ENDS](): [SessionId, Operation][] {
    return Array.from(this.#tree.owners(), (session) => [session, [END_SESSION, session, true]]);
  }

  /** Needs no copy, because nodes are replaced and never mutated. */
  protected freeze(): FrozenState {
    return frozenState([[...this.#ended.values()]], this.#tree.all());
  }

  protected restoring(_version?: number): Restoring {
    const tree = new NodeTree();
    const take = (node: TreeNode): void => {
      checkStoredFields('state', 'namespace', node, NODE_FIELDS);
      tree.put(node.path, node);
    };
    return stateRestorer('namespace', 1, take, (ended: SessionId[]) => {
      checkStoredArray('state', 'namespace', ended);
      const before = this.#tree;
      this.#tree = tree;
      this.#ended.restore(ended);
      this.#sessions?.watch(this);
      if (this.#watches.isEmpty) return;
      for (const event of diffEvents(before, tree)) this.#watches.notify(event);
    });
  }

  protected override tryOut(): Undo {
    return this.#tree.tryOut();
  }

  /** @internal */
  protected override framesOf([kind]: Operation): number {
    // In a multi, data is nested in three arrays: [MULTI, [[CREATE, path, data, …]]].
    return kind === MULTI ? 3 : 1;
  }

  #applyOperation(operation: Operation, context: NodeContext): unknown {
    if (operation[0] === END_SESSION) {
      deleteEphemeralNodes(operation[1], context);
      return this.#ended.end(operation[1], operation[2]);
    }
    const isMulti = operation[0] === MULTI;
    const result = isMulti ? changeNodes(operation[1], context) : changeNode(operation, context);
    // While the tree has ephemeral nodes, this object must be notified when sessions end.
    if (this.#tree.hasOwners()) this.#sessions?.watch(this);
    return result;
  }

  #context(position = SPECULATIVE_POSITION, events: NodeEvent[] = []): NodeContext {
    return {
      tree: this.#tree,
      position,
      stat: (path) => this.#stat(path),
      isEnded: (session) => this.#ended.has(session),
      emit: (type, path) => events.push({ type, path, position }),
    };
  }

  #change<R>(build: () => Operation): Promise<R> {
    if (this.#binding.isInBody()) return Promise.resolve(this.#changeBlocking<R>(build()));
    return timeSliced(this.#changeAsync(build));
  }

  async #changeAsync<R>(build: () => Operation): Promise<R> {
    const operation = build();
    return this.#resultOf<R>(await this.change(operation, writtenKeys(operation)), operation);
  }

  #changeBlocking<R>(operation: Operation): R {
    if (this.#binding.isInBody()) return this.#changeInTransaction(operation);
    return this.#resultOf<R>(this.changeSync(operation, writtenKeys(operation)), operation);
  }

  /**
   * Makes a change inside a transaction. A change does not depend on every key that it writes: two creates
   * under one parent write the parent's list of children, but depend only on its existence. So this reads
   * the keys that the change depends on, computes the result speculatively, and then writes without
   * reading.
   */
  #changeInTransaction<R>(operation: Operation): R {
    for (const key of readKeys(operation, (path) => this.#tree.has(path))) this.ready(key);
    for (const [kind, path] of nodeOperationsOf(operation) ?? [])
      if (kind === SET) this.#prepareStat(path);
    // Nothing may call ready() in the dry run: it can open an undo scope that outlasts the dry run's.
    const result = this.#tree.dryRun(() => this.#applyOperation(operation, this.#context()));
    const checked = this.#resultOf<R>(result, operation);
    this.writeSync(operation, writtenKeys(operation));
    return checked;
  }

  #resultOf<R>(result: unknown, operation: Operation): R {
    const rejection =
      result instanceof NodeRejection ? result : this.#expiredSessionRejection(operation);
    if (rejection === undefined) return result as R;
    // ERR_SESSION_EXPIRED reports the loss of the nodes, so later changes may be accepted again.
    if (rejection.code === 'ERR_SESSION_EXPIRED') this.#sessions?.own.nodesReported();
    const error = rejection.error(this.name);
    const wasCreated = rejection !== result && !this.#binding.isInBody();
    throw wasCreated ? withUnknownOutcome(error) : error;
  }

  /**
   * Returns a rejection if the operation creates an ephemeral node under a session that has expired, although
   * the log did not reject it. In a transaction, nothing has been written yet. Elsewhere the operation was
   * applied, and the end of the session deletes the node. That undoes a single create but not a multi, which
   * must therefore succeed. This thread's next change then reports the loss.
   */
  #expiredSessionRejection(operation: Operation): NodeRejection | undefined {
    if (operation[0] === MULTI && !this.#binding.isInBody()) return undefined;
    const own = this.#sessions?.own;
    const created = ephemeralOf(operation);
    if (created === undefined || own === undefined || own.isLive(created[3])) return undefined;
    return new NodeRejection('ERR_SESSION_EXPIRED', created[1]);
  }

  /** Makes the children that earlier transactions in flight have changed visible to #stat(). */
  #prepareStat(path: string): void {
    const { id, time } = this.#binding;
    if (time?.body?.isChangedEarlier(id, namesKey(path))) this.ready(namesKey(path));
  }

  /**
   * Returns a node's Stat. In a transaction, the fields about children are getters, so the transaction
   * conflicts with changes to the children only if it reads these fields.
   */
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

  #moveSubtree(path: string, other: TangoNamespace<T>, toPath: string): string {
    if (!(other instanceof TangoNamespace) || other.#sessions !== this.#sessions) {
      throw invalid('other', other, 'a namespace that was opened from the same Tango');
    }
    checkPath(path);
    checkPath(toPath);
    const atSource: NodeOperation[] = [];
    const atTarget: NodeOperation[] = [];
    const createsOf = (node: string): number => (this.#tree.get(node) as TreeNode).creates;
    const walk = (from: string, to: string): void => {
      const { data, stat } = this.get(from);
      if (stat.ephemeralOwner !== PERSISTENT) {
        const text = `an ephemeral node cannot be moved: path=${from}; delete it first`;
        throw new TangoError('ERR_UNSUPPORTED', text, { object: this.name, key: from });
      }
      atTarget.push(createOperation(to, data, {}, () => undefined));
      // Reading the children also makes the transaction depend on the node's `creates` counter.
      const names = this.children(from);
      for (const name of names) walk(childOf(from, name), childOf(to, name));
      // Creating the children advances the new node's counter only to the number of children.
      if (createsOf(from) > names.length) atTarget.push([ADVANCE, to, createsOf(from)]);
      atSource.push(deleteOperation(from, ANY_VERSION));
    };
    walk(path, toPath);
    // The new parent must not issue the number of a moved sequential node again. A suffix beyond the old
    // parent's counter, such as a timestamp, was not issued as a sequential number and is ignored.
    const next = numberAfter(toPath);
    if (next > 0 && next <= createsOf(parentOf(path))) {
      atTarget.push([ADVANCE, parentOf(toPath), next]);
    }
    // Delete first, so that moving a node below itself fails because the target's parent is gone.
    this.#changeBlocking([MULTI, atSource]);
    other.#changeBlocking([MULTI, atTarget]);
    return toPath;
  }

  async #watchOnce(
    path: string,
    kind: WatchKind,
    options: Pick<WatchOptions, 'signal'>,
  ): Promise<NodeEvent> {
    checkPath(path);
    if (!Object.hasOwn(ONE_TIME_EVENT_TYPES, kind))
      throw invalid('kind', kind, Object.keys(ONE_TIME_EVENT_TYPES).join(' or '));
    checkKeys('watchOnce', options, ['signal']);
    // The watch must start from the caller's last read, so update the view only if the node seems missing.
    // get() throws ERR_NO_NODE if it is still missing.
    if (kind !== 'exists' && !this.#tree.has(path)) this.get(path);
    const types = ONE_TIME_EVENT_TYPES[kind];
    const watch = this.#watch({ path, types, isRecursive: false, isOnce: true }, options.signal);
    const { value } = await watch.next();
    return value as NodeEvent;
  }

  #watch(nodes: WatchedNodes, signal: AbortSignal | undefined): NodeWatch {
    this.outsideBody('namespace.watch()');
    if (this.#sessions === undefined) {
      const text = `a snapshot cannot be watched: object=${this.name}; watch tango.namespace() instead`;
      throw new TangoError('ERR_UNSUPPORTED', text, { object: this.name });
    }
    // Update the view first, so that earlier changes are not reported. A one-time watch instead continues
    // from the caller's last read.
    if (!nodes.isOnce) this.ready();
    return this.#watches.add(nodes, checkSignal(signal));
  }
}

checkCalls(TangoNamespace.prototype, 'namespace', {
  sync: 'get(path) exists(path) children(path) watch(path, options?)',
  async: `create(path, data?, options?) set(path, data, version?) delete(path, version?)
    multi(changes) move(path, other, toPath?) watchOnce(path, kind, options?)`,
});

/**
 * Returns the estimated growth of the encoded state in bytes. The operation is applied to `context.tree`
 * and then undone, so `context` must not deliver events to watches.
 */
function namespaceGrowth(operation: Operation, context: NodeContext): number {
  checkOperation(operation);
  if (operation[0] === END_SESSION) {
    const [firstNode] = context.tree.ownedBy(operation[1]);
    return firstNode === undefined ? ALWAYS_ALLOWED : FREES_UNKNOWN;
  }
  const changes = operation[0] === MULTI ? operation[1] : [operation];
  // Each change of a multi sees the changes before it, as in hasEffect().
  const growth = context.tree.dryRun(() => applyAndMeasure(changes, context));
  if (growth !== undefined) return growth;
  // The operation would be rejected in this view. If it only deletes, the data limit must not block it.
  const kinds = changes.map(([kind]) => kind).filter((kind) => kind !== CHECK);
  return kinds.length > 0 && kinds.every((kind) => kind === DELETE) ? ALWAYS_ALLOWED : 0;
}

/** Applies the changes and returns their total growth, or undefined if one of them is rejected. */
function applyAndMeasure(
  changes: readonly NodeOperation[],
  context: NodeContext,
): number | undefined {
  const { tree } = context;
  let growth = 0;
  for (const change of changes) {
    const before = tree.get(change[1]) as TreeNode;
    const result = changeNode(change, context);
    if (result instanceof NodeRejection) return undefined;
    if (change[0] === CREATE) growth += nodeSize(tree.get(result as string) as TreeNode);
    else if (change[0] === SET) growth += overwriteGrowth(before.data, change[2]);
    else if (change[0] === DELETE) growth -= nodeSize(before);
  }
  return growth;
}

/** Returns the estimated bytes. Uses a fixed log position, so that a delete frees what the create added. */
function nodeSize({ path, data, owner, ctime }: TreeNode): number {
  return elementSize(newNode(path, data, owner, TYPICAL_POSITION, ctime));
}
