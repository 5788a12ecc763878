/** Creates a log under a key prefix, or verifies that the prefix holds a compatible log. */
import { TangoError } from '../../../common/tango-error.ts';
import type { ClusterShape, GivenSizes } from '../cluster-log.ts';
import type { KeyValue } from './catch-up.ts';
import type { EtcdClient } from './etcd-client.ts';
import { type EtcdFailure, Status } from './etcd-failure.ts';
import { STATUS, Target } from './etcd-messages.ts';
import {
  type Base,
  decodeMeta,
  encodeBase,
  encodeMeta,
  FIRST_BASE,
  FORMAT,
  fromValue,
  type LogKeys,
  type Meta,
} from './log-keys.ts';

/** The sizes that can never change once the log exists. */
const FIXED_SIZES = ['entryBytesMax', 'backpointers', 'chains'] as const;
/** The first version of etcd that can split a watch response into fragments. */
const VERSION_MIN = [3, 4] as const;
/** By minor version of etcd 3, the first patch release without stale reads (etcd issue 20418). */
const STALE_READ_FIX_PATCHES: Readonly<Record<number, number>> = { 4: 42, 5: 28, 6: 9 };

/**
 * Throws ERR_UNSUPPORTED if etcd is too old. Call it BEFORE reading the log, because it also sets
 * `client.mayReadStale`. Does nothing if the etcd user may not read the version.
 */
export async function checkVersion(client: EtcdClient): Promise<void> {
  const status = await client.call(STATUS, {}).catch((failure: EtcdFailure) => {
    // Only recent versions restrict the status to administrators.
    if (failure.status === Status.PERMISSION_DENIED) return undefined;
    throw failure;
  });
  if (status === undefined) return;
  const { version } = status;
  const [major, minor, patch] = version.split('.').map(Number);
  client.mayReadStale = major === VERSION_MIN[0] && patch < (STALE_READ_FIX_PATCHES[minor] ?? 0);
  if (major > VERSION_MIN[0] || (major === VERSION_MIN[0] && minor >= VERSION_MIN[1])) return;
  const text = `etcd must be ${VERSION_MIN.join('.')} or newer: version=${version}`;
  throw new TangoError('ERR_UNSUPPORTED', text);
}

/** The options of open() that the prefix must satisfy. */
export type GivenOptions = GivenSizes & { readonly create?: boolean | undefined };

interface StoredMeta {
  readonly format: number;
  readonly shape: ClusterShape;
  readonly modRevision: number;
}

/**
 * A callback that throws to reject a log with the given shape. `willChange` is true if the log is about to
 * be created or modified.
 */
export type ShapeCheck = (shape: ClusterShape, willChange: boolean) => void;

/**
 * Returns the log's shape. Creates the log with `initialShape` if the prefix is empty, upgrades a log of an
 * earlier format, and raises the limit if `given` has a larger one. Throws, BEFORE it writes anything, if
 * the prefix holds other data, if the log's sizes conflict with `given`, or if `check` throws.
 */
export async function openPrefix(
  client: EtcdClient,
  initialShape: ClusterShape,
  given: GivenOptions,
  check: ShapeCheck,
): Promise<ClusterShape> {
  const { entryBytesMax, logBytes, backpointers, chains = 1 } = initialShape;
  let meta = await readMeta(client, given);
  if (meta === undefined) {
    if (given.create === false) {
      const text = `there is no log in etcd under this prefix: prefix=${client.keys.prefix}`;
      throw new TangoError('ERR_NO_STORE', `${text}; check etcd.prefix`);
    }
    const shape = { entryBytesMax, logBytes, backpointers, chains };
    check(shape, true);
    if (await createLog(client, shape)) return shape;
    // The log was created in the meantime, by another process or by an attempt whose response was lost.
    meta = await readMeta(client, given);
  }
  // The upgrade and the new limit take effect only if `meta` is unchanged. The next iteration reads the
  // result.
  for (; meta !== undefined; meta = await readMeta(client, given)) {
    const { format, shape, modRevision } = meta;
    const wanted = { ...shape, logBytes: Math.max(shape.logBytes, given.logBytes ?? 0) };
    const willChange = format < FORMAT || wanted.logBytes > shape.logBytes;
    check(wanted, willChange);
    if (!willChange) return shape;
    const changed = { format: FORMAT, ...wanted };
    if (format < FORMAT) await upgradeFormat(client, meta, changed);
    else await raiseLimit(client, modRevision, changed);
  }
  throw foreignPrefixError(client.keys);
}

/** Stores the new limit. Does nothing if `meta` no longer has `modRevision`. */
async function raiseLimit(client: EtcdClient, modRevision: number, meta: Meta): Promise<void> {
  const { keys } = client;
  const value = encodeMeta(meta);
  await client.transact({
    compare: [{ target: Target.MOD, key: keys.meta, modRevision }],
    success: [{ put: { key: keys.meta, value } }, { put: { key: keys.limit, value } }],
  });
}

/** Creates an empty log. Returns false if the prefix is not empty. */
async function createLog(client: EtcdClient, shape: ClusterShape): Promise<boolean> {
  const { keys } = client;
  const { succeeded } = await client.transact({
    // The comparison applies to every key in the range, so it succeeds only if the range is empty.
    compare: [{ target: Target.CREATE, ...keys.all, createRevision: 0 }],
    success: [
      { put: { key: keys.meta, value: encodeMeta({ format: FORMAT, ...shape }) } },
      { put: { key: keys.base, value: encodeBase(FIRST_BASE) } },
    ],
  });
  return succeeded;
}

/** Reads `meta`, and checks it against `given`. Returns undefined if the prefix has no log. */
export async function readMeta(
  client: EtcdClient,
  given: GivenSizes = {},
): Promise<StoredMeta | undefined> {
  const { keys } = client;
  const [found] = (await client.transact({ success: [{ range: { key: keys.meta } }] })).found;
  if (found === undefined) return undefined;
  const { prefix } = keys;
  const meta = decodeMeta(found.value);
  if (meta === undefined) throw foreignPrefixError(keys);
  const { format, ...known } = meta;
  if (format > FORMAT) {
    const text = 'the log in etcd was written by a later version of tangolog';
    throw new TangoError(
      'ERR_UNSUPPORTED',
      `${text}: prefix=${prefix} format=${format}; upgrade tangolog`,
    );
  }
  for (const name of FIXED_SIZES) {
    if ((given[name] ?? known[name]) === known[name]) continue;
    const what = name === 'chains' ? 'storageUnits / replicas' : name;
    const text = `${what} must match the log in etcd, which has ${known[name]}: ${what}=${given[name]}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text} prefix=${prefix}`);
  }
  if (Number.isFinite(known.logBytes) && (given.logBytes ?? Infinity) < known.logBytes) {
    const text = `logBytes must be at least the limit of the log in etcd, ${known.logBytes}`;
    throw new TangoError(
      'ERR_INVALID_ARGUMENT',
      `${text}: logBytes=${given.logBytes} prefix=${prefix}`,
    );
  }
  return { format, shape: known, modRevision: found.modRevision };
}

export function foreignPrefixError(
  { prefix }: LogKeys,
  allowed = 'hold a log or have no keys under it',
): TangoError {
  const text = `etcd.prefix must ${allowed}: prefix=${prefix}`;
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}

/**
 * Upgrades a log in etcd from an earlier format, in one transaction (docs/operations/etcd.md#upgrading).
 *
 * Processes read `meta` only when they join, so a new format number there does not stop running processes.
 * The upgrade is therefore rejected while any process is alive. A process that has lost its lease, or is
 * still joining, is stopped by the new base before it reads a later batch. In format 1, the base has another
 * key, whose deletion makes the log appear deleted. Later formats reject the `format` field of the base.
 *
 * Performs the upgrade. Does nothing if `meta` no longer has `modRevision`, or if the log was trimmed in
 * the meantime; the caller then reads `meta` again. Throws ERR_UNSUPPORTED while processes of the earlier
 * `format` have the log open.
 */
async function upgradeFormat(
  client: EtcdClient,
  { format, modRevision }: { readonly format: number; readonly modRevision: number },
  meta: Meta,
): Promise<void> {
  const { keys } = client;
  const key = format === 1 ? keys.baseOfFormat1 : keys.base;
  const [base] = (await client.transact({ success: [{ range: { key } }] })).found;
  const { succeeded, found } = await client.transact({
    compare: [
      { target: Target.MOD, key: keys.meta, modRevision },
      { target: Target.MOD, key, modRevision: base?.modRevision ?? 0 },
      { target: Target.CREATE, ...keys.liveKeys, createRevision: 0 },
    ],
    success: [
      { put: { key: keys.meta, value: encodeMeta(meta) } },
      ...(base === undefined ? [] : baseOperations(client, base)),
    ],
    failure: [{ range: { key: keys.meta } }, { range: { ...keys.liveKeys, keysOnly: true } }],
  });
  const [current, liveKey] = found;
  if (succeeded || current?.modRevision !== modRevision || liveKey === undefined) return;
  const text =
    `the log in etcd needs an upgrade to format ${meta.format}, but a process of an earlier version of ` +
    'tangolog has it open. Stop all such processes, then start this one again; after killing one, wait ' +
    'for its sessionTimeoutMs to pass';
  throw new TangoError('ERR_UNSUPPORTED', `${text}: prefix=${keys.prefix} format=${format}`);
}

/**
 * Returns the operations that replace the base. Because a watch can miss events (see etcd-watcher.ts), the
 * upgrade also counts as a trimmed batch. A watcher that has missed it finds a gap before the next batch,
 * and reads the keys again.
 */
function baseOperations({ keys }: EtcdClient, { key, value }: KeyValue) {
  const base = fromValue<Base>(value);
  return [
    ...(key === keys.base ? [] : [{ delete: { key } }]),
    { put: { key: keys.base, value: encodeBase({ ...base, batches: base.batches + 1 }) } },
    { put: { key: keys.head } },
  ];
}
