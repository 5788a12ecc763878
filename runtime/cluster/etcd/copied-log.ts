/**
 * A log that is copied into etcd from elsewhere. Until the copy is complete there is no log under the prefix,
 * and no process can join: one transaction makes it one. So a process that asks for the copy by its name
 * learns which of the two logs is in charge, whenever something has died.
 *
 *   copy ──▶ batches, in order ──▶ meta, base, origin        (runtime/cluster/README.md)
 */
import { TangoError } from '../../../common/tango-error.ts';
import type { Position } from '../../log/log-entry.ts';
import type { ClusterShape } from '../cluster-log.ts';
import type { EtcdClient, Patience, Transaction } from './etcd-client.ts';
import { EtcdFailure } from './etcd-failure.ts';
import { type Comparison, Target } from './etcd-messages.ts';
import { encodeMeta, FIRST_BASE, toValue } from './log-keys.ts';
import { checkVersion, FORMAT, foreign } from './prefix.ts';

const LIFE_OF_COPY = 0;
const NOTHING = new Uint8Array(0);

export class CopiedLog {
  readonly #client: EtcdClient;
  /** The revision at which this attempt began: an earlier one can add nothing any more. */
  readonly #since: number;
  readonly #name: Buffer;
  #batches = 0;

  private constructor(client: EtcdClient, since: number, name: string) {
    this.#client = client;
    this.#since = since;
    this.#name = Buffer.from(name);
  }

  /** `name`: unique, and the same whenever this log is copied. Undefined: the copy is complete already. */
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
      if (copy === undefined) throw foreign(keys, 'nothing under it');
      // It was never completed, so no process can have begun to use it.
      const { modRevision } = copy;
      await client.transact({
        compare: [{ target: Target.MOD, key: keys.copy, modRevision }],
        success: [{ delete: keys.all }],
      });
    }
  }

  /** One after the other. */
  async append(entries: number, bytes: Uint8Array): Promise<void> {
    const { keys } = this.#client;
    const key = keys.batch(LIFE_OF_COPY, this.#batches + 1, entries, bytes.length);
    const { succeeded, found } = await this.#client.transact({
      compare: [...this.#isWhole(this.#batches), { target: Target.CREATE, key, createRevision: 0 }],
      success: [{ put: { key: keys.head, value: NOTHING } }, { put: { key, value: bytes } }],
      failure: [{ range: { key, keysOnly: true } }],
    });
    // An earlier attempt may have put it, although its answer was lost.
    if (!succeeded && found[0] === undefined) throw replaced();
    this.#batches++;
  }

  /**
   * Makes it the log, whose first entry is at `first`. If it rejects, that never happens: where etcd does
   * not say what has become of it, it is taken back first, however long that takes, with `wait` in between.
   * Only a `wait` that rejects leaves that open.
   */
  async complete(shape: ClusterShape, first: Position, wait: () => Promise<void>): Promise<void> {
    const { meta, base, origin, copy } = this.#client.keys;
    const success = [
      { put: { key: meta, value: encodeMeta({ format: FORMAT, ...shape }) } },
      { put: { key: base, value: toValue({ ...FIRST_BASE, position: first }) } },
      { put: { key: origin, value: this.#name } },
      { delete: { key: copy } },
    ];
    try {
      const compare = this.#isWhole(this.#batches);
      if ((await this.#end({ compare, success })) === 'gone') throw replaced();
    } catch (error) {
      if (!(error instanceof EtcdFailure)) throw error;
      // Etcd may say that it is full after it has done what was asked.
      const mayBeDone = error.outcome === 'unknown' || error.isOutOfSpace;
      if (!mayBeDone || !(await this.#isLogAfterAll(wait))) throw error;
    }
  }

  async #isLogAfterAll(wait: () => Promise<void>): Promise<boolean> {
    for (;;) {
      try {
        return await this.takeBack();
      } catch (error) {
        if (!(error instanceof EtcdFailure)) throw error;
      }
      await wait();
    }
  }

  /** Removes the copy, also from a full etcd, unless it is the log by now; resolves to whether it is. */
  async takeBack(patience?: Patience): Promise<boolean> {
    const success = [{ delete: this.#client.keys.all }];
    return (await this.#end({ compare: [this.#isMine], success }, patience)) === 'log';
  }

  /** 'log': it is complete. 'gone': there is no such copy any more. */
  async #end(change: Transaction, patience?: Patience): Promise<'ended' | 'log' | 'gone'> {
    const failure = [{ range: { key: this.#client.keys.origin } }];
    const { succeeded, found } = await this.#client.transact({ ...change, failure }, patience);
    if (succeeded) return 'ended';
    return this.#name.equals(found[0]?.value ?? NOTHING) ? 'log' : 'gone';
  }

  /** A restored etcd may have the copy, and not all that was put into it. */
  #isWhole(batches: number): Comparison[] {
    const { head: key } = this.#client.keys;
    return [this.#isMine, { target: Target.VERSION, key, version: batches }];
  }

  get #isMine(): Comparison {
    return { target: Target.CREATE, key: this.#client.keys.copy, createRevision: this.#since };
  }
}

function replaced(): TangoError {
  const text = 'another process copies a log to the same prefix, or etcd was restored meanwhile';
  return new TangoError('ERR_CLUSTER', text);
}
