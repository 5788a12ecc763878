/**
 * Decides whether a read has to wait for the pending calls of its thread (protocol.md#one-batch). Normally it
 * completes all of them. But while they wait for space or for the disk, it waits only for the calls that may
 * change its result.
 */
import type { ObjectPlayer } from '../base/object-binding.ts';
import type { ViewsHost } from '../playback/thread-context.ts';
import { ChangedKeys } from '../records/read-set.ts';
import { type ObjectRecord, RecordKind, streamOf, type Update } from '../records/record.ts';
import { encodeKey } from '../values/object-key.ts';
import type { CallQueue } from './call-queue.ts';
import type { ChangeBatch } from './change-queue.ts';
import type { Outbox } from './outbox.ts';

/**
 * A loop that reads and changes without awaiting would queue its changes without limit. So reads wait again
 * once this many bytes have been queued since the first read of the event-loop tick.
 */
const TICK_BYTES_MAX = 8 * 1024 * 1024;

/** A summary of the first `count` calls in the queue, which holds as long as `first` is the first of them. */
interface QueueSummary {
  readonly first: unknown;
  readonly changed: ChangedKeys;
  count: number;
  bytes: number;
  /** Whether one of the calls may change anything. */
  isUnknown: boolean;
}

export class ReadDependencies {
  readonly #host: ViewsHost;
  readonly #calls: CallQueue;
  readonly #outbox: Outbox;
  /** The keys of the first `count` records of a batch. A queued batch can still grow. */
  readonly #keys = new WeakMap<ChangeBatch, { readonly changed: ChangedKeys; count: number }>();
  #summary: QueueSummary | undefined;
  /** The queued bytes at the first read of this tick that has not waited. */
  #firstBytes: number | undefined;

  constructor(host: ViewsHost, calls: CallQueue, outbox: Outbox) {
    this.#host = host;
    this.#calls = calls;
    this.#outbox = outbox;
  }

  /** Whether a read of `key`, or of the whole object, may precede the calls that are pending now. */
  mayOvertake(player: ObjectPlayer, key: unknown): boolean {
    if (!this.#outbox.isStalled) {
      this.#summary = undefined;
      return false;
    }
    const entry = key !== undefined && player.hasEntryKeys() ? encodeKey(key) : undefined;
    const queue = this.#summarize();
    if (queue.isUnknown || queue.changed.affects(player.id, entry)) return false;
    let { bytes } = queue;
    for (const batch of this.#outbox.batches()) {
      bytes += batch.bytes;
      const hasStream = batch.streams.includes(streamOf(player.id));
      if (hasStream && this.#keysOf(batch).affects(player.id, entry)) return false;
    }
    if (this.#firstBytes === undefined) this.#host.inNextTick(() => (this.#firstBytes = undefined));
    this.#firstBytes ??= bytes;
    return bytes - this.#firstBytes <= TICK_BYTES_MAX;
  }

  /** Inspects only the calls that have been queued since the last read. */
  #summarize(): QueueSummary {
    const calls = this.#calls;
    const { first } = calls;
    if (this.#summary === undefined || this.#summary.first !== first)
      this.#summary = { first, changed: new ChangedKeys(), count: 0, bytes: 0, isUnknown: false };
    const summary = this.#summary;
    for (const { change, scope } of calls.newest(calls.length - summary.count)) {
      const updates = change === undefined ? scope?.updates() : updatesOf(change.record);
      summary.isUnknown ||= updates === undefined;
      summary.changed.addAll(updates ?? []);
      for (const { start, end } of updates ?? []) summary.bytes += end - start;
    }
    summary.count = calls.length;
    return summary;
  }

  #keysOf(batch: ChangeBatch): ChangedKeys {
    const keys = this.#keys.get(batch) ?? { changed: new ChangedKeys(), count: 0 };
    this.#keys.set(batch, keys);
    while (keys.count < batch.records.length)
      keys.changed.addAll(updatesOf(batch.records[keys.count++]));
    return keys.changed;
  }
}

export function updatesOf(record: ObjectRecord): readonly Update[] {
  return record.kind === RecordKind.UPDATE ? [record] : record.updates;
}
