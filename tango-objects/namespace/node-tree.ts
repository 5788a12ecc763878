/** The nodes of a namespace by path, with support for undoing speculative changes. */
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import type { SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { mapCursor } from '../collections/versioned-entries.ts';
import { nameOf, parentOf, ROOT } from './node-path.ts';

/** The ephemeralOwner of a node that belongs to no session. */
export const PERSISTENT: SessionId = 0;

/**
 * The metadata of a node: ZooKeeper's `Stat` without the field for ACLs. The `zxid` fields hold log
 * positions, which unlike ZooKeeper's zxids are not unique: changes that are appended together share a
 * position. A running transaction's own changes have the position `Number.MAX_SAFE_INTEGER`.
 */
export interface Stat {
  /** The log position of the change that created the node. */
  readonly czxid: number;
  /** The log position of the change that last set the node's data, or created the node. */
  readonly mzxid: number;
  /** The log position of the change that last created or deleted a child, or created the node. */
  readonly pzxid: number;
  /** The creation time in milliseconds since 1970, by the creating thread's clock. It is 0 for the root. */
  readonly ctime: number;
  /**
   * The time at which the data was last set, or the node was created, in milliseconds since 1970 by the
   * writing thread's clock.
   */
  readonly mtime: number;
  /** How many times the node's data has been set since the node was created. */
  readonly version: number;
  /**
   * How many times a child of the node has been created or deleted. A sequential number that is skipped
   * because of {@link TangoNamespace.move} counts as one creation and one deletion.
   */
  readonly cversion: number;
  /** The session that owns an ephemeral node, or 0 for a persistent node. */
  readonly ephemeralOwner: SessionId;
  /**
   * The size of the data in bytes: the length of a `Uint8Array`, the encoded size of any other value, or 0
   * for undefined.
   */
  readonly dataLength: number;
  /** The number of children. */
  readonly numChildren: number;
}

type StoredStatField = 'czxid' | 'mzxid' | 'pzxid' | 'ctime' | 'mtime' | 'version';

/** A stored node. Nodes are replaced, never mutated. */
export interface TreeNode extends Pick<Stat, StoredStatField> {
  readonly path: string;
  readonly data: unknown;
  readonly owner: SessionId;
  /**
   * The number of the next sequential child. It counts the children that were ever created, and a move may
   * advance it further.
   */
  readonly creates: number;
}

/** The fields of a node in a checkpoint. */
export const NODE_FIELDS = [
  'path',
  'data',
  'owner',
  'czxid',
  'mzxid',
  'pzxid',
  'ctime',
  'mtime',
  'version',
  'creates',
];

/** A set of paths or names. */
type Names = GrowingMap<string, true>;

/**
 * Reading or storing a node is O(1), but the first stat() after each put() of a node encodes its data to
 * measure it. Undoing speculative changes costs as much as making them.
 */
export class NodeTree {
  readonly #nodes = new KeyedMap<string, TreeNode>();
  /** Names of children, by parent. */
  readonly #names = new GrowingMap<string, Names>();
  /** Paths of ephemeral nodes, by owner. */
  readonly #ephemeralPaths = new GrowingMap<SessionId, Names>();
  /**
   * The undo log for `#names` and `#ephemeralPaths`: the nodes that were speculatively created or deleted.
   */
  readonly #undoLog: (readonly [path: string, existed: boolean, owner: SessionId])[] = [];
  #speculationDepth = 0;

  constructor() {
    this.#nodes.set(ROOT, newNode(ROOT, undefined, PERSISTENT, 0, 0));
  }

  get size(): number {
    return this.#nodes.size;
  }

  get(path: string): TreeNode | undefined {
    return this.#nodes.get(path);
  }

  has(path: string): boolean {
    return this.#nodes.has(path);
  }

  childCount(path: string): number {
    return this.#names.get(path)?.size ?? 0;
  }

  /** The names of the children, in no particular order. */
  names(path: string): Iterable<string> {
    return this.#names.get(path)?.keys() ?? [];
  }

  /** The paths of a session's ephemeral nodes, in no particular order. */
  ownedBy(session: SessionId): Iterable<string> {
    return this.#ephemeralPaths.get(session)?.keys() ?? [];
  }

  /** The sessions that have ephemeral nodes. */
  owners(): Iterable<SessionId> {
    return this.#ephemeralPaths.keys();
  }

  hasOwners(): boolean {
    return this.#ephemeralPaths.size > 0;
  }

  /** Stores a node, or deletes it if `node` is undefined. A replacement must have the same owner. */
  put(path: string, node: TreeNode | undefined): void {
    const before = this.#nodes.get(path);
    if (node === undefined) this.#nodes.delete(path);
    else this.#nodes.set(path, node);
    if ((before === undefined) === (node === undefined)) return;
    const owner = (before ?? (node as TreeNode)).owner;
    if (this.#speculationDepth > 0) this.#undoLog.push([path, before !== undefined, owner]);
    this.#updateIndexes(path, owner, node !== undefined);
  }

  /**
   * Makes the following changes speculative, and returns their undo function. Nested calls are undone in
   * reverse order.
   */
  tryOut(): Undo {
    const undoNodes = this.#nodes.tryOut();
    const first = this.#undoLog.length;
    this.#speculationDepth++;
    const undo = (): void => {
      undoNodes();
      this.#speculationDepth--;
      const changed = this.#undoLog.splice(first).reverse();
      for (const [path, existed, owner] of changed) this.#updateIndexes(path, owner, existed);
    };
    return nestable(undo, () => {
      undoNodes.keep?.();
      this.#speculationDepth--;
    });
  }

  /**
   * Returns a snapshot of all nodes in creation order, so parents come first. Every thread gets the same
   * order.
   */
  all(): Iterable<TreeNode> {
    return mapCursor(this.#nodes.cursor(), ({ value }) => value);
  }

  /** Calls `change` and returns its result, then undoes its changes, even if it throws. */
  dryRun<T>(change: () => T): T {
    const undo = this.tryOut();
    try {
      return change();
    } finally {
      undo();
    }
  }

  stat(path: string): Stat | undefined {
    const node = this.#nodes.get(path);
    if (node === undefined) return undefined;
    const { czxid, mzxid, pzxid, ctime, mtime, version } = node;
    const numChildren = this.childCount(path);
    return {
      czxid,
      mzxid,
      pzxid,
      ctime,
      mtime,
      version,
      // Creates plus deletes, where the deletes are `creates - numChildren`.
      cversion: 2 * node.creates - numChildren,
      ephemeralOwner: node.owner,
      dataLength: lengthOf(node),
      numChildren,
    };
  }

  /** Adds the node to #names and #ephemeralPaths, or removes it if `exists` is false. */
  #updateIndexes(path: string, owner: SessionId, exists: boolean): void {
    if (path !== ROOT) setMembership(this.#names, parentOf(path), nameOf(path), exists);
    if (owner !== PERSISTENT) setMembership(this.#ephemeralPaths, owner, path, exists);
  }
}

/** Returns a node that is created at the given log position and time. */
export function newNode(
  path: string,
  data: unknown,
  owner: SessionId,
  position: number,
  time: number,
): TreeNode {
  const [czxid, mzxid, pzxid, ctime, mtime] = [position, position, position, time, time];
  return { path, data, owner, czxid, mzxid, pzxid, ctime, mtime, version: 0, creates: 0 };
}

function lengthOf(node: TreeNode): number {
  const { data } = node;
  if (data === undefined) return 0;
  if (data instanceof Uint8Array) return data.byteLength;
  const known = LENGTHS.get(node) ?? encodeValue(data, 'data').length;
  LENGTHS.set(node, known);
  return known;
}

/** Caches `dataLength` for the nodes whose Stat was read: `tangolog bench structures`, row "get a node". */
const LENGTHS = new WeakMap<TreeNode, number>();

/** Adds the name to the set under `key` if `exists` is true, and removes it otherwise. */
function setMembership<K>(sets: GrowingMap<K, Names>, key: K, name: string, exists: boolean): void {
  const names = sets.get(key) ?? new GrowingMap();
  if (exists) names.set(name, true);
  else names.delete(name);
  if (names.size === 0) sets.delete(key);
  else if (names.size === 1) sets.set(key, names);
}
