/**
 * The conflict keys of namespace operations: the keys that an operation writes, and the keys that it reads.
 * For a path p:
 *
 *    node p      written when p is created, deleted or set
 *    exists p    written when p is created or deleted
 *    names p     written when a child of p is created or deleted, or p's next sequence number is advanced
 *    numbers p   written when a sequential child of p is created
 *
 * The path of a sequential node is known only once the operation is in the log, so its creation cannot
 * write `node` or `exists`. A read that finds no node at a path that ends in ten digits therefore also
 * reads the parent's `numbers` key.
 */
import {
  ADVANCE,
  ANY_VERSION,
  CHECK,
  CREATE,
  DELETE,
  END_SESSION,
  MULTI,
  type NodeOperation,
  type Operation,
  SET,
} from './node-operations.ts';
import { isNumbered, parentOf } from './node-path.ts';

/**
 * A key that nothing reads, for operations that write nothing. An empty list would mean the whole
 * namespace.
 */
const UNREAD_KEYS = ['nothing'];

export function nodeKey(path: string): string {
  return `node ${path}`;
}

export function namesKey(path: string): string {
  return `names ${path}`;
}

export function numbersKey(path: string): string {
  return `numbers ${path}`;
}

function existsKey(path: string): string {
  return `exists ${path}`;
}

/**
 * Returns the keys that the operation writes. For END_SESSION it returns an empty list, which means the
 * whole namespace.
 */
export function writtenKeys(operation: Operation): string[] {
  const operations = nodeOperationsOf(operation);
  if (operations === undefined) return [];
  const touched = new Set(operations.flatMap(writtenKeysOfChange));
  return touched.size === 0 ? UNREAD_KEYS : [...touched];
}

function writtenKeysOfChange(operation: NodeOperation): string[] {
  const [kind, path] = operation;
  if (kind === CHECK) return [];
  if (kind === SET) return [nodeKey(path)];
  if (kind === ADVANCE) return [namesKey(path)];
  const parent = parentOf(path);
  if (kind === CREATE && operation[4]) return [namesKey(parent), numbersKey(parent)];
  return [nodeKey(path), existsKey(path), namesKey(parent)];
}

/**
 * Yields the keys that the operation's effect and result depend on. The caller must read each key BEFORE it
 * asks for the next key, because the read updates the state that `nodeExists` inspects.
 */
export function* readKeys(
  operation: Operation,
  nodeExists: (path: string) => boolean,
): Generator<string> {
  for (const change of nodeOperationsOf(operation) ?? []) {
    const [kind, path] = change;
    if (kind === CREATE) {
      yield* existenceKeys(parentOf(path), nodeExists);
      if (change[4]) yield namesKey(parentOf(path));
      else yield* existenceKeys(path, nodeExists);
      continue;
    }
    yield* existenceKeys(path, nodeExists);
    if (kind === ADVANCE) continue;
    // set() returns the new Stat, and a version check reads the version, so both depend on the node.
    if (kind === SET || change[2] !== ANY_VERSION) yield nodeKey(path);
    if (kind === DELETE) yield namesKey(path);
  }
}

/** Returns the keys that determine whether the operation is rejected. It needs no state. */
export function conditionKeys(operation: Operation): string[] {
  const keys: string[] = [];
  for (const change of nodeOperationsOf(operation) ?? []) {
    const [kind, path] = change;
    if (kind === CREATE) keys.push(...existenceKeys(parentOf(path), isUnknown));
    // The name of a sequential node may be taken.
    if (kind === CREATE && change[4]) keys.push(namesKey(parentOf(path)));
    else keys.push(...existenceKeys(path, isUnknown));
    if (kind === CREATE || kind === ADVANCE) continue;
    if (change[kind === SET ? 3 : 2] !== ANY_VERSION) keys.push(nodeKey(path));
    if (kind === DELETE) keys.push(namesKey(path));
  }
  return keys;
}

function isUnknown(): boolean {
  return false;
}

/** Yields the keys that determine whether a node exists. */
export function* existenceKeys(
  path: string,
  nodeExists: (path: string) => boolean,
): Generator<string> {
  yield existsKey(path);
  if (!nodeExists(path) && isNumbered(path)) yield numbersKey(parentOf(path));
}

export function nodeOperationsOf(operation: Operation): readonly NodeOperation[] | undefined {
  if (operation[0] === MULTI) return operation[1];
  return operation[0] === END_SESSION ? undefined : [operation];
}
