/**
 * The export format of namespaces: one line per node, parents first. Ephemeral nodes are not exported. The
 * field `created` counts the children ever created under the node. It is the number that the next sequential
 * child gets.
 */
import { encodeValue } from '../../runtime/objects/values/value-codec.ts';
import { Role } from '../../runtime/objects/values/value-encoder.ts';
import {
  checkFields,
  countOf,
  type Fields,
  LineError,
  type ObjectImporter,
  timeOf,
  type ViewLines,
} from '../export/class-lines.ts';
import { checkPath, childOf, numberAfter, parentOf, ROOT } from './node-path.ts';
import { newNode, PERSISTENT, type TreeNode } from './node-tree.ts';
import { TangoNamespace } from './tango-namespace.ts';

class ImportedNamespace extends TangoNamespace {
  /**
   * Replaces the view's nodes without a log entry, so only the next checkpoint stores them. An import
   * cannot use operations, because they cannot set a version or the `creates` counter.
   */
  replaceNodes(nodes: Iterable<TreeNode>): void {
    this.restore([[], [...nodes]]);
  }
}

export const namespaceLines: ViewLines<TangoNamespace> = {
  timeFields: ['ctime', 'mtime'],
  importType: ImportedNamespace,
  count: (namespace) => {
    let count = 0;
    for (const _line of lines(namespace)) count++;
    return count;
  },
  lines,
  createImporter: (namespace, tango) =>
    namespaceImporter(namespace as ImportedNamespace, () => Math.max(0, tango.log.tailSync() - 1)),
};

function* lines(namespace: TangoNamespace): Iterable<Fields> {
  const stack = [ROOT];
  for (let path = stack.pop(); path !== undefined; path = stack.pop()) {
    const { data, stat } = namespace.get(path);
    if (stat.ephemeralOwner !== PERSISTENT) continue;
    const { version, ctime, mtime, cversion, numChildren } = stat;
    yield {
      path,
      ...(data !== undefined && { data }),
      version,
      // `cversion` counts creates plus deletes, and `numChildren` is creates minus deletes.
      created: (cversion + numChildren) / 2,
      ctime,
      mtime,
    };
    for (const name of namespace.children(path).reverse()) stack.push(childOf(path, name));
  }
}

function namespaceImporter(namespace: ImportedNamespace, position: () => number): ObjectImporter {
  const nodes = new Map<string, TreeNode>();
  const children = new Map<string, number>();
  /** The value of `created`, for the nodes whose lines have one. */
  const created = new Map<string, number>();
  /** The number that follows the highest sequential number among each node's children. */
  const nextNumbers = new Map<string, number>();
  return {
    importLine(fields) {
      checkFields(fields, ['path'], ['data', 'version', 'created', 'ctime', 'mtime']);
      const path = checkPath(fields.path);
      if (nodes.has(path)) throw new LineError('a node with this path already exists');
      if (path !== ROOT) {
        const parent = parentOf(path);
        if (parent !== ROOT && !nodes.has(parent))
          throw new LineError('the parent of this node must come first');
        const count = (children.get(parent) ?? 0) + 1;
        if (count > (created.get(parent) ?? count)) {
          throw new LineError('the parent has more children than its "created" count');
        }
        children.set(parent, count);
        nextNumbers.set(parent, Math.max(nextNumbers.get(parent) ?? 0, numberAfter(path)));
      }
      if ('created' in fields) created.set(path, countOf(fields, 'created'));
      // Fail now if the data cannot be encoded. The checkpoint would not report the error.
      encodeValue(fields.data, 'the data', Role.OPERATION);
      const ctime = timeOf(fields, 'ctime', 0);
      nodes.set(path, {
        ...newNode(path, fields.data, PERSISTENT, position(), ctime),
        mtime: timeOf(fields, 'mtime', ctime),
        version: countOf(fields, 'version', 0),
      });
    },
    end() {
      const root = nodes.get(ROOT) ?? newNode(ROOT, undefined, PERSISTENT, 0, 0);
      nodes.delete(ROOT);
      const all = [root, ...nodes.values()].map((node) => {
        // Without `created`, continue above the children's numbers, so that no sequential name repeats.
        const next = created.get(node.path) ?? nextNumbers.get(node.path) ?? 0;
        const creates = Math.max(next, children.get(node.path) ?? 0);
        return { ...node, creates };
      });
      namespace.replaceNodes(all);
    },
  };
}
