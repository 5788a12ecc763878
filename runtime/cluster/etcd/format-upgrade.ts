/**
 * Upgrades a log in etcd from format 1, in one transaction (docs/operations/etcd.md#upgrading).
 *
 * Processes of format 1 read `meta` only when they join, so a new format number does not stop running
 * processes. The upgrade is therefore rejected while any such process is alive. A process that has lost its
 * lease, or is still joining, is stopped by the renaming of the base key: the log appears deleted to
 * that process, which stops before it reads a later batch.
 */
import { TangoError } from '../../../common/tango-error.ts';
import type { KeyValue } from './catch-up.ts';
import type { EtcdClient } from './etcd-client.ts';
import { Target } from './etcd-messages.ts';
import { type Base, encodeMeta, fromValue, type Meta, toValue } from './log-keys.ts';

/**
 * Performs the upgrade. Does nothing if `meta` no longer has `metaRevision`, or if the log was trimmed in
 * the meantime; the caller then reads `meta` again. Throws ERR_UNSUPPORTED while processes of format 1 have
 * the log open.
 */
export async function upgradeFormat(
  client: EtcdClient,
  metaRevision: number,
  meta: Meta,
): Promise<void> {
  const { keys } = client;
  const [base] = (await client.transact({ success: [{ range: { key: keys.baseOfFormat1 } }] }))
    .found;
  const { succeeded, found } = await client.transact({
    compare: [
      { target: Target.MOD, key: keys.meta, modRevision: metaRevision },
      { target: Target.MOD, key: keys.baseOfFormat1, modRevision: base?.modRevision ?? 0 },
      { target: Target.CREATE, ...keys.liveKeys, createRevision: 0 },
    ],
    success: [
      { put: { key: keys.meta, value: encodeMeta(meta) } },
      ...(base === undefined ? [] : baseRenameOperations(client, base)),
    ],
    failure: [{ range: { key: keys.meta } }, { range: { ...keys.liveKeys, keysOnly: true } }],
  });
  const [current, liveKey] = found;
  if (succeeded || current?.modRevision !== metaRevision || liveKey === undefined) return;
  const text =
    `the log in etcd needs an upgrade to format ${meta.format}, but a process of an earlier version of ` +
    'tangolog has it open. Stop all such processes, then start this one again; after killing one, wait ' +
    'for its sessionTimeoutMs to pass';
  throw new TangoError('ERR_UNSUPPORTED', `${text}: prefix=${keys.prefix} format=1`);
}

/**
 * Returns the operations that rename the base key. Because a watch can miss events (see follower.ts), the
 * upgrade also counts as a trimmed batch. A follower that has missed it finds a gap before the next batch,
 * and reads the keys again.
 */
function baseRenameOperations({ keys }: EtcdClient, { value }: KeyValue) {
  const base = fromValue<Base>(value);
  return [
    { delete: { key: keys.baseOfFormat1 } },
    { put: { key: keys.base, value: toValue({ ...base, batches: base.batches + 1 }) } },
    { put: { key: keys.head } },
  ];
}
