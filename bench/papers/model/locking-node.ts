/**
 * The baseline that experiment T7 compares Tango with: two-phase locking without a log. A node is a client
 * machine, and node i owns object i. A transaction gets a timestamp from the sequencer, which becomes the
 * version of its writes, and then acquires its locks:
 *
 *   timestamp ─▶ validate and lock locally ─▶ request locks from other owners ─▶ write and unlock everywhere
 *
 * The transaction releases its locks and aborts if a key that it read has changed, if a key is already
 * locked, or if a key's version is above the timestamp. The paper does not say whether a node runs other
 * transactions while it waits for another node, so the model has both variants (see `#isOneByOne`).
 */
import { acquireToken } from './log-loads.ts';
import type { ModelClient } from './model-log.ts';
import type { KeyLocation } from './played-views.ts';

/** The size of a request that names a few keys, and of its reply. */
const REQUEST_BYTES = 64;

export class LockingNode {
  readonly client: ModelClient;
  /** All nodes, indexed by object. The caller may add nodes after construction. */
  readonly #nodes: readonly LockingNode[];
  readonly #versions = new Map<number, number>();
  readonly #locked = new Set<number>();
  /** If true, this node starts no transaction while one of its transactions with a remote write runs. */
  readonly #isOneByOne: boolean;
  /** True while `#isOneByOne` holds back new transactions, which are queued in `#waiting`. */
  #isPaused = false;
  readonly #waiting: (() => void)[] = [];

  constructor(client: ModelClient, nodes: readonly LockingNode[], isOneByOne: boolean) {
    this.client = client;
    this.#nodes = nodes;
    this.#isOneByOne = isOneByOne;
  }

  /** Runs a transaction. All reads and the first write must be on this node's object. */
  transact(
    reads: readonly KeyLocation[],
    writes: readonly KeyLocation[],
    done: (takesEffect: boolean) => void,
  ): void {
    if (this.#isPaused) {
      this.#waiting.push(() => this.transact(reads, writes, done));
      return;
    }
    this.#isPaused = this.#isOneByOne && writes.some(({ object }) => !this.#isLocal(object));
    if (!this.#isPaused) return this.#begin(reads, writes, done);
    this.#begin(reads, writes, (takesEffect) => {
      this.#isPaused = false;
      while (!this.#isPaused && this.#waiting.length > 0) this.#waiting.shift()?.();
      done(takesEffect);
    });
  }

  #begin(
    reads: readonly KeyLocation[],
    writes: readonly KeyLocation[],
    done: (takesEffect: boolean) => void,
  ): void {
    const { operationUs } = this.client.model.parameters;
    this.client.work(reads.length * operationUs, () => {
      const readVersions = reads.map(({ key }) => this.#versionOf(key));
      this.client.run(acquireToken(this.client), (timestamp) => {
        const own = [...reads, ...writes.filter(({ object }) => this.#isLocal(object))];
        const isUnchanged = reads.every(({ key }, i) => this.#versionOf(key) === readVersions[i]);
        if (!isUnchanged || !this.#lock(own, timestamp)) return done(false);
        const others = writes.filter(({ object }) => !this.#isLocal(object));
        this.client.work(own.length * operationUs, () =>
          this.#lockOthers(others, timestamp, (isLocked) => {
            this.#writeAndUnlock(own, isLocked ? writes : [], timestamp, () => done(isLocked));
          }),
        );
      });
    });
  }

  /**
   * Requests the remote locks. Once all owners have replied, asks each owner that granted a lock to unlock,
   * and first to write if all locks were granted. `done` does not wait for this second round.
   */
  #lockOthers(
    locations: readonly KeyLocation[],
    timestamp: number,
    done: (isLocked: boolean) => void,
  ): void {
    if (locations.length === 0) return done(true);
    const granted: KeyLocation[] = [];
    let left = locations.length;
    for (const location of locations) {
      const owner = this.#nodes[location.object];
      this.#send(owner, () => {
        const isLocked = owner.#lock([location], timestamp);
        const onReply = (): void => {
          if (isLocked) granted.push(location);
          if (--left > 0) return;
          const areLocked = granted.length === locations.length;
          for (const held of granted) this.#finishAtOwner(held, areLocked, timestamp);
          done(areLocked);
        };
        const { operationUs } = owner.client.model.parameters;
        owner.client.work(operationUs, () => owner.#send(this, onReply));
      });
    }
  }

  #finishAtOwner(location: KeyLocation, takesEffect: boolean, timestamp: number): void {
    const owner = this.#nodes[location.object];
    this.#send(owner, () =>
      owner.#writeAndUnlock([location], takesEffect ? [location] : [], timestamp, () => {}),
    );
  }

  /** Applies the local part of `writes`, and then releases the locks. */
  #writeAndUnlock(
    locked: readonly KeyLocation[],
    writes: readonly KeyLocation[],
    timestamp: number,
    done: () => void,
  ): void {
    const localWrites = writes.filter(({ object }) => this.#isLocal(object));
    this.client.work(localWrites.length * this.client.model.parameters.operationUs, () => {
      for (const { key } of localWrites) this.#versions.set(key, timestamp);
      for (const { key } of locked) this.#locked.delete(key);
      done();
    });
  }

  /** Acquires all locks or none, and returns whether it acquired them. */
  #lock(locations: readonly KeyLocation[], timestamp: number): boolean {
    const isRejected = ({ key }: KeyLocation): boolean =>
      this.#locked.has(key) || this.#versionOf(key) > timestamp;
    if (locations.some(isRejected)) return false;
    for (const { key } of locations) this.#locked.add(key);
    return true;
  }

  #send(to: LockingNode, arrived: () => void): void {
    const { model, host } = this.client;
    const bytes = model.parameters.headerBytes + REQUEST_BYTES;
    model.network.transfer({ from: host, to: to.client.host, bytes }, arrived);
  }

  #isLocal(object: number): boolean {
    return object === this.client.index;
  }

  #versionOf(key: number): number {
    return this.#versions.get(key) ?? -1;
  }
}
