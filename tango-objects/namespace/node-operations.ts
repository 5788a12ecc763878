/**
 * The operations of a namespace as the log stores them, and their effects, which follow ZooKeeper's rules.
 */

import { TangoError, type TangoErrorCode } from '../../common/tango-error.ts';
import { OperationTable } from '../../runtime/objects/base/operation-table.ts';
import type { SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { numbered, parentOf } from './node-path.ts';
import { type NodeTree, newNode, PERSISTENT, type Stat, type TreeNode } from './node-tree.ts';

/** Operation codes, as stored in the log. */
export const CREATE = 0;
export const SET = 1;
export const DELETE = 2;
export const CHECK = 3;
export const MULTI = 4;
export const END_SESSION = 5;
/** Increases a node's `creates` to the given number, unless it is already at least that number. */
export const ADVANCE = 6;

/** The array length of each operation on a single node. */
const NODE_OPERATION_LENGTHS = { [CREATE]: 6, [SET]: 5, [DELETE]: 3, [CHECK]: 3, [ADVANCE]: 3 };
const OPERATIONS_IN_MULTI = new OperationTable('namespace', NODE_OPERATION_LENGTHS);
const OPERATIONS = new OperationTable('namespace', {
  ...NODE_OPERATION_LENGTHS,
  [MULTI]: 2,
  [END_SESSION]: 3,
});

/** Matches every version. */
export const ANY_VERSION = -1;

export type CreateOperation = readonly [
  kind: typeof CREATE,
  path: string,
  data: unknown,
  owner: SessionId,
  isSequential: boolean,
  time: number,
];

/** A change to one node. `time` is in milliseconds since 1970, by the clock of the writing thread. */
export type NodeOperation =
  | CreateOperation
  | readonly [kind: typeof SET, path: string, data: unknown, version: number, time: number]
  | readonly [kind: typeof DELETE | typeof CHECK, path: string, version: number]
  | readonly [kind: typeof ADVANCE, path: string, creates: number];

export type Operation =
  | NodeOperation
  | readonly [kind: typeof MULTI, operations: readonly NodeOperation[]]
  | readonly [kind: typeof END_SESSION, session: SessionId, isDead: boolean];

/**
 * What happened to a node: it was `created` or `deleted`, its data was set (`changed`), or one of its
 * children was created or deleted (`children`).
 */
export type NodeEventType = 'created' | 'deleted' | 'changed' | 'children';

/** An event that a watch reports. */
export interface NodeEvent {
  /** What happened to the node. */
  readonly type: NodeEventType;
  /** The path of the node. */
  readonly path: string;
  /** The position of the change in the log. */
  readonly position: number;
}

/**
 * The result of one change of `multi`: the path for `create`, the new `Stat` for `set`, otherwise
 * undefined.
 */
export type NodeResult = string | Stat | undefined;

/** The result of a change whose precondition failed. Nothing was changed. */
export class NodeRejection {
  readonly code: TangoErrorCode;
  readonly path: string;
  /** The index of the change within a multi. */
  readonly index: number | undefined;

  constructor(code: TangoErrorCode, path: string, index?: number) {
    this.code = code;
    this.path = path;
    this.index = index;
  }

  /** Returns the error to throw to the caller that requested the change. */
  error(object: string): TangoError {
    const place = this.index === undefined ? '' : `, index=${this.index}`;
    const text = `${MESSAGES[this.code]}: path=${this.path}${place}`;
    const index = this.index === undefined ? {} : { index: this.index };
    return new TangoError(this.code, text, { object, key: this.path, ...index });
  }
}

const MESSAGES: Partial<Record<TangoErrorCode, string>> = {
  ERR_NO_NODE: 'the node or its parent does not exist',
  ERR_NODE_EXISTS: 'the node already exists',
  ERR_NOT_EMPTY: 'the node has children',
  ERR_BAD_VERSION: 'the node has a different version',
  ERR_NO_CHILDREN_FOR_EPHEMERALS: 'an ephemeral node cannot have children',
  ERR_SESSION_EXPIRED: 'the session that would own the node has ended',
};

/** The state that operations are applied to, and the receiver of their events. */
export interface NodeContext {
  readonly tree: NodeTree;
  readonly position: number;
  stat(path: string): Stat | undefined;
  isEnded(session: SessionId): boolean;
  /** Reports an event. Watches receive events in the order of these calls. */
  emit(type: NodeEventType, path: string): void;
}

/**
 * Converts a stored operation into the form that change feeds report. It describes the change as it was
 * requested.
 *
 *   { create, data, ephemeralOwner?, sequential? }
 *   { set, data, version? }
 *   { delete, version? }
 *   { multi }        a list of the forms above, of { check, version? } and of { advance, created }
 *   { endSession }
 */
export function describeOperation(operation: unknown): unknown {
  const stored = operation as Operation;
  checkOperation(stored);
  const versionOf = (version: number) => (version === ANY_VERSION ? {} : { version });
  switch (stored[0]) {
    case MULTI:
      return { multi: stored[1].map(describeOperation) };
    case END_SESSION:
      return { endSession: stored[1] };
    case CREATE: {
      const [, create, data, owner, sequential] = stored;
      const ephemeral = owner === PERSISTENT ? {} : { ephemeralOwner: owner };
      return { create, data, ...ephemeral, ...(sequential && { sequential }) };
    }
    case SET:
      return { set: stored[1], data: stored[2], ...versionOf(stored[3]) };
    case ADVANCE:
      return { advance: stored[1], created: stored[2] };
    default:
      return { [stored[0] === DELETE ? 'delete' : 'check']: stored[1], ...versionOf(stored[2]) };
  }
}

/** Throws ERR_UNSUPPORTED for an operation that this version does not know, also within a multi. */
export function checkOperation(operation: Operation): void {
  OPERATIONS.check(operation);
  if (operation[0] === MULTI) for (const change of operation[1]) OPERATIONS_IN_MULTI.check(change);
}

/** Returns the operation's first create of an ephemeral node, if there is one. */
export function ephemeralOf(operation: Operation): CreateOperation | undefined {
  const changes = operation[0] === MULTI ? operation[1] : [operation as NodeOperation];
  return changes.find(
    (change): change is CreateOperation => change[0] === CREATE && change[3] !== PERSISTENT,
  );
}

/**
 * Returns false if the operation would be rejected or only checks versions, so that it need not be
 * appended. An operation that would fail with ERR_SESSION_EXPIRED is appended anyway, because that is how
 * its thread learns of the expiry.
 */
export function hasEffect(operation: Operation, context: NodeContext): boolean {
  if (operation[0] === END_SESSION) return true;
  if (operation[0] !== MULTI) return mustAppend(operation, rejectionOf(operation, context));
  const rejection = firstRejection(operation[1], context);
  return operation[1].some((change) => mustAppend(change, rejection));
}

function mustAppend([kind]: NodeOperation, result: unknown): boolean {
  return result instanceof NodeRejection ? result.code === 'ERR_SESSION_EXPIRED' : kind !== CHECK;
}

/** Applies all changes or none. Returns one result per change, or the first rejection. */
export function changeNodes(
  operations: readonly NodeOperation[],
  context: NodeContext,
): NodeResult[] | NodeRejection {
  const rejection = firstRejection(operations, context);
  return rejection ?? operations.map((change) => changeNode(change, context) as NodeResult);
}

/**
 * Returns the rejection of the first change that would fail. Applies the changes speculatively, because
 * each change sees the changes before it. Throws for data that cannot be encoded.
 */
function firstRejection(
  operations: readonly NodeOperation[],
  context: NodeContext,
): NodeRejection | undefined {
  const silent = { ...context, emit: () => {} };
  return context.tree.dryRun(() => {
    for (const [index, operation] of operations.entries()) {
      const result = changeNode(operation, silent);
      if (result instanceof NodeRejection)
        return new NodeRejection(result.code, result.path, index);
    }
    return undefined;
  });
}

/** Applies one change and returns its result. If a precondition fails, returns the rejection instead. */
export function changeNode(
  operation: NodeOperation,
  context: NodeContext,
): NodeResult | NodeRejection {
  const rejection = rejectionOf(operation, context);
  if (rejection !== undefined) return rejection;
  const [kind, path] = operation;
  if (kind === CREATE) return create(operation, context);
  if (kind === DELETE) remove(path, context);
  if (kind === ADVANCE) advance(path, operation[2], context);
  if (kind !== SET) return undefined;
  const { tree, position, emit, stat } = context;
  const [, , data, , mtime] = operation;
  const node = tree.get(path) as TreeNode;
  tree.put(path, { ...node, data, version: node.version + 1, mzxid: position, mtime });
  emit('changed', path);
  return stat(path);
}

/** Checks the preconditions of a change. Returns undefined if the change can be applied. */
export function rejectionOf(
  operation: NodeOperation,
  { tree, isEnded }: Pick<NodeContext, 'tree' | 'isEnded'>,
): NodeRejection | undefined {
  const [kind, path] = operation;
  if (kind === CREATE) {
    if (isEnded(operation[3])) return new NodeRejection('ERR_SESSION_EXPIRED', path);
    const parent = tree.get(parentOf(path));
    if (parent === undefined) return new NodeRejection('ERR_NO_NODE', path);
    const created = createdPath(operation, parent);
    if (tree.has(created)) return new NodeRejection('ERR_NODE_EXISTS', created);
    if (parent.owner === PERSISTENT) return undefined;
    return new NodeRejection('ERR_NO_CHILDREN_FOR_EPHEMERALS', path);
  }
  const node = tree.get(path);
  if (node === undefined) return new NodeRejection('ERR_NO_NODE', path);
  if (kind === ADVANCE) return undefined;
  const version = kind === SET ? operation[3] : operation[2];
  if (version !== ANY_VERSION && version !== node.version) {
    return new NodeRejection('ERR_BAD_VERSION', path);
  }
  const hasChildren = kind === DELETE && tree.childCount(path) > 0;
  return hasChildren ? new NodeRejection('ERR_NOT_EMPTY', path) : undefined;
}

/** Deletes the session's ephemeral nodes, which never have children. */
export function deleteEphemeralNodes(session: SessionId, context: NodeContext): void {
  for (const path of [...context.tree.ownedBy(session)].sort()) remove(path, context);
}

function createdPath([, path, , , isSequential]: CreateOperation, parent: TreeNode): string {
  return isSequential ? numbered(path, parent.creates) : path;
}

function create(operation: CreateOperation, { tree, position, emit }: NodeContext): string {
  const [, path, data, owner, , time] = operation;
  const parentPath = parentOf(path);
  const parent = tree.get(parentPath) as TreeNode;
  const created = createdPath(operation, parent);
  tree.put(created, newNode(created, data, owner, position, time));
  tree.put(parentPath, { ...parent, creates: parent.creates + 1, pzxid: position });
  emit('created', created);
  emit('children', parentPath);
  return created;
}

function advance(path: string, creates: number, { tree }: NodeContext): void {
  const node = tree.get(path) as TreeNode;
  if (creates > node.creates) tree.put(path, { ...node, creates });
}

function remove(path: string, { tree, position, emit }: NodeContext): void {
  const parentPath = parentOf(path);
  tree.put(path, undefined);
  const parent = tree.get(parentPath);
  if (parent !== undefined) tree.put(parentPath, { ...parent, pzxid: position });
  emit('deleted', path);
  emit('children', parentPath);
}
