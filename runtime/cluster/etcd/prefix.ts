/** Creates a log under a key prefix, or verifies that the prefix holds a compatible log. */
import { TangoError } from '../../../common/tango-error.ts';
import type { ClusterShape, GivenSizes } from '../cluster-log.ts';
import type { EtcdClient } from './etcd-client.ts';
import { type EtcdFailure, Status } from './etcd-failure.ts';
import { STATUS, Target } from './etcd-messages.ts';
import { upgradeFormat } from './format-upgrade.ts';
import {
  decodeMeta,
  encodeBase,
  encodeMeta,
  FIRST_BASE,
  FORMAT,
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
  given: GivenSizes,
  check: ShapeCheck,
): Promise<ClusterShape> {
  const { entryBytesMax, logBytes, backpointers, chains = 1 } = initialShape;
  let meta = await readMeta(client, given);
  if (meta === undefined) {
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
    throw new TangoError('ERR_UNSUPPORTED', `${text}: prefix=${prefix} format=${format}`);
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
