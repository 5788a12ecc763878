/**
 * Delivers the log in etcd to a ClusterListener. The watcher reads the existing keys and then watches for
 * changes. It reads the keys again whenever the watch ends or may have missed an event.
 *
 * An etcd watch can skip events silently: before 3.4.31 and 3.5.13, a slow watch did so if its next
 * revision was compacted (etcd issue 17529). One missing batch would shift all later positions. Each append
 * therefore also puts the key `head`. Its version counts the batches, so the watcher can detect a gap.
 */
import { Conditions } from '../../../actors/conditions.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { monotonicMs, unrefDelay } from '../../../shared-memory/real-time.ts';
import type { Position } from '../../log/log-entry.ts';
import type { ClusterListener, OwnBatch } from '../cluster-log.ts';
import {
  baseOf,
  continuesFrom,
  type KeyValue,
  type KnownBase,
  type LogEnd,
  readBatches,
  readContents,
  readMark,
  type SeenLog,
  type StoredBatch,
} from './catch-up.ts';
import type { EtcdClient, RequestOptions } from './etcd-client.ts';
import { EtcdFailure } from './etcd-failure.ts';
import { type Comparison, EventType, Target, WATCH_KEYS } from './etcd-messages.ts';
import type { GrpcStream } from './grpc-connection.ts';
import { type BatchKey, decodeMeta, FIRST_BASE } from './log-keys.ts';
import { decode } from './protobuf.ts';

export interface BatchLocation {
  readonly revision: number;
  /** One past the position of the batch's last entry. */
  readonly end: Position;
  /** The batch's ordinal among all batches ever appended, starting at 1. */
  readonly number: number;
}

/** A batch that this process is appending, and has not yet seen in the log. */
export interface OwnAppend {
  readonly own: OwnBatch;
  /** Whether the caller has received a result. After a failure, the batch may still arrive. */
  isSettled: boolean;
  /** Whether batches were trimmed before this process saw them. This batch may have been one of them. */
  mayBeSkipped: boolean;
  end(result: Position | EtcdFailure): void;
}

/**
 * Receives the events that EtcdLog itself needs. `revision` is the etcd revision at which `alive` was
 * current.
 */
interface Observer {
  onProcesses(alive: ReadonlyMap<number, string>, revision: number): void;
  ended(): void;
}

/**
 * If a caller is waiting for data that etcd has, and the watch is silent for this long, the watcher
 * switches to another member.
 */
const STALL_MS = 500;
/** After this long without an event, the watcher checks that the watch has not missed anything. */
const QUIET_MS = 5000;
/** The pause before the watch is restarted. It doubles while restarts deliver no event. */
const PAUSE_MS = 20;
const PAUSE_MS_MAX = 2000;
/** The base until the first read of the log. */
const NO_BASE: KnownBase = { ...FIRST_BASE, modRevision: 0, createRevision: 0 };

/**
 * Makes the watcher read the keys again: the watch skipped an event, or a batch was trimmed during a read.
 */
class MissedEvents extends Error {}

export class EtcdWatcher {
  /** The batches that have been seen and are still in etcd, by key and in log order. Trimmer uses them. */
  locations = new Map<string, BatchLocation>();
  /** The appends of this process that have not been seen in the log yet, by batch key. */
  readonly expected = new Map<string, OwnAppend>();
  readonly #client: EtcdClient;
  readonly #waiters = new Conditions();
  readonly #observer: Observer | undefined;
  readonly #stopping = new AbortController();
  #listener!: ClusterListener;
  /** The listener already has every batch that ends at or below this position. */
  #from: Position = 0;
  /** The part of the log that has been delivered to the listener or skipped. */
  #seen: SeenLog = { base: NO_BASE, batches: 0, position: 0, key: undefined, revision: 0 };
  /** The last put of `head`, which gives the number of the batch with the same revision. */
  #announced = { revision: 0, number: 0 };
  #alive: ReadonlyMap<number, string> | undefined;
  #lastEventMs = 0;
  /**
   * Cancels the watch, and is set only while there is one. If `isSilent`, the member failed to send an
   * expected event, and the client switches to another member.
   */
  #endWatch: ((isSilent?: boolean) => void) | undefined;
  #isCheckingStall = false;

  constructor(client: EtcdClient, observer?: Observer) {
    this.#observer = observer;
    this.#client = client;
  }

  /** One past the last entry that the listener has received. */
  get position(): Position {
    return this.#seen.position;
  }

  get base(): KnownBase {
    return this.#seen.base;
  }

  /**
   * The comparisons that guard every append and trim. They fail if the log has been trimmed since the
   * watcher last saw its base, or if etcd was restored to a different history.
   */
  get guards(): Comparison[] {
    const { base: key } = this.#client.keys;
    const { base, batches, key: last, revision } = this.#seen;
    const baseIsUnchanged = { target: Target.MOD, key, modRevision: base.modRevision };
    if (last === undefined || batches <= base.batches) return [baseIsUnchanged];
    return [baseIsUnchanged, { target: Target.CREATE, key: last, createRevision: revision }];
  }

  /**
   * Reads the current end of the log. If that end is behind what has been delivered, either etcd was restored
   * and the call rejects, or the response was stale and the call reads again.
   */
  async readMark(requestOptions: RequestOptions): Promise<LogEnd> {
    const { batches, base } = this.#seen;
    const mark = await readMark(this.#client, requestOptions);
    if (mark.batches >= batches && mark.baseRevision >= base.modRevision) return mark;
    await this.#checkHistory();
    return this.readMark(requestOptions);
  }

  divergedError(): TangoError {
    const reason = 'it was restored from a snapshot, or a different cluster is responding';
    const text = `etcd no longer has data that this process has read: ${reason}. Open the log again`;
    return new TangoError('ERR_CLUSTER', `${text}: prefix=${this.#client.keys.prefix}`);
  }

  /** Starts following. See ClusterLog.follow() for `from`. */
  start(listener: ClusterListener, from: Position = 0): void {
    this.#listener = listener;
    this.#from = from;
    void this.#run();
    void this.#checkWhenQuiet();
  }

  /**
   * Resolves once everything up to the mark has been delivered, and rejects after `timeoutMs`. It compares
   * batch counts rather than revisions, because a watch may skip batches and continue.
   */
  async reach(mark: LogEnd, timeoutMs: number, keepsAlive = true): Promise<void> {
    const reached = this.#waiters.once(() => this.#hasReached(mark), timeoutMs, keepsAlive);
    if (!this.#isCheckingStall) void this.#checkForStall();
    if (await reached) return;
    throw new EtcdFailure('unknown', 'etcd has the data, but did not deliver it in time');
  }

  /**
   * Reports that this process has appended batch number `number`. If all earlier batches have been
   * delivered, the batch is delivered at once, because the response arrives sooner than the watch event.
   * The event is later recognized by its revision, and ignored. The batch may overtake an earlier trim or
   * deletion event, which is harmless. If there is no watch, the watcher is reading the keys, and that
   * read delivers the batch.
   */
  appended(key: string, revision: number, number: number, bytes: Uint8Array): void {
    const batch = this.#client.keys.batchOf(key);
    const isNext = number === this.#seen.batches + 1;
    if (batch === undefined || this.#endWatch === undefined || !isNext) return;
    this.#deliver(batch, revision, bytes);
  }

  /** Stops delivering events. Waiting calls reject with `error`. */
  stop(error: Error): void {
    this.#stopping.abort();
    this.#endWatch?.();
    this.#waiters.fail(error);
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    for (let failures = 0; !signal.aborted; failures++) {
      const sinceMs = monotonicMs();
      try {
        await this.#watch((await this.#catchUp()) + 1);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof TangoError) return this.#end(error);
        // Any other error is a bug in the watcher or in the listener.
        if (!(error instanceof MissedEvents || error instanceof EtcdFailure)) throw error;
      }
      if (this.#lastEventMs > sinceMs) failures = 0;
      await unrefDelay(Math.min(PAUSE_MS * 2 ** failures, PAUSE_MS_MAX), signal);
    }
  }

  /** Reads the log's keys, and delivers what the listener lacks. Returns the revision that was read. */
  async #catchUp(): Promise<number> {
    const isFirst = this.#alive === undefined;
    const known = isFirst ? undefined : this.#seen.batches;
    const contents = await readContents(this.#client, known);
    const { revision, base, batches, alive, raisedLimit, stored } = contents;
    if (!isFirst) await this.#checkHistory();
    if (this.#stopping.signal.aborted) throw new MissedEvents();
    this.#deliverProcesses(alive, revision);
    if (raisedLimit !== undefined) this.#listener.limitRaised(raisedLimit);
    this.#rebase(base, true);
    // The history has been checked above, so a lower count means that the response was stale.
    if (batches < this.#seen.batches) throw new MissedEvents();
    if (stored !== undefined) await this.#deliverMissing(stored, batches);
    return revision;
  }

  /** Delivers the stored batches that have not been seen. `batches` is the number ever appended. */
  async #deliverMissing(stored: readonly StoredBatch[], batches: number): Promise<void> {
    const missing = stored.filter(({ revision }) => revision > this.#seen.revision);
    this.#rebuildLocations(stored.slice(0, stored.length - missing.length));
    if (this.#seen.batches + missing.length !== batches) {
      const text = `batches=${batches - this.#seen.batches} found=${missing.length}`;
      throw new TangoError(
        'ERR_CORRUPT',
        `batches of the log are missing in etcd: ${text}; restore a backup`,
      );
    }
    while (missing.length > 0 && this.#seen.position + missing[0].entries <= this.#from) {
      const next = missing.shift()!;
      this.#advancePast(next, next.revision);
    }
    for await (const [batch, bytes] of readBatches(this.#client, missing)) {
      if (bytes === undefined || this.#stopping.signal.aborted) throw new MissedEvents();
      this.#deliver(batch, batch.revision, bytes);
      await this.#listener.ready?.();
    }
  }

  async #checkHistory(): Promise<void> {
    if (!(await continuesFrom(this.#client, this.#seen))) throw this.divergedError();
  }

  /**
   * Rebuilds `locations` from the batches that are still in etcd and need no delivery. They include trimmed
   * batches that were left behind by a process that died in the middle of a trim.
   */
  #rebuildLocations(delivered: readonly StoredBatch[]): void {
    const known = this.locations;
    this.locations = new Map();
    const { position: end, batches: number } = this.#seen.base;
    for (const { key, revision } of delivered) {
      this.locations.set(key, known.get(key) ?? { revision, end, number });
    }
  }

  /** Watches the log's keys. Resolves if the watcher cancels the watch, and rejects if it ends otherwise. */
  #watch(startRevision: number): Promise<void> {
    return new Promise((resolve, reject) => {
      let stream: GrpcStream | undefined;
      let isOver = false;
      const end = (error?: unknown): void => {
        stream?.cancel();
        if (isOver) return;
        isOver = true;
        this.#endWatch = undefined;
        if (error === undefined) resolve();
        else reject(error);
      };
      this.#endWatch = (isSilent) => {
        if (isSilent && stream !== undefined) this.#client.avoid(stream.endpoint);
        end();
      };
      const message = (bytes: Buffer): void => {
        try {
          if (!isOver) this.#onWatchResponse(bytes, startRevision);
        } catch (error) {
          end(error);
        }
      };
      const ended = (failure = new EtcdFailure('unknown', 'the watch ended')) => end(failure);
      // Without `fragment`, etcd may send a thousand batches in one message.
      const create = { ...this.#client.keys.watched, startRevision, fragment: true };
      void this.#client.open(WATCH_KEYS, { create }, { message, ended }).then((opened) => {
        stream = opened;
        if (isOver) end();
      });
    });
  }

  #onWatchResponse(bytes: Buffer, startRevision: number): void {
    const { canceled, cancelReason, events } = decode(WATCH_KEYS.response, bytes);
    if (canceled) {
      // The token may have expired: etcd reports that as a lack of permission.
      this.#client.forgetToken();
      throw new EtcdFailure('refused', `watch cancelled: ${cancelReason}`);
    }
    for (const { type, kv } of events) {
      // A lagging member may send events from before the start revision.
      if (kv && kv.modRevision >= startRevision) this.#onEvent(kv, type === EventType.DELETE);
    }
  }

  #onEvent(found: KeyValue, isDeleted: boolean): void {
    this.#lastEventMs = monotonicMs();
    const { key, modRevision } = found;
    const { keys } = this.#client;
    const process = keys.processOf(key);
    if (process !== undefined) {
      const alive = new Map(this.#alive);
      if (isDeleted) alive.delete(process);
      else alive.set(process, Buffer.from(found.value).toString());
      this.#deliverProcesses(alive, modRevision);
    } else if (key === keys.base) {
      this.#rebase(isDeleted ? undefined : baseOf(found), false);
    } else if (key === keys.head) {
      this.#announced = { revision: modRevision, number: found.version };
    } else if (isDeleted) {
      this.locations.delete(key);
    } else if (key === keys.limit) {
      const meta = decodeMeta(found.value);
      if (meta !== undefined) this.#listener.limitRaised(meta.logBytes);
    } else {
      const batch = keys.batchOf(key);
      if (batch === undefined || modRevision <= this.#seen.revision) return;
      const { revision, number } = this.#announced;
      if (revision !== modRevision || number !== this.#seen.batches + 1) throw new MissedEvents();
      this.#deliver(batch, modRevision, found.value);
    }
  }

  #deliver(batch: BatchKey, revision: number, bytes: Uint8Array): void {
    const position = this.#seen.position;
    this.#advancePast(batch, revision);
    this.#lastEventMs = monotonicMs();
    const append = this.expected.get(batch.key);
    this.expected.delete(batch.key);
    this.#listener.batch(position, batch.entries, bytes, append?.own);
    append?.end(position);
    this.#waiters.check();
  }

  /** Adds the batch to the part of the log that has been seen, without delivering it. */
  #advancePast({ key, entries }: BatchKey, revision: number): void {
    const { base, batches, position } = this.#seen;
    const [number, end] = [batches + 1, position + entries];
    this.#seen = { base, batches: number, position: end, key, revision };
    this.locations.set(key, { revision, end, number });
  }

  #deliverProcesses(alive: ReadonlyMap<number, string>, revision: number): void {
    const known = this.#alive;
    this.#alive = alive;
    const isUnchanged =
      known?.size === alive.size &&
      [...alive].every(([process, published]) => known.get(process) === published);
    if (isUnchanged) return;
    this.#listener.processes(alive);
    this.#observer?.onProcesses(alive, revision);
  }

  /**
   * Applies a new base, and reports the trim to the listener.
   *
   * @param maySkip Whether the base may skip batches that have not been delivered. This is true only when
   *   the keys have been read, which proves that those batches are gone.
   */
  #rebase(base: KnownBase | undefined, maySkip: boolean): void {
    const known = this.#seen.base;
    const isRecreated = known.createRevision > 0 && base?.createRevision !== known.createRevision;
    if (base === undefined || isRecreated) {
      const text = `the log was deleted from etcd: prefix=${this.#client.keys.prefix}`;
      throw new TangoError('ERR_CLUSTER', text);
    }
    if (base.modRevision <= known.modRevision) return;
    // A migrated log may start above position 0 although no batch has been trimmed.
    const isUnseen = base.batches > this.#seen.batches || base.position > this.#seen.position;
    if (isUnseen && !maySkip) throw new MissedEvents();
    for (const [key, append] of this.expected) {
      append.mayBeSkipped ||= isUnseen;
      // A failed append was conditional on the old base, so its batch can no longer arrive.
      if (append.isSettled) this.expected.delete(key);
    }
    if (isUnseen) {
      const { position, batches, revision } = base;
      this.#seen = { base, batches, position, key: undefined, revision };
      this.#listener.skippedTo(base.position);
    } else {
      this.#seen = { ...this.#seen, base };
      if (base.batches > known.batches) this.#listener.trimmed(base.position);
    }
    this.#waiters.check();
  }

  #hasReached({ batches, baseRevision }: LogEnd): boolean {
    return this.#seen.batches >= batches && this.#seen.base.modRevision >= baseRevision;
  }

  #end(error: TangoError): void {
    this.stop(error);
    this.#observer?.ended();
    this.#listener.ended(error);
  }

  /** While a caller waits in reach(), switches to another member whenever the watch is silent. */
  async #checkForStall(): Promise<void> {
    this.#isCheckingStall = true;
    while (this.#waiters.hasWaiters) {
      await unrefDelay(STALL_MS, this.#stopping.signal);
      const isSilent = monotonicMs() - this.#lastEventMs >= STALL_MS;
      if (this.#waiters.hasWaiters && isSilent) this.#endWatch?.(true);
    }
    this.#isCheckingStall = false;
  }

  /**
   * Checks a silent watch periodically. Silence can mean that nothing has happened, but also that the
   * member has stalled or is partitioned from the others.
   */
  async #checkWhenQuiet(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await unrefDelay(QUIET_MS, signal);
      if (this.#endWatch === undefined || monotonicMs() - this.#lastEventMs < QUIET_MS) continue;
      const mark = await this.readMark({ keepsAlive: false }).catch(() => undefined);
      await unrefDelay(STALL_MS, signal);
      if (mark !== undefined && !this.#hasReached(mark)) this.#endWatch?.(true);
    }
  }
}
