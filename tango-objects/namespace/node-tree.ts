/** The nodes of a namespace, by path, with changes that can be taken back. */
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import type { SessionId } from '../../runtime/objects/sessions/own-session.ts';
import { encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { GrowingMap } from '../collections/growing-map.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { allOf } from '../map/versioned-entries.ts';
import { nameOf, parentOf, ROOT } from './node-path.ts';

/** The ephemeralOwner of a node that belongs to no session. */
export const PERSISTENT: SessionId = 0;

/** What ZooKeeper reports about a node, without what concerns ACLs. */
export interface Stat {
  /** Position of the change that created the node. */
  readonly czxid: number;
  /** Position of the change that last set its data. */
  readonly mzxid: number;
  /** Position of the change that last created or deleted a child, or that created the node. */
  readonly pzxid: number;
  /** Milliseconds since the epoch, by the clock of the thread that created the node; 0 for the root. */
  readonly ctime: number;
  /** Like ctime, but for the last change of its data. */
  readonly mtime: number;
  /** How often its data was changed. */
  readonly version: number;
  /** How many children were created and deleted. */
  readonly cversion: number;
  /** The session whose end deletes the node; 0: none. */
  readonly ephemeralOwner: SessionId;
  /** The length of a Uint8Array, or of the encoding of any other value; 0: undefined. */
  readonly dataLength: number;
  readonly numChildren: number;
}

type Stored = 'czxid' | 'mzxid' | 'pzxid' | 'ctime' | 'mtime' | 'version';

/** Nodes are replaced, never changed. */
export interface TreeNode extends Pick<Stat, Stored> {
  readonly path: string;
  readonly data: unknown;
  readonly owner: SessionId;
  /** How many children were ever created: the number of the next sequential one. */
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

/** Paths or names, in no particular order. */
type Names = GrowingMap<string, true>;

/** Every operation except all() is O(1); a trial costs as much as is changed. */
export class NodeTree {
  readonly #nodes = new KeyedMap<string, TreeNode>();
  /** Names of children, by parent. */
  readonly #names = new GrowingMap<string, Names>();
  /** Paths of ephemeral nodes, by owner. */
  readonly #held = new GrowingMap<SessionId, Names>();
  /** Nodes created and deleted in the trials under way: whether each existed before, and who owns it. */
  readonly #changed: (readonly [path: string, wasThere: boolean, owner: SessionId])[] = [];
  #trials = 0;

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
  heldBy(session: SessionId): Iterable<string> {
    return this.#held.get(session)?.keys() ?? [];
  }

  /** The sessions that have ephemeral nodes. */
  owners(): Iterable<SessionId> {
    return this.#held.keys();
  }

  hasOwners(): boolean {
    return this.#held.size > 0;
  }

  /** undefined: deletes the node. A node that is replaced keeps its owner. */
  put(path: string, node: TreeNode | undefined): void {
    const before = this.#nodes.get(path);
    if (node === undefined) this.#nodes.delete(path);
    else this.#nodes.set(path, node);
    if ((before === undefined) === (node === undefined)) return;
    const owner = (before ?? (node as TreeNode)).owner;
    if (this.#trials > 0) this.#changed.push([path, before !== undefined, owner]);
    this.#link(path, owner, node !== undefined);
  }

  /** What follows is on trial; trials end in the opposite order. */
  tryOut(): Undo {
    const nodes = this.#nodes.tryOut();
    const first = this.#changed.length;
    this.#trials++;
    const undo = (): void => {
      nodes();
      this.#trials--;
      const changed = this.#changed.splice(first).reverse();
      for (const [path, wasThere, owner] of changed) this.#link(path, owner, wasThere);
    };
    return nestable(undo, () => {
      nodes.keep?.();
      this.#trials--;
    });
  }

  /** Every node as it is now, in the order of creation and so parents first: the same in every thread. */
  all(): Iterable<TreeNode> {
    return allOf(this.#nodes.cursor(), ({ value }) => value);
  }

  /** Returns what `change` returns, and takes back what it has changed, even if it throws. */
  tried<T>(change: () => T): T {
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
      // The children that are missing were deleted.
      cversion: 2 * node.creates - numChildren,
      ephemeralOwner: node.owner,
      dataLength: lengthOf(node),
      numChildren,
    };
  }

  #link(path: string, owner: SessionId, isThere: boolean): void {
    if (path !== ROOT) put(this.#names, parentOf(path), nameOf(path), isThere);
    if (owner !== PERSISTENT) put(this.#held, owner, path, isThere);
  }
}

/** A node created at `position` of the log, and at `time`. */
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

/** The data lengths of nodes whose Stat was read. */
const LENGTHS = new WeakMap<TreeNode, number>();

/** Adds the name to the names under the key, or removes it. */
function put<K>(all: GrowingMap<K, Names>, key: K, name: string, isThere: boolean): void {
  const names = all.get(key) ?? new GrowingMap();
  if (isThere) names.set(name, true);
  else names.delete(name);
  if (names.size === 0) all.delete(key);
  else if (names.size === 1) all.set(key, names);
}
