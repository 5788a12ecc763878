/** Reads what is in the log now: which processes live, where it begins, and its batches in order. */
import { checkStoredFields } from '../../../common/unknown-format.ts';
import type { Position } from '../../log/log-entry.ts';
import type { EtcdClient, Patience } from './etcd-client.ts';
import { EtcdFailure } from './etcd-failure.ts';
import { type KEY_VALUE, RANGE_KEYS, TXN } from './etcd-messages.ts';
import { BASE_FIELDS, type Base, type BatchName, decodeMeta, fromValue } from './log-keys.ts';
import type { Message } from './protobuf.ts';

/** Keys in an answer: etcd looks up their values too, though it does not send them. */
const PAGE_KEYS = 1000;
/** Operations of a transaction that etcd allows by default. */
export const OPERATIONS_MAX = 128;
/** Values are asked for in groups of this size, */
const ANSWER_BYTES = 4 * 1024 * 1024;
/** and so many groups ahead. */
const AHEAD = 2;

export type Found = Message<typeof KEY_VALUE>;

export interface KnownBase extends Base {
  readonly modRevision: number;
  readonly createRevision: number;
}

export interface KeptBatch extends BatchName {
  readonly revision: number;
}

interface Contents {
  readonly revision: number;
  /** Undefined if the log is gone. */
  readonly base: KnownBase | undefined;
  /** How many there have ever been. */
  readonly batches: number;
  readonly alive: ReadonlyMap<number, string>;
  /** Undefined if the limit was never raised. */
  readonly raisedLimit: number | undefined;
  /** In order, with those that are trimmed but not deleted; undefined if nothing is new. */
  readonly kept: readonly KeptBatch[] | undefined;
}

/** Throws ERR_UNSUPPORTED for a field that is unknown: a later format stops running processes in that way. */
export function baseOf({ value, createRevision, modRevision }: Found): KnownBase {
  const base = fromValue<Base>(value);
  checkStoredFields('value in etcd', 'begin', base, BASE_FIELDS);
  return { ...base, createRevision, modRevision };
}

/** `known`: how many batches, of all that there have ever been, the caller has seen. */
export async function readContents(client: EtcdClient, known?: number): Promise<Contents> {
  const { keys } = client;
  const page = { range: { ...keys.batches, limit: PAGE_KEYS, keysOnly: true } };
  const success = [
    { range: { key: keys.base } },
    // `head`, and `limit` if the limit was ever raised. A transaction may be limited to four operations.
    { range: { key: keys.head, rangeEnd: `${keys.limit}\0` } },
    { range: keys.living },
    page,
  ];
  const { header, responses } = await client.call(TXN, { success }, { isHeld: false });
  const [base, marks, living, first] = responses.map(({ range }) => range!);
  const revision = header!.revision;
  const [head, limit] = [keys.head, keys.limit].map((key) =>
    marks.kvs.find((one) => one.key === key),
  );
  const found = {
    revision,
    base: base.kvs.length === 0 ? undefined : baseOf(base.kvs[0]),
    batches: head?.version ?? 0,
    raisedLimit: limit && decodeMeta(limit.value)?.logBytes,
    alive: new Map(
      living.kvs.map(({ key, value }) => [keys.processOf(key)!, Buffer.from(value).toString()]),
    ),
  };
  if (found.base === undefined || found.batches === known) return { ...found, kept: undefined };
  const all = [...first.kvs];
  for (let { more } = first; more; ) {
    const range = { ...page.range, key: `${all[all.length - 1].key}\0` };
    const answer = await client.call(RANGE_KEYS, range, { isHeld: false });
    all.push(...answer.kvs);
    more = answer.more;
  }
  // Pages are of different moments. What came after the first is followed later; a trim means to begin anew.
  if (first.more) {
    const mark = await readMark(client, { isHeld: false });
    if (mark.base !== found.base.modRevision) return readContents(client, known);
  }
  const kept = all.flatMap(({ key, createRevision }) => {
    const name = keys.batchOf(key);
    const isThere = name !== undefined && createRevision <= revision;
    return isThere ? [{ ...name, revision: createRevision }] : [];
  });
  return { ...found, kept: kept.sort((a, b) => a.revision - b.revision) };
}

export interface Past {
  readonly base: KnownBase;
  /** How many batches, of all that there have ever been, and one past the last entry. */
  readonly batches: number;
  readonly position: Position;
  /** Of the last batch. No key: it was trimmed unseen, or there is none. */
  readonly key: string | undefined;
  readonly revision: number;
}

/** False after a restore: etcd has forgotten what came after its snapshot, and others may be in its place. */
export async function goesOnFrom(client: EtcdClient, past: Past): Promise<boolean> {
  const { keys } = client;
  const last = { key: past.key ?? keys.base, keysOnly: true };
  const success = [{ range: { key: keys.base } }, { range: last }];
  // As in keysNow().
  const failure = [{ delete: { key: keys.copy } }];
  const { found } = await client.transact({ success, failure }, { isHeld: false });
  // The follower has an error of its own for a log that is gone.
  if (found[0] === undefined) return true;
  const base = baseOf(found[0]);
  if (base.modRevision < past.base.modRevision) return false;
  if (base.batches < past.batches) return found[1]?.createRevision === past.revision;
  if (base.batches === past.batches) return base.revision === past.revision;
  return base.revision > past.revision && base.position > past.position;
}

interface KeysRead {
  readonly key: string;
  readonly rangeEnd?: string;
  readonly keysOnly: true;
}

/**
 * Keys as they are after everything that etcd has acknowledged. Some versions answer a plain read from an old
 * state after a member has stood still. A transaction that might change something goes through etcd's log.
 */
export async function keysNow(
  client: EtcdClient,
  range: KeysRead,
  patience: Patience,
): Promise<readonly Found[]> {
  const plain = async () => (await client.call(RANGE_KEYS, range, patience)).kvs;
  if (!client.mayReadOld) return plain();
  // Never done, since nothing is compared.
  const failure = [{ delete: { key: client.keys.copy } }];
  try {
    const { responses } = await client.call(TXN, { success: [{ range }], failure }, patience);
    return responses[0].range!.kvs;
  } catch (error) {
    // Before 3.4.20, etcd refuses every transaction when its quota is reached.
    if (error instanceof EtcdFailure && error.isOutOfSpace) return plain();
    throw error;
  }
}

export interface Mark {
  /** How many there had ever been. */
  readonly batches: number;
  /** The revision of the last trim. */
  readonly base: number;
}

export async function readMark(client: EtcdClient, patience: Patience): Promise<Mark> {
  const { keys } = client;
  const range = { key: keys.base, rangeEnd: `${keys.head}\0`, keysOnly: true } as const;
  const kvs = await keysNow(client, range, patience);
  const head = kvs.find(({ key }) => key === keys.head);
  const base = kvs.find(({ key }) => key === keys.base);
  // If the log is gone, the follower finds that out.
  return { batches: head?.version ?? 0, base: base?.modRevision ?? Number.POSITIVE_INFINITY };
}

type ReadBatch = readonly [KeptBatch, Uint8Array | undefined];

/** In order, and read ahead: what a batch holds never changes. Undefined: it was deleted meanwhile. */
export async function* readBatches(
  client: EtcdClient,
  batches: readonly KeptBatch[],
): AsyncGenerator<ReadBatch> {
  const groups = grouped(batches);
  const asked: Promise<readonly ReadBatch[]>[] = [];
  for (let next = 0, told = 0; told < groups.length; told++) {
    for (; next < groups.length && next <= told + AHEAD; next++) {
      asked[next] = readGroup(client, groups[next]);
      // It may fail before it is awaited.
      asked[next].catch(() => {});
    }
    yield* await asked[told];
    delete asked[told];
  }
}

function readGroup(client: EtcdClient, group: readonly KeptBatch[]): Promise<ReadBatch[]> {
  return inParts(group, async (some) => {
    const success = some.map(({ key }) => ({ range: { key } }));
    const { found } = await client.transact({ success }, { isHeld: false });
    if (found.length !== some.length) throw new EtcdFailure('unknown', 'an incomplete answer');
    return some.map((batch, i) => [batch, found[i]?.value] as const);
  });
}

/** Calls etcd for all items at once or, where it allows less, for one half after the other. */
export async function inParts<Item, Result>(
  items: readonly Item[],
  call: (some: readonly Item[]) => Promise<Result[]>,
): Promise<Result[]> {
  try {
    return await call(items);
  } catch (error) {
    const isTooLarge = error instanceof EtcdFailure && error.isTooLarge;
    if (!isTooLarge || items.length === 1) throw error;
    const half = items.length >> 1;
    const first = await inParts(items.slice(0, half), call);
    return [...first, ...(await inParts(items.slice(half), call))];
  }
}

/** As many as fit an answer: their names say how large they are. */
function grouped(batches: readonly KeptBatch[]): KeptBatch[][] {
  const groups: KeptBatch[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const batch of batches) {
    bytes += batch.bytes;
    if (bytes > ANSWER_BYTES || groups[groups.length - 1].length === OPERATIONS_MAX) {
      groups.push([]);
      bytes = batch.bytes;
    }
    groups[groups.length - 1].push(batch);
  }
  return groups;
}
