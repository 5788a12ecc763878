/** How the operations of a namespace change the size of its state. */
import {
  ALWAYS_ALLOWED,
  elementSize,
  FREES_UNKNOWN,
  overwriteGrowth,
  TYPICAL_POSITION,
} from '../../runtime/objects/base/state-growth.ts';
import {
  CHECK,
  CREATE,
  changeNode,
  checkOperation,
  DELETE,
  END_SESSION,
  MULTI,
  type NodeContext,
  type NodeOperation,
  NodeRejection,
  type Operation,
  SET,
} from './node-operations.ts';
import { newNode, type TreeNode } from './node-tree.ts';

/**
 * Returns the estimated growth of the encoded state in bytes. The operation is applied to `context.tree`
 * and then undone, so `context` must not deliver events to watches.
 */
export function namespaceGrowth(operation: Operation, context: NodeContext): number {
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
