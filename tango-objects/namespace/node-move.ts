/** Builds the operations that move a subtree, which are appended in one transaction. */
import { TangoError } from '../../common/tango-error.ts';
import { createOperation, deleteOperation } from './node-changes.ts';
import { ADVANCE, ANY_VERSION, type NodeOperation } from './node-operations.ts';
import { childOf, numberAfter, parentOf } from './node-path.ts';
import { type NodeTree, PERSISTENT, type Stat, type TreeNode } from './node-tree.ts';

/** The namespace that contains the subtree. Its methods record their reads in the transaction. */
export interface MoveSource {
  readonly name: string;
  get(path: string): { readonly data: unknown; readonly stat: Stat };
  children(path: string): string[];
}

export interface MoveOperations {
  /** The operations for the source namespace. */
  readonly atSource: NodeOperation[];
  /** The operations for the target namespace. */
  readonly atTarget: NodeOperation[];
}

/**
 * Reads the subtree at `path`, and returns the operations that delete it and create it at `toPath`. `tree`
 * holds the nodes of `source`.
 */
export function moveOperations(
  source: MoveSource,
  tree: NodeTree,
  path: string,
  toPath: string,
): MoveOperations {
  const atSource: NodeOperation[] = [];
  const atTarget: NodeOperation[] = [];
  const createsOf = (node: string): number => (tree.get(node) as TreeNode).creates;
  const walk = (from: string, to: string): void => {
    const { data, stat } = source.get(from);
    if (stat.ephemeralOwner !== PERSISTENT) {
      const text = `an ephemeral node cannot be moved: path=${from}`;
      throw new TangoError('ERR_UNSUPPORTED', text, { object: source.name, key: from });
    }
    atTarget.push(createOperation(to, data, {}, () => undefined));
    // Reading the children also makes the transaction depend on the node's `creates` counter.
    const names = source.children(from);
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
  return { atSource, atTarget };
}
