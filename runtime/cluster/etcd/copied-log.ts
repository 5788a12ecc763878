/**
 * A log that is being copied into etcd by a migration. Until the copy is complete, the prefix has no log
 * and no process can join. A single transaction then turns the copy into the log. After a crash at any
 * point, a process can therefore look up the copy by name, and learn whether the source or the copy is
 * authoritative.
 *
 *   put `copy` ──▶ put the batches, in order ──▶ put `meta`, the base and `origin`, and delete `copy`
 *
 * runtime/cluster/README.md describes these keys.
 */
import { TangoError } from '../../../common/tango-error.ts';
import type { Position } from '../../log/log-entry.ts';
import type { ClusterShape } from '../cluster-log.ts';
import type { EtcdClient, RequestOptions, Transaction } from './etcd-client.ts';
import { EtcdFailure } from './etcd-failure.ts';
import { type Comparison, Target } from './etcd-messages.ts';
import { encodeBase, encodeMeta, FIRST_BASE, FORMAT } from './log-keys.ts';
import { checkVersion, foreignPrefixError } from './prefix.ts';

const COPY_WRITER_ID = 0;
const EMPTY = new Uint8Array(0);

export class CopiedLog {
  readonly #client: EtcdClient;
  /** The revision at which this attempt began. Every write checks it, which fences off earlier attempts. */
  readonly #beginRevision: number;
  readonly #name: Buffer;
  #batches = 0;

  private constructor(client: EtcdClient, beginRevision: number, name: string) {
    this.#client = client;
    this.#beginRevision = beginRevision;
    this.#name = Buffer.from(name);
  }

  /**
   * Starts a copy, discarding any incomplete one. Returns undefined if this log has already been copied.
   *
   * @param name Identifies the source log. It must be unique, and the same in every attempt.
   */
  static async begin(client: EtcdClient, name: string): Promise<CopiedLog | undefined> {
    const { keys } = client;
    await checkVersion(client);
    for (;;) {
      const { succeeded, revision, found } = await client.transact({
        compare: [{ target: Target.CREATE, ...keys.all, createRevision: 0 }],
        success: [{ put: { key: keys.copy, value: Buffer.from(name) } }],
        failure: [{ range: { key: keys.origin } }, { range: { key: keys.copy } }],
      });
      if (succeeded) return new CopiedLog(client, revision, name);
      const [origin, copy] = found;
      if (origin !== undefined && Buffer.from(origin.value).toString() === name) return undefined;
      if (copy === undefined) throw foreignPrefixError(keys, 'have no keys under it');
      // The existing copy was never completed, so no process can be using it.
      const { modRevision } = copy;
      await client.transact({
        compare: [{ target: Target.MOD, key: keys.copy, modRevision }],
        success: [{ delete: keys.all }],
      });
    }
  }

  /** Appends a batch to the copy. Calls must not overlap. */
  async append(entries: number, bytes: Uint8Array): Promise<void> {
    const { keys } = this.#client;
    const key = keys.batch(COPY_WRITER_ID, this.#batches + 1, entries, bytes.length);
    const { succeeded, found } = await this.#client.transact({
      compare: [
        ...this.#hasAllBatches(this.#batches),
        { target: Target.CREATE, key, createRevision: 0 },
      ],
      success: [{ put: { key: keys.head, value: EMPTY } }, { put: { key, value: bytes } }],
      failure: [{ range: { key, keysOnly: true } }],
    });
    // If the key exists, the client has resent a request that had succeeded, but whose response was lost.
    if (!succeeded && found[0] === undefined) throw replacedError();
    this.#batches++;
  }

  /**
   * Turns the copy into the log, with its first entry at position `first`. If the transaction's outcome is
   * unknown, the call keeps trying to delete the copy until etcd responds, and calls `wait` between tries.
   * It resolves if the copy turns out to have become the log. A rejection therefore means that the copy never
   * becomes the log, unless `wait` itself has rejected: then the outcome is unknown.
   */
  async complete(shape: ClusterShape, first: Position, wait: () => Promise<void>): Promise<void> {
    const { meta, base, origin, copy } = this.#client.keys;
    const success = [
      { put: { key: meta, value: encodeMeta({ format: FORMAT, ...shape }) } },
      { put: { key: base, value: encodeBase({ ...FIRST_BASE, position: first }) } },
      { put: { key: origin, value: this.#name } },
      { delete: { key: copy } },
    ];
    try {
      const compare = this.#hasAllBatches(this.#batches);
      if ((await this.#completeOrDelete({ compare, success })) === 'gone') throw replacedError();
    } catch (error) {
      if (!(error instanceof EtcdFailure)) throw error;
      // etcd may report that it is out of space even though it has applied the transaction.
      const mayBeDone = error.outcome === 'unknown' || error.isOutOfSpace;
      if (!mayBeDone || !(await this.#resolveOutcome(wait))) throw error;
    }
  }

  /** Calls discard() until etcd responds. Resolves to true if the copy has become the log. */
  async #resolveOutcome(wait: () => Promise<void>): Promise<boolean> {
    for (;;) {
      try {
        return await this.discard();
      } catch (error) {
        if (!(error instanceof EtcdFailure)) throw error;
      }
      await wait();
    }
  }

  /**
   * Deletes the copy unless it has become the log. Resolves to true if it has become the log. Works even if
   * etcd is out of space.
   */
  async discard(requestOptions?: RequestOptions): Promise<boolean> {
    const success = [{ delete: this.#client.keys.all }];
    return (
      (await this.#completeOrDelete(
        { compare: [this.#isThisAttempt], success },
        requestOptions,
      )) === 'isLog'
    );
  }

  /**
   * Runs a transaction that completes or deletes the copy. If it does not succeed, returns 'isLog' if the
   * copy had already become the log, and 'gone' if the copy no longer exists or has lost batches.
   */
  async #completeOrDelete(
    change: Transaction,
    requestOptions?: RequestOptions,
  ): Promise<'succeeded' | 'isLog' | 'gone'> {
    const failure = [{ range: { key: this.#client.keys.origin } }];
    const { succeeded, found } = await this.#client.transact(
      { ...change, failure },
      requestOptions,
    );
    if (succeeded) return 'succeeded';
    return this.#name.equals(found[0]?.value ?? EMPTY) ? 'isLog' : 'gone';
  }

  /**
   * Returns comparisons that require the copy to have all its batches. If etcd was restored from a
   * snapshot, some may be missing.
   */
  #hasAllBatches(batches: number): Comparison[] {
    const { head: key } = this.#client.keys;
    return [this.#isThisAttempt, { target: Target.VERSION, key, version: batches }];
  }

  get #isThisAttempt(): Comparison {
    return {
      target: Target.CREATE,
      key: this.#client.keys.copy,
      createRevision: this.#beginRevision,
    };
  }
}

function replacedError(): TangoError {
  const text =
    'the copy in etcd was replaced: another process is migrating to the same prefix, or etcd was restored';
  return new TangoError('ERR_CLUSTER', text);
}
