/**
 * Reads the current state of the log from etcd: the live processes, the base (where the log begins, after
 * the last trim), and the batches of entries in order. runtime/cluster/README.md describes the keys.
 */
import { checkStoredFields, unknownFormat } from '../../../common/unknown-format.ts';
import type { Position } from '../../log/log-entry.ts';
import type { EtcdClient, RequestOptions } from './etcd-client.ts';
import { EtcdFailure } from './etcd-failure.ts';
import { type KEY_VALUE, RANGE_KEYS, TXN } from './etcd-messages.ts';
import {
  BASE_FIELDS,
  type Base,
  type BaseJson,
  type BatchKey,
  decodeMeta,
  FORMAT,
  fromValue,
} from './log-keys.ts';
import type { Message } from './protobuf.ts';

/** The number of keys per page. etcd loads the values even for a keys-only read, so pages are kept small. */
const PAGE_KEYS = 1000;
/** etcd's default limit on the number of operations in a transaction. */
export const OPERATIONS_MAX = 128;
/** The maximum total size of the batches that one request reads. */
const RESPONSE_BYTES_MAX = 4 * 1024 * 1024;
/** The number of requests that are sent ahead of the one being consumed. */
const READ_AHEAD = 2;

export type KeyValue = Message<typeof KEY_VALUE>;

/** The base, with the revisions at which its key was last modified and created. */
export interface KnownBase extends Base {
  readonly modRevision: number;
  readonly createRevision: number;
}

export interface StoredBatch extends BatchKey {
  readonly revision: number;
}

interface Contents {
  /** The etcd revision at which the keys were read. */
  readonly revision: number;
  /** Undefined if the log has been deleted. */
  readonly base: KnownBase | undefined;
  /** The number of batches ever appended, including trimmed ones. */
  readonly batches: number;
  /** The value of each live process's key, by process number. */
  readonly alive: ReadonlyMap<number, string>;
  /** The log's size limit in bytes, or undefined if the limit was never raised. */
  readonly raisedLimit: number | undefined;
  /**
   * The batches in etcd, in order, including any that are trimmed but not yet deleted. Undefined if the
   * caller has seen all batches, or if the log has been deleted.
   */
  readonly stored: readonly StoredBatch[] | undefined;
}

/**
 * Decodes the base. Throws ERR_UNSUPPORTED if it has an unknown field or a later format. An upgrade to a
 * later format therefore stops the processes that run this version.
 */
export function baseOf({ value, createRevision, modRevision }: KeyValue): KnownBase {
  const stored = fromValue<BaseJson>(value);
  checkStoredFields('value in etcd', 'begin', stored, BASE_FIELDS);
  const { format = FORMAT, ...base } = stored;
  if (format > FORMAT) throw unknownFormat('value in etcd', `type=begin, format=${format}`);
  return { ...base, createRevision, modRevision };
}

/**
 * Reads the base, the live processes, the limit and the keys of the batches, but not their contents.
 *
 * @param seenBatches The number of batches that the caller has seen since the log was created.
 */
export async function readContents(client: EtcdClient, seenBatches?: number): Promise<Contents> {
  const { keys } = client;
  const page = { range: { ...keys.batches, limit: PAGE_KEYS, keysOnly: true } };
  const success = [
    { range: { key: keys.base } },
    // One range covers both `head` and `limit`, so that the transaction works even if etcd's
    // `--max-txn-ops` is as low as 4.
    { range: { key: keys.head, rangeEnd: `${keys.limit}\0` } },
    { range: keys.liveKeys },
    page,
  ];
  const { header, responses } = await client.call(TXN, { success }, { keepsAlive: false });
  const [base, headAndLimit, liveKeys, first] = responses.map(({ range }) => range!);
  const revision = header!.revision;
  const [head, limit] = [keys.head, keys.limit].map((key) =>
    headAndLimit.kvs.find((stored) => stored.key === key),
  );
  const found = {
    revision,
    base: base.kvs.length === 0 ? undefined : baseOf(base.kvs[0]),
    batches: head?.version ?? 0,
    raisedLimit: limit && decodeMeta(limit.value)?.logBytes,
    alive: new Map(
      liveKeys.kvs.map(({ key, value }) => [keys.processOf(key)!, Buffer.from(value).toString()]),
    ),
  };
  if (found.base === undefined || found.batches === seenBatches)
    return { ...found, stored: undefined };
  const listed = [...first.kvs];
  for (let { more } = first; more;) {
    const range = { ...page.range, key: `${listed[listed.length - 1].key}\0` };
    const response = await client.call(RANGE_KEYS, range, { keepsAlive: false });
    listed.push(...response.kvs);
    more = response.more;
  }
  // Later pages are read at later revisions. Batches added after the first page are left to the watch,
  // but if the log was trimmed in between, everything is read again.
  if (first.more) {
    const mark = await readMark(client, { keepsAlive: false });
    if (mark.baseRevision !== found.base.modRevision) return readContents(client, seenBatches);
  }
  const storedBatches = listed.flatMap(({ key, createRevision }) => {
    const name = keys.batchOf(key);
    const existed = name !== undefined && createRevision <= revision;
    return existed ? [{ ...name, revision: createRevision }] : [];
  });
  return { ...found, stored: storedBatches.sort((a, b) => a.revision - b.revision) };
}

/** The part of the log that this process has seen so far. */
export interface SeenLog {
  readonly base: KnownBase;
  /** The number of batches seen since the log was created. `position` is one past their last entry. */
  readonly batches: number;
  readonly position: Position;
  /**
   * The key and revision of the last batch. The key is undefined if there is no batch, or if the batch was
   * trimmed before this process saw it.
   */
  readonly key: string | undefined;
  readonly revision: number;
}

/**
 * Returns whether the log in etcd is a continuation of `seen`. It is not if etcd was restored from a
 * snapshot: later batches are then missing, and other batches may have taken their place.
 */
export async function continuesFrom(client: EtcdClient, seen: SeenLog): Promise<boolean> {
  const { keys } = client;
  const last = { key: seen.key ?? keys.base, keysOnly: true };
  const success = [{ range: { key: keys.base } }, { range: last }];
  // This branch never runs, but a transaction that could write is never served from stale state. See
  // readLinearizable().
  const failure = [{ delete: { key: keys.copy } }];
  const { found } = await client.transact({ success, failure }, { keepsAlive: false });
  // Return true for a deleted log, because the watcher reports that case with a more specific error.
  if (found[0] === undefined) return true;
  const base = baseOf(found[0]);
  if (base.modRevision < seen.base.modRevision) return false;
  if (base.batches < seen.batches) return found[1]?.createRevision === seen.revision;
  if (base.batches === seen.batches) return base.revision === seen.revision;
  return base.revision > seen.revision && base.position > seen.position;
}

interface KeysRead {
  readonly key: string;
  readonly rangeEnd?: string;
  readonly keysOnly: true;
}

/**
 * Reads keys linearizably, so that the result reflects every write that etcd has acknowledged. Some
 * versions of etcd serve a plain read from stale state after a member has stalled. For those versions the
 * read is wrapped in a transaction that could write, which has to go through etcd's Raft log. If etcd is
 * out of space and rejects that transaction, the function falls back to a plain read.
 */
export async function readLinearizable(
  client: EtcdClient,
  range: KeysRead,
  options: RequestOptions,
): Promise<readonly KeyValue[]> {
  const plain = async () => (await client.call(RANGE_KEYS, range, options)).kvs;
  if (!client.mayReadStale) return plain();
  // This branch never runs, because the transaction has no comparison.
  const failure = [{ delete: { key: client.keys.copy } }];
  try {
    const { responses } = await client.call(TXN, { success: [{ range }], failure }, options);
    return responses[0].range!.kvs;
  } catch (error) {
    // Before 3.4.20, etcd rejects every transaction once its quota is reached.
    if (error instanceof EtcdFailure && error.isOutOfSpace) return plain();
    throw error;
  }
}

/**
 * A mark: the end of the log in etcd at one moment. A watcher that has reached it has seen all earlier
 * batches and trims.
 */
export interface LogEnd {
  /** The number of batches ever appended, including trimmed ones. */
  readonly batches: number;
  /** The revision at which the base key was last modified. Every trim increases it. */
  readonly baseRevision: number;
}

export async function readMark(client: EtcdClient, options: RequestOptions): Promise<LogEnd> {
  const { keys } = client;
  const range = { key: keys.base, rangeEnd: `${keys.head}\0`, keysOnly: true } as const;
  const kvs = await readLinearizable(client, range, options);
  const head = kvs.find(({ key }) => key === keys.head);
  const base = kvs.find(({ key }) => key === keys.base);
  // If the log has been deleted, `baseRevision` is Infinity, so the watcher never reaches the mark. It
  // reports the deletion instead.
  return {
    batches: head?.version ?? 0,
    baseRevision: base?.modRevision ?? Number.POSITIVE_INFINITY,
  };
}

type ReadBatch = readonly [StoredBatch, Uint8Array | undefined];

/**
 * Yields the batches in order with their contents, or with undefined for a batch that has been deleted
 * since it was listed. Reading ahead is safe because the contents of a batch never change.
 */
export async function* readBatches(
  client: EtcdClient,
  batches: readonly StoredBatch[],
): AsyncGenerator<ReadBatch> {
  const groups = groupByResponseSize(batches);
  const reads: Promise<readonly ReadBatch[]>[] = [];
  for (let next = 0, consumed = 0; consumed < groups.length; consumed++) {
    for (; next < groups.length && next <= consumed + READ_AHEAD; next++) {
      reads[next] = readGroup(client, groups[next]);
      // Avoids an unhandled rejection if the read fails before it is awaited.
      reads[next].catch(() => {});
    }
    yield* await reads[consumed];
    delete reads[consumed];
  }
}

function readGroup(client: EtcdClient, group: readonly StoredBatch[]): Promise<ReadBatch[]> {
  return splitIfTooLarge(group, async (part) => {
    const success = part.map(({ key }) => ({ range: { key } }));
    const { found } = await client.transact({ success }, { keepsAlive: false });
    if (found.length !== part.length) throw new EtcdFailure('unknown', 'incomplete response');
    return part.map((batch, i) => [batch, found[i]?.value] as const);
  });
}

/**
 * Passes all items to `call` at once. If etcd rejects the request as too large, retries each half in turn.
 */
export async function splitIfTooLarge<Item, Result>(
  items: readonly Item[],
  call: (part: readonly Item[]) => Promise<Result[]>,
): Promise<Result[]> {
  try {
    return await call(items);
  } catch (error) {
    const isTooLarge = error instanceof EtcdFailure && error.isTooLarge;
    if (!isTooLarge || items.length === 1) throw error;
    const half = items.length >> 1;
    const first = await splitIfTooLarge(items.slice(0, half), call);
    return [...first, ...(await splitIfTooLarge(items.slice(half), call))];
  }
}

/** Splits the batches into groups that fit into one response. Each key contains the size of its batch. */
function groupByResponseSize(batches: readonly StoredBatch[]): StoredBatch[][] {
  const groups: StoredBatch[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const batch of batches) {
    bytes += batch.bytes;
    if (bytes > RESPONSE_BYTES_MAX || groups[groups.length - 1].length === OPERATIONS_MAX) {
      groups.push([]);
      bytes = batch.bytes;
    }
    groups[groups.length - 1].push(batch);
  }
  return groups;
}
