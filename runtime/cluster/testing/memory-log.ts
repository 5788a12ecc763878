/** One process of a MemoryCluster, with methods that inject faults. */
import { TangoError } from '../../../common/tango-error.ts';
import type { Position } from '../../log/log-entry.ts';
import type { ClusterListener, ClusterLog, ClusterShape, OwnBatch } from '../cluster-log.ts';
import type { Batch, ClusterEvent, MemoryClusterState } from './memory-events.ts';

/** An operation that a caller waits for. */
interface Pending {
  readonly isDone: () => boolean;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
  /** Whether the operation is an append, which fails when its session ends. */
  readonly isAppend: boolean;
}

const RENEWALS = 3;

export class MemoryLog implements ClusterLog {
  readonly process: number;
  readonly #cluster: MemoryClusterState;
  #listener: ClusterListener | undefined;
  /** The number of cluster events delivered to this process. */
  #delivered = 0;
  #position: Position = 0;
  #state: 'open' | 'closing' | 'gone' = 'open';
  #isCutOff = false;
  #isAwake = false;
  #isRejoining = false;
  #leaseUntilMs = 0;
  #base: Position = 0;
  /** The session number. An append from an earlier session has no effect. */
  #session = 1;
  readonly #pending = new Set<Pending>();
  #end: Error | undefined;

  constructor(cluster: MemoryClusterState, process: number) {
    this.#cluster = cluster;
    this.process = process;
    this.#extendLease();
    this.#inBackground(() => this.#renew(), cluster.options.sessionTimeoutMs / RENEWALS);
  }

  get shape(): ClusterShape {
    return this.#cluster.options.shape;
  }

  get batchBytesMax(): number {
    return this.#cluster.options.batchBytesMax;
  }

  follow(listener: ClusterListener, from: Position = 0): Promise<Position> {
    const { alive, batches, events } = this.#cluster;
    this.#listener = listener;
    listener.aliveUntil(this.#leaseUntilMs);
    listener.processes(alive);
    this.#skipTrimmed();
    this.#delivered = events.length;
    for (const batch of batches) {
      const end = batch.position + batch.entries;
      if (end > from) this.#deliverBatch(batch);
      else this.#position = Math.max(this.#position, end);
    }
    return this.sync();
  }

  async append(entries: number, bytes: Uint8Array, own: OwnBatch): Promise<Position> {
    this.#checkOpen();
    const { random, lossRate } = this.#cluster.options;
    const batch = { entries, bytes: Uint8Array.from(bytes), process: this.process, own };
    const session = this.#session;
    const isLost = random.chance(lossRate);
    const isLate = random.chance(0.5);
    let position: Position | undefined;
    const send = async (): Promise<void> => {
      await this.#cluster.delay();
      // An append from a new session also waits until the process is registered as alive again.
      const canSend = (): boolean =>
        !this.#isCutOff && (this.#isAlive || session !== this.#session);
      // Loop, because the condition may be false again by the time this code resumes.
      while (!canSend()) await this.#wait(canSend, false);
      if (session === this.#session && this.#state !== 'gone')
        position = this.#cluster.append(batch);
    };
    if (isLost) {
      await this.#cluster.delay();
      if (isLate) void send().catch(() => {});
      throw new TangoError('ERR_TIMEOUT', 'lost: it may be in the log, or still come');
    }
    void send().catch(() => {});
    await this.#wait(() => position !== undefined && position < this.#position, true);
    return position!;
  }

  async sync(): Promise<Position> {
    this.#checkOpen();
    await this.#reachCluster();
    await this.#catchUp();
    return this.#position;
  }

  async publish(text: string): Promise<void> {
    this.#checkOpen();
    const session = this.#session;
    await this.#reachCluster();
    if (session !== this.#session || !this.#isAlive) {
      throw new TangoError('ERR_SESSION_EXPIRED', 'the process was presumed dead');
    }
    this.#cluster.say(this.process, text);
  }

  async trim(position: Position): Promise<void> {
    this.#checkOpen();
    await this.#reachCluster();
    this.#cluster.trim(Math.min(position, this.#position));
    await this.#catchUp();
  }

  async close(): Promise<void> {
    if (this.#state !== 'open') return;
    this.#state = 'closing';
    const areAppended = (): boolean => ![...this.#pending].some(({ isAppend }) => isAppend);
    // If the log has ended, the appends have already failed.
    await this.#wait(areAppended, false).catch(() => {});
    this.kill();
    this.#cluster.setAlive(this.process, false);
  }

  /** Simulates `kill -9`. The other processes find out when the session expires. */
  kill(): void {
    this.#state = 'gone';
  }

  /** Disconnects the process from the cluster in both directions. */
  cutOff(): void {
    this.#isCutOff = true;
    const { later, timeoutMs } = this.#cluster.options;
    const giveUp = (): void => {
      if (!this.#isCutOff) return;
      const error = new TangoError('ERR_TIMEOUT', 'cut off: it may be in the log, or still come');
      for (const one of this.#pending) this.#reject(one, error);
      later(giveUp, timeoutMs);
    };
    later(giveUp, timeoutMs);
  }

  /** Reconnects the process. It skips batches that were trimmed in the meantime. */
  reconnect(): void {
    this.#isCutOff = false;
    this.#skipTrimmed();
    this.#resolvePending();
    this.wake();
  }

  /** Expires the session of this running process. Resolves once the process has rejoined. */
  async lapse(): Promise<void> {
    this.#cluster.setAlive(this.process, false);
    await this.#rejoin();
  }

  /** Schedules the delivery of new cluster events. */
  wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    void this.#cluster.delay().then(() => {
      this.#isAwake = false;
      if (this.#isCutOff || this.#state === 'gone' || this.#listener === undefined) return;
      const { events, options } = this.#cluster;
      // Deliver a random number of the pending events.
      const end = this.#delivered + 1 + options.random.below(events.length - this.#delivered + 1);
      while (this.#delivered < Math.min(end, events.length))
        this.#deliver(events[this.#delivered++]);
      this.#resolvePending();
      if (this.#delivered < events.length) this.wake();
    });
  }

  #deliver(event: ClusterEvent): void {
    const listener = this.#listener!;
    if (this.#end !== undefined) return;
    if (event.kind === 'batch') this.#deliverBatch(event.batch);
    else if (event.kind === 'processes') listener.processes(event.alive);
    else if (event.kind === 'trimmed') this.#trimmed(event.position);
    else {
      this.#end = event.error;
      for (const one of this.#pending) this.#reject(one, event.error);
      listener.ended(event.error);
    }
  }

  #deliverBatch(batch: Batch): void {
    // The process has already skipped this batch.
    if (batch.position < this.#position) return;
    const own = batch.process === this.process ? batch.own : undefined;
    this.#listener!.batch(batch.position, batch.entries, batch.bytes, own);
    this.#position = batch.position + batch.entries;
  }

  #trimmed(position: Position): void {
    if (position <= this.#base) return;
    this.#base = position;
    this.#listener!.trimmed(position);
  }

  /** Skips the batches that were trimmed before this process received them. */
  #skipTrimmed(): void {
    const { base } = this.#cluster;
    if (base <= this.#position) return;
    this.#position = this.#base = base;
    this.#listener?.skippedTo(base);
    this.#rejectAppends(new TangoError('ERR_TIMEOUT', 'trimmed while the process was cut off'));
  }

  #renew(): void {
    if (this.#state === 'gone') return;
    if (!this.#isCutOff) {
      if (this.#isAlive) this.#extendLease();
      else void this.#rejoin().catch(() => {});
    }
    this.#inBackground(() => this.#renew(), this.#cluster.options.sessionTimeoutMs / RENEWALS);
  }

  /** Renews the lease for one session timeout. */
  #extendLease(): void {
    const { nowMs, sessionTimeoutMs } = this.#cluster.options;
    this.#leaseUntilMs = nowMs() + sessionTimeoutMs;
    this.#listener?.aliveUntil(this.#leaseUntilMs);
    this.#inBackground(() => {
      if (nowMs() >= this.#leaseUntilMs) this.#cluster.setAlive(this.process, false);
    }, sessionTimeoutMs + 1);
  }

  get #isAlive(): boolean {
    return this.#cluster.alive.has(this.process);
  }

  async #rejoin(): Promise<void> {
    if (this.#isRejoining) return;
    this.#isRejoining = true;
    try {
      await this.#catchUp();
      this.#session++;
      this.#rejectAppends(new TangoError('ERR_SESSION_EXPIRED', 'the process was presumed dead'));
      this.#listener?.leaseExpired();
      await this.#reachCluster();
      this.#cluster.setAlive(this.process, true);
      this.#extendLease();
      this.#resolvePending();
    } finally {
      this.#isRejoining = false;
    }
  }

  async #reachCluster(): Promise<void> {
    await this.#cluster.delay();
    await this.#wait(() => !this.#isCutOff, false);
  }

  /** Resolves once all events up to now have been delivered. */
  #catchUp(): Promise<void> {
    const { length } = this.#cluster.events;
    return this.#wait(() => this.#delivered >= length, false);
  }

  #wait(isDone: () => boolean, isAppend: boolean): Promise<void> {
    if (this.#end !== undefined) return Promise.reject(this.#end);
    if (isDone()) return Promise.resolve();
    return new Promise((resolve, reject) =>
      this.#pending.add({ isDone, resolve, reject, isAppend }),
    );
  }

  /** Resolves the pending operations whose condition now holds. */
  #resolvePending(): void {
    for (const one of this.#pending) {
      if (!one.isDone()) continue;
      this.#pending.delete(one);
      one.resolve();
    }
  }

  #rejectAppends(error: Error): void {
    for (const one of this.#pending) if (one.isAppend) this.#reject(one, error);
  }

  #reject(one: Pending, error: Error): void {
    this.#pending.delete(one);
    one.reject(error);
  }

  #inBackground(callback: () => void, ms: number): void {
    const timer = this.#cluster.options.later(callback, ms) as { unref?: () => void } | undefined;
    timer?.unref?.();
  }

  #checkOpen(): void {
    if (this.#state !== 'open') throw new TangoError('ERR_CLOSED', 'the log is closed');
  }
}
