/**
 * Upgrades a log in etcd from an earlier format, in one transaction (docs/operations/etcd.md#upgrading).
 *
 * Processes read `meta` only when they join, so a new format number there does not stop running processes.
 * The upgrade is therefore rejected while any process is alive. A process that has lost its lease, or is
 * still joining, is stopped by the new base before it reads a later batch. In format 1, the base has another
 * key, whose deletion makes the log appear deleted. Later formats reject the `format` field of the base.
 */
import { TangoError } from '../../../common/tango-error.ts';
import type { KeyValue } from './catch-up.ts';
import type { EtcdClient } from './etcd-client.ts';
import { Target } from './etcd-messages.ts';
import { type Base, encodeBase, encodeMeta, fromValue, type Meta } from './log-keys.ts';

/**
 * Performs the upgrade. Does nothing if `meta` no longer has `modRevision`, or if the log was trimmed in
 * the meantime; the caller then reads `meta` again. Throws ERR_UNSUPPORTED while processes of the earlier
 * `format` have the log open.
 */
export async function upgradeFormat(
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
