/**
 * Decides whether a read has to wait for the pending calls of its thread (protocol.md#one-batch). Normally it
 * completes all of them. But while they wait for space or for the disk, it waits only for the calls that may
 * change its result.
 */
import type { ObjectPlayer } from '../base/object-binding.ts';
import type { ViewsHost } from '../playback/thread-context.ts';
import { ChangedKeys } from '../records/read-set.ts';
import { type ObjectRecord, RecordKind, streamOf, type Update } from '../records/record.ts';
import { encodeKey, type ObjectKey } from '../values/object-key.ts';
import type { CallQueue } from './call-queue.ts';
import type { ChangeBatch } from './change-queue.ts';
import type { Outbox } from './outbox.ts';

/**
 * A loop that reads and changes without awaiting would queue its changes without limit. So reads wait again
 * once this many bytes have been queued since the first read of the event-loop tick.
 */
const TICK_BYTES_MAX = 8 * 1024 * 1024;
/** Each read inspects the whole call queue, so it waits if the queue is longer than this. */
const CALLS_MAX = 4096;

export class ReadDependencies {
  readonly #host: ViewsHost;
  readonly #calls: CallQueue;
  readonly #outbox: Outbox;
  /** The keys of the first `count` records of a batch. A queued batch can still grow. */
  readonly #keys = new WeakMap<ChangeBatch, { readonly changed: ChangedKeys; count: number }>();
  /** The queued bytes at the first read of this tick that has not waited. */
  #firstBytes: number | undefined;

  constructor(host: ViewsHost, calls: CallQueue, outbox: Outbox) {
    this.#host = host;
    this.#calls = calls;
    this.#outbox = outbox;
  }

  /** Whether a read of `key`, or of the whole object, may precede the calls that are pending now. */
  mayOvertake(player: ObjectPlayer, key: unknown): boolean {
    if (!this.#outbox.isStalled || this.#calls.length > CALLS_MAX) return false;
    const entry = key !== undefined && player.hasEntryKeys() ? encodeKey(key) : undefined;
    let bytes = 0;
    for (const batch of this.#outbox.batches()) {
      bytes += batch.bytes;
      const hasStream = batch.streams.includes(streamOf(player.id));
      if (hasStream && this.#keysOf(batch).affects(player.id, entry)) return false;
    }
    const affects = ({ object, keys }: Update): boolean =>
      object === player.id && mayInclude(keys, entry);
    for (const { change, scope } of this.#calls) {
      const updates = change === undefined ? scope?.updates() : updatesOf(change.record);
      if (updates === undefined || updates.some(affects)) return false;
    }
    if (this.#firstBytes === undefined) this.#host.inNextTick(() => (this.#firstBytes = undefined));
    this.#firstBytes ??= bytes;
    return bytes - this.#firstBytes <= TICK_BYTES_MAX;
  }

  #keysOf(batch: ChangeBatch): ChangedKeys {
    const keys = this.#keys.get(batch) ?? { changed: new ChangedKeys(), count: 0 };
    this.#keys.set(batch, keys);
    while (keys.count < batch.records.length)
      keys.changed.addAll(updatesOf(batch.records[keys.count++]));
    return keys.changed;
  }
}

function updatesOf(record: ObjectRecord): readonly Update[] {
  return record.kind === RecordKind.UPDATE ? [record] : record.updates;
}

/** No keys, like an undefined key, stand for the whole object. */
function mayInclude(keys: readonly ObjectKey[], key: ObjectKey | undefined): boolean {
  return key === undefined || keys.length === 0 || keys.includes(key);
}
