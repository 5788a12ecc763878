/**
 * Trims the log in etcd. A trim first advances the base. It then deletes the batches before the base,
 * including any that other processes have left behind, and compacts etcd's history up to the previous trim.
 */
import type { Position } from '../../log/log-entry.ts';
import { OPERATIONS_MAX, splitIfTooLarge } from './catch-up.ts';
import type { EtcdClient } from './etcd-client.ts';
import { EtcdFailure, Status } from './etcd-failure.ts';
import { COMPACT } from './etcd-messages.ts';
import type { BatchLocation, EtcdWatcher } from './etcd-watcher.ts';
import { encodeBase } from './log-keys.ts';

export class Trimmer {
  readonly #client: EtcdClient;
  readonly #watcher: EtcdWatcher;
  /** The most recent trim. Trims run one at a time. */
  #last: Promise<void> = Promise.resolve();
  #hasWarned = false;

  constructor(client: EtcdClient, watcher: EtcdWatcher) {
    this.#client = client;
    this.#watcher = watcher;
  }

  trim(position: Position): Promise<void> {
    const trimmed = this.#last.then(() => this.#trim(position));
    this.#last = trimmed.catch(() => {});
    return trimmed;
  }

  async #trim(position: Position): Promise<void> {
    const { modRevision: previousTrimRevision } = this.#watcher.base;
    let hasAdvanced = false;
    while (!hasAdvanced) {
      const last = this.#lastBelow(position);
      if (last === undefined) return;
      hasAdvanced = await this.#advanceBase(last);
    }
    await this.#deleteTrimmed();
    await this.#compact(previousTrimRevision);
  }

  /** Returns the last untrimmed batch that lies entirely below `position`. */
  #lastBelow(position: Position): BatchLocation | undefined {
    let last: BatchLocation | undefined;
    for (const location of this.#watcher.locations.values()) {
      if (location.end > position) break;
      last = location;
    }
    return last !== undefined && last.number > this.#watcher.base.batches ? last : undefined;
  }

  /**
   * Advances the base past the batch, and waits until the watcher has seen the new base. Returns false if
   * another process has changed the base first.
   */
  async #advanceBase({ revision, end, number }: BatchLocation): Promise<boolean> {
    const { base: key } = this.#client.keys;
    const value = encodeBase({ revision, position: end, batches: number });
    const { modRevision } = this.#watcher.base;
    const response = await this.#client.transact({
      compare: this.#watcher.guards,
      success: [{ put: { key, value } }],
      failure: [{ range: { key } }],
    });
    const [found] = response.found;
    if (!response.succeeded && found === undefined) {
      throw new EtcdFailure('refused', 'the log was deleted from etcd');
    }
    if (!response.succeeded && found!.modRevision <= modRevision)
      throw this.#watcher.divergedError();
    const base = response.succeeded ? response.revision : found!.modRevision;
    await this.#watcher.reach({ batches: 0, baseRevision: base }, this.#client.timeoutMs);
    // If the value matches, an earlier attempt succeeded and its response was lost.
    return response.succeeded || value.equals(found!.value);
  }

  async #deleteTrimmed(): Promise<void> {
    const { locations, base, guards: compare } = this.#watcher;
    const keys: string[] = [];
    for (const [key, { number }] of locations) if (number <= base.batches) keys.push(key);
    for (let i = 0; i < keys.length; i += OPERATIONS_MAX) {
      const group = keys.slice(i, i + OPERATIONS_MAX);
      const successes = await splitIfTooLarge(group, async (keys) => {
        const success = keys.map((key) => ({ delete: { key } }));
        return [(await this.#client.transact({ compare, success })).succeeded];
      });
      // Another process has trimmed further, and will delete these batches too.
      if (successes.includes(false)) return;
      // Remove the batches from `locations` here, because the watch may miss the deletions.
      for (const key of group) locations.delete(key);
    }
  }

  /**
   * Compacts etcd's history. This affects all keys in the cluster, not only the log's keys. Without it,
   * deleted keys still use space, and a busy log would fill the quota in minutes.
   */
  async #compact(revision: number): Promise<void> {
    await this.#client.call(COMPACT, { revision }).catch(({ status }: EtcdFailure) => {
      // Other failures are harmless: another process has already compacted, or the next trim will.
      if (status === Status.PERMISSION_DENIED) this.#warn();
    });
  }

  /** Warns once that compaction is not permitted. Otherwise the first symptom would be a full etcd. */
  #warn(): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    const text =
      'etcd allows only the root role to compact its history, so the log will fill its quota: ' +
      'grant that role to etcd.user, or start etcd with --auto-compaction-retention=1m';
    process.emitWarning(text, { type: 'TangoWarning', code: 'TANGO_COMPACTION_REFUSED' });
  }
}
