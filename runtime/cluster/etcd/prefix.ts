/** Begins a log under a prefix, or finds out whether the one that is there is one, and the same. */
import { TangoError } from '../../../actors/tango-error.ts';
import type { ClusterShape, GivenSizes } from './cluster-log.ts';
import type { EtcdClient } from './etcd-client.ts';
import { type EtcdFailure, Status } from './etcd-failure.ts';
import { STATUS, Target } from './etcd-messages.ts';
import { upgradeFormat } from './format-upgrade.ts';
import { FIRST_BASE, fromValue, type LogKeys, type Meta, toValue } from './log-keys.ts';

/** Of the keys and what they hold; runtime/cluster/README.md has them. */
export const FORMAT = 2;
/** Of logs whose `meta` does not say it: some were begun like that. Never changes. */
const UNSAID = { entryBytesMax: 2 ** 16, logBytes: 2 ** 28, backpointers: 4, chains: 1 } as const;
const SIZES = ['entryBytesMax', 'logBytes', 'backpointers', 'chains'] as const;
/** The first with watches in fragments. */
const VERSION_MIN = [3, 4] as const;
/** The first patches of 3.4, 3.5 and 3.6 whose reads are never old (etcd-io/etcd#20418). */
const FRESH_PATCHES: Readonly<Record<number, number>> = { 4: 42, 5: 28, 6: 9 };

/** BEFORE the log is read: also tells the client what to expect. */
export async function checkVersion(client: EtcdClient): Promise<void> {
  const status = await client.call(STATUS, {}).catch((failure: EtcdFailure) => {
    // Only newer versions keep it from users who do not run etcd.
    if (failure.status === Status.PERMISSION_DENIED) return undefined;
    throw failure;
  });
  if (status === undefined) return;
  const { version } = status;
  const [major, minor, patch] = version.split('.').map(Number);
  client.mayReadOld = major === VERSION_MIN[0] && patch < (FRESH_PATCHES[minor] ?? 0);
  if (major > VERSION_MIN[0] || (major === VERSION_MIN[0] && minor >= VERSION_MIN[1])) return;
  const text = `etcd must be ${VERSION_MIN.join('.')} or newer: version=${version}`;
  throw new TangoError('ERR_UNSUPPORTED', text);
}

interface StoredMeta {
  readonly format: number;
  readonly shape: ClusterShape;
  readonly modRevision: number;
}

/** Throws to refuse a log of that shape. `willChange`: the log is about to be created or upgraded. */
export type ShapeCheck = (shape: ClusterShape, willChange: boolean) => void;

/**
 * The log's shape. Creates the log if the prefix is empty, and upgrades one of an earlier format. Throws,
 * BEFORE it writes anything, if the prefix has something else, if the sizes are not as `given`, or if `check`
 * throws.
 */
export async function enterPrefix(
  client: EtcdClient,
  first: ClusterShape,
  given: GivenSizes,
  check: ShapeCheck,
): Promise<ClusterShape> {
  const { entryBytesMax, logBytes, backpointers, chains = UNSAID.chains } = first;
  let meta = await readMeta(client, given);
  if (meta === undefined) {
    const shape = { entryBytesMax, logBytes, backpointers, chains };
    check(shape, true);
    if (await createLog(client, shape)) return shape;
    // Another process has begun it meanwhile, or an earlier attempt whose answer was lost.
    meta = await readMeta(client, given);
  }
  // If the upgrade finds that the log has changed meanwhile, the next round sees how.
  for (; meta !== undefined; meta = await readMeta(client, given)) {
    const { format, shape, modRevision } = meta;
    check(shape, format < FORMAT);
    if (format === FORMAT) return shape;
    await upgradeFormat(client, modRevision, { format: FORMAT, ...shape });
  }
  throw foreign(client.keys);
}

/** False: the prefix is not empty. */
async function createLog(client: EtcdClient, shape: ClusterShape): Promise<boolean> {
  const { keys } = client;
  const { succeeded } = await client.transact({
    // Holds for every key under the prefix, and so only if there is none.
    compare: [{ target: Target.CREATE, ...keys.all, createRevision: 0 }],
    success: [
      { put: { key: keys.meta, value: toValue({ format: FORMAT, ...shape }) } },
      { put: { key: keys.base, value: toValue(FIRST_BASE) } },
    ],
  });
  return succeeded;
}

/** undefined: the prefix has no log. */
export async function readMeta(
  client: EtcdClient,
  given: GivenSizes = {},
): Promise<StoredMeta | undefined> {
  const { keys } = client;
  const [found] = (await client.transact({ success: [{ range: { key: keys.meta } }] })).found;
  if (found === undefined) return undefined;
  const { prefix } = keys;
  const { format, ...shape } = metaOf(found.value) ?? {};
  if (format === undefined) throw foreign(keys);
  if (format > FORMAT) {
    const text = `the log in etcd is of a later version: prefix=${prefix} format=${format}`;
    throw new TangoError('ERR_UNSUPPORTED', text);
  }
  const known: ClusterShape = { ...UNSAID, ...shape };
  for (const name of SIZES) {
    if ((given[name] ?? known[name]) === known[name]) continue;
    const what = name === 'chains' ? 'storageUnits / replicas' : name;
    const text = `${what} must be that of the log in etcd, ${known[name]}: ${what}=${given[name]}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text} prefix=${prefix}`);
  }
  return { format, shape: known, modRevision: found.modRevision };
}

function metaOf(value: Uint8Array): Meta | undefined {
  try {
    const meta = fromValue<Meta>(value);
    return Number.isInteger(meta.format) ? meta : undefined;
  } catch {
    return undefined;
  }
}

export function foreign({ prefix }: LogKeys, allowed = 'a log under it, or nothing'): TangoError {
  const text = `etcd.prefix must have ${allowed}: prefix=${prefix}`;
  return new TangoError('ERR_INVALID_ARGUMENT', text);
}
