/**
 * Appends each batch at most once, however often its request is sent.
 *
 * A transaction creates the batch's key only if the key does not exist, so a repeated attempt changes
 * nothing. A trim deletes the key, however, and an attempt that arrived after the trim would create it
 * again. The transaction therefore also requires that the base, the key that every trim updates, is
 * unchanged (watcher.guards). If it has changed, the process follows the log up to the trim. It then knows
 * whether the batch was appended, unless batches were trimmed before it saw them.
 *
 * The transaction also requires that the process still has the `live` key that it had when the append
 * began. Once other processes consider it dead, none of its earlier appends can take effect.
 */
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import type { Position } from '../../log/log-entry.ts';
import type { OwnBatch } from '../cluster-log.ts';
import { type LogEnd, readLinearizable } from './catch-up.ts';
import type { EtcdClient } from './etcd-client.ts';
import { EtcdFailure, leaseExpiredFailure } from './etcd-failure.ts';
import { Target } from './etcd-messages.ts';
import type { EtcdWatcher, OwnAppend } from './etcd-watcher.ts';
import { type Membership, randomId } from './membership.ts';

interface SendResult {
  /** If the batch was ever appended, it lies at or before this mark. */
  readonly mark: LogEnd;
  /** The revision at which the process's `live` key was created, or 0 if the process is considered dead. */
  readonly liveRevision: number;
}

export class Appender {
  readonly #client: EtcdClient;
  readonly #watcher: EtcdWatcher;
  readonly #membership: Membership;
  /**
   * Identifies this appender in batch keys. It is random because a counter in etcd would repeat after
   * etcd is restored from a snapshot.
   */
  readonly #writerId = randomId();
  /** The number of batches that this appender has started to append. */
  #batchCount = 0;

  constructor(client: EtcdClient, watcher: EtcdWatcher, membership: Membership) {
    this.#client = client;
    this.#watcher = watcher;
    this.#membership = membership;
  }

  /**
   * Appends the batch. Rejects with an EtcdFailure whose outcome says whether the batch may be in the log.
   */
  append(entries: number, bytes: Uint8Array, own: OwnBatch): Promise<Position> {
    const key = this.#client.keys.batch(this.#writerId, ++this.#batchCount, entries, bytes.length);
    return new Promise((resolve, reject) => {
      const end = (result: Position | EtcdFailure): void => {
        append.isSettled = true;
        if (typeof result === 'number') resolve(result);
        else reject(result);
      };
      const append = { own, end, isSettled: false, mayBeSkipped: false };
      this.#watcher.expected.set(key, append);
      this.#sendUntilSeen(key, bytes, append).catch((error: Error) => {
        if (append.isSettled) return;
        const isKnown = error instanceof EtcdFailure;
        const failure = isKnown ? error : new EtcdFailure('unsent', error.message, error);
        if (failure.outcome !== 'unknown') this.#watcher.expected.delete(key);
        end(failure);
      });
    });
  }

  /** Sends the batch, and resends it if necessary, until this process has seen it in the log. */
  async #sendUntilSeen(key: string, bytes: Uint8Array, append: OwnAppend): Promise<void> {
    const endMs = monotonicMs() + this.#client.timeoutMs;
    const leftMs = (): number => endMs - monotonicMs();
    const expectedLiveRevision = await this.#membership.liveRevision(leftMs());
    while (!append.isSettled) {
      if (leftMs() <= 0)
        throw new EtcdFailure(
          'refused',
          'the append timed out because the log was trimmed repeatedly',
        );
      const { mark, liveRevision } = await this.#send(
        key,
        bytes,
        expectedLiveRevision,
        leftMs(),
      ).catch(async (failure: EtcdFailure) => {
        const mark = failure.isOutOfSpace ? await this.#markIfStored(key, leftMs()) : undefined;
        if (mark === undefined) throw failure;
        return { mark, liveRevision: expectedLiveRevision };
      });
      await this.#watcher.reach(mark, leftMs()).catch(throwUnknownOutcome);
      if (append.isSettled) return;
      if (liveRevision !== expectedLiveRevision) {
        this.#membership.reportExpired(expectedLiveRevision);
        throw leaseExpiredFailure(append.mayBeSkipped);
      }
      if (append.mayBeSkipped) {
        throw new EtcdFailure('unknown', 'the log was trimmed while this process was disconnected');
      }
    }
  }

  /**
   * Returns the current mark if etcd has the batch, or undefined if it does not. This check is needed
   * because etcd reports that it is out of space even for the put that filled it, and that put has taken
   * effect.
   */
  async #markIfStored(key: string, timeoutMs: number): Promise<LogEnd | undefined> {
    const keys = await readLinearizable(this.#client, { key, keysOnly: true }, { timeoutMs }).catch(
      throwUnknownOutcome,
    );
    return keys.length === 0
      ? undefined
      : this.#watcher.readMark({ timeoutMs }).catch(throwUnknownOutcome);
  }

  /**
   * Runs the transaction that appends the batch. If a condition fails, the result says how far to follow
   * the log before deciding whether to resend.
   */
  async #send(
    key: string,
    value: Uint8Array,
    expectedLiveRevision: number,
    timeoutMs: number,
  ): Promise<SendResult> {
    const { keys } = this.#client;
    const { base, head } = keys;
    const live = keys.live(this.#membership.process);
    const { modRevision } = this.#watcher.base;
    const compare = [
      { target: Target.CREATE, key, createRevision: 0 },
      ...this.#watcher.guards,
      { target: Target.CREATE, key: live, createRevision: expectedLiveRevision },
    ];
    // `head` is put first, so that watchers learn the batch's number before they receive the batch.
    const success = [{ put: { key: head } }, { put: { key, value } }, { range: { key: head } }];
    const failure = [head, base, live, key].map((name) => ({
      range: { key: name, keysOnly: true },
    }));
    const request = { compare, success, failure };
    const { succeeded, revision, found } = await this.#client.transact(request, { timeoutMs });
    if (succeeded) {
      const number = found[2]!.version;
      this.#watcher.appended(key, revision, number, value);
      return { mark: { batches: number, baseRevision: 0 }, liveRevision: expectedLiveRevision };
    }
    const [storedHead, storedBase, storedLive, storedBatch] = found;
    if (storedBase === undefined) throw new EtcdFailure('refused', 'the log was deleted from etcd');
    const liveRevision = storedLive?.createRevision ?? 0;
    // If the batch is not stored, the `live` key is unchanged and there was no new trim, then etcd lacks the
    // base or the last batch that the watcher saw: it was restored.
    if (
      storedBatch === undefined &&
      liveRevision === expectedLiveRevision &&
      storedBase.modRevision <= modRevision
    ) {
      const cause = this.#watcher.divergedError();
      throw new EtcdFailure('refused', cause.message, cause);
    }
    return {
      mark: { batches: storedHead?.version ?? 0, baseRevision: storedBase.modRevision },
      liveRevision,
    };
  }
}

function throwUnknownOutcome(error: Error): never {
  throw new EtcdFailure('unknown', error.message, error);
}
