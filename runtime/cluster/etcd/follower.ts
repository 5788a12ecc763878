/**
 * Follows the log: reads what is there, then watches what comes, and begins anew whenever a watch ends or
 * may have missed something.
 *
 * A watch of etcd may skip events without a word: before 3.4.31 and 3.5.13 one that was slow while its next
 * revision was compacted (etcd's issue 17529). One batch less, and all positions from there on would be
 * wrong. So each append also puts the key `head`, whose version thereby counts the batches, and a follower
 * sees whether it has them all.
 */
import { Conditions } from '../../../actors/conditions.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { monotonicMs, unheldDelay } from '../../../shared-memory/real-time.ts';
import type { Position } from '../../log/log-entry.ts';
import type { ClusterListener, OwnBatch } from '../cluster-log.ts';
import {
  baseOf,
  type Found,
  goesOnFrom,
  type KeptBatch,
  type KnownBase,
  type Mark,
  type Past,
  readBatches,
  readContents,
  readMark,
} from './catch-up.ts';
import type { EtcdClient, Patience } from './etcd-client.ts';
import { EtcdFailure } from './etcd-failure.ts';
import { type Comparison, EventType, Target, WATCH_KEYS } from './etcd-messages.ts';
import type { GrpcStream } from './grpc-connection.ts';
import { type BatchName, decodeMeta, FIRST_BASE } from './log-keys.ts';
import { decode } from './protobuf.ts';

export interface Place {
  readonly revision: number;
  /** One past its last entry. */
  readonly end: Position;
  /** Which one it is, of all that there have ever been; from 1. */
  readonly number: number;
}

/** A batch that this process appends, and has not seen in the log yet. */
export interface OwnAppend {
  readonly own: OwnBatch;
  /** The caller knows how it ended. After a failure the batch may still come. */
  isOver: boolean;
  /** Batches were trimmed that this process has not seen: this may be one of them. */
  mayBePassed: boolean;
  end(result: Position | EtcdFailure): void;
}

/** What the log itself has to know. `revision`: at which these processes were alive. */
interface Observer {
  saw(alive: ReadonlyMap<number, string>, revision: number): void;
  ended(): void;
}

/** Etcd has what a caller waits for, and nothing comes for so long: another member may do better. */
const STALL_MS = 500;
/** After such a silence, the follower asks whether there was nothing to hear. */
const QUIET_MS = 5000;
const PAUSE_MS = 20;
const PAUSE_MS_MAX = 2000;
const NO_BASE: KnownBase = { ...FIRST_BASE, modRevision: 0, createRevision: 0 };

/** A watch has left something out, or what was to be read has been trimmed: the follower begins anew. */
class Missed extends Error {}

export class Follower {
  places = new Map<string, Place>();
  /** By key. */
  readonly expected = new Map<string, OwnAppend>();
  readonly #client: EtcdClient;
  readonly #waiters = new Conditions();
  readonly #observer: Observer | undefined;
  readonly #stopping = new AbortController();
  #listener!: ClusterListener;
  /** The listener has every batch that ends there or below. */
  #from: Position = 0;
  /** What the listener has got, or has skipped. */
  #past: Past = { base: NO_BASE, batches: 0, position: 0, key: undefined, revision: 0 };
  /** What `head` says about the batch that comes with it. */
  #announced = { revision: 0, number: 0 };
  #alive: ReadonlyMap<number, string> | undefined;
  #heardMs = 0;
  /** Set while there is a watch. `isSilent`: its member should have sent something, and is avoided. */
  #endWatch: ((isSilent?: boolean) => void) | undefined;
  #looksForStall = false;

  constructor(client: EtcdClient, observer?: Observer) {
    this.#observer = observer;
    this.#client = client;
  }

  /** One past the last entry that the listener has got. */
  get position(): Position {
    return this.#past.position;
  }

  get base(): KnownBase {
    return this.#past.base;
  }

  /** What every change of the log requires: it holds unless etcd was restored to another past. */
  get holds(): Comparison[] {
    const { base: key } = this.#client.keys;
    const { base, batches, key: last, revision } = this.#past;
    const begins = { target: Target.MOD, key, modRevision: base.modRevision };
    if (last === undefined || batches <= base.batches) return [begins];
    return [begins, { target: Target.CREATE, key: last, createRevision: revision }];
  }

  /** How far the log has come by now. Rejects if it does not go on from what was told here. */
  async readMark(patience: Patience): Promise<Mark> {
    const { batches, base } = this.#past;
    const mark = await readMark(this.#client, patience);
    if (mark.batches >= batches && mark.base >= base.modRevision) return mark;
    await this.#checkPast();
    return this.readMark(patience);
  }

  anotherPast(): TangoError {
    const why = 'it was restored from a snapshot, or another cluster answers';
    const text = `etcd does not have what this process has read from it: ${why}. Open the log again`;
    return new TangoError('ERR_CLUSTER', `${text}: prefix=${this.#client.keys.prefix}`);
  }

  /** `from`: as ClusterLog.follow has it. */
  start(listener: ClusterListener, from: Position = 0): void {
    this.#listener = listener;
    this.#from = from;
    void this.#run();
    void this.#lookWhenQuiet();
  }

  /** Resolves once all up to the mark was told. By count: a watch may skip batches and go on. */
  async reach(mark: Mark, timeoutMs: number, isHeld = true): Promise<void> {
    const reached = this.#waiters.once(() => this.#has(mark), timeoutMs, isHeld);
    if (!this.#looksForStall) void this.#lookForStall();
    if (await reached) return;
    throw new EtcdFailure('unknown', 'etcd has it, but it has not come back in time');
  }

  /**
   * This process has appended the batch, the `number`-th of all. If those before were told, it is told at
   * once, since the watch needs longer than the answer; the watch's own event is recognised by its revision.
   * A trim or an end that the watch still has to bring may as well come after the batch. While the log is
   * being read, the reading tells the batch.
   */
  appended(key: string, revision: number, number: number, bytes: Uint8Array): void {
    const batch = this.#client.keys.batchOf(key);
    const isNext = number === this.#past.batches + 1;
    if (batch === undefined || this.#endWatch === undefined || !isNext) return;
    this.#tell(batch, revision, bytes);
  }

  /** The listener gets nothing more; waiting calls reject with `error`. */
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
        await this.#follow((await this.#catchUp()) + 1);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof TangoError) return this.#end(error);
        // Any other error is a mistake, here or in the listener.
        if (!(error instanceof Missed || error instanceof EtcdFailure)) throw error;
      }
      if (this.#heardMs > sinceMs) failures = 0;
      await unheldDelay(Math.min(PAUSE_MS * 2 ** failures, PAUSE_MS_MAX), signal);
    }
  }

  /** Tells everything up to the revision that it returns. */
  async #catchUp(): Promise<number> {
    const isFirst = this.#alive === undefined;
    const known = isFirst ? undefined : this.#past.batches;
    const contents = await readContents(this.#client, known);
    const { revision, base, batches, alive, raisedLimit, kept } = contents;
    if (!isFirst) await this.#checkPast();
    if (this.#stopping.signal.aborted) throw new Missed();
    this.#tellProcesses(alive, revision);
    if (raisedLimit !== undefined) this.#listener.limitRaised(raisedLimit);
    this.#rebase(base, true);
    // The log does go on from there, so this is an answer from before.
    if (batches < this.#past.batches) throw new Missed();
    if (kept !== undefined) await this.#tellMissing(kept, batches);
    return revision;
  }

  async #tellMissing(kept: readonly KeptBatch[], batches: number): Promise<void> {
    const missing = kept.filter(({ revision }) => revision > this.#past.revision);
    this.#keepPlaces(kept.slice(0, kept.length - missing.length));
    if (this.#past.batches + missing.length !== batches) {
      const text = `batches=${batches - this.#past.batches} found=${missing.length}`;
      throw new TangoError('ERR_CORRUPT', `etcd has lost a part of the log: ${text}`);
    }
    while (missing.length > 0 && this.#past.position + missing[0].entries <= this.#from) {
      const next = missing.shift()!;
      this.#count(next, next.revision);
    }
    for await (const [batch, bytes] of readBatches(this.#client, missing)) {
      if (bytes === undefined || this.#stopping.signal.aborted) throw new Missed();
      this.#tell(batch, batch.revision, bytes);
      await this.#listener.ready?.();
    }
  }

  async #checkPast(): Promise<void> {
    if (!(await goesOnFrom(this.#client, this.#past))) throw this.anotherPast();
  }

  /** `told`: or trimmed, since a process that dies in the middle of a trim has not deleted all of them. */
  #keepPlaces(told: readonly KeptBatch[]): void {
    const known = this.places;
    this.places = new Map();
    const { position: end, batches: number } = this.#past.base;
    for (const { key, revision } of told) {
      this.places.set(key, known.get(key) ?? { revision, end, number });
    }
  }

  /** Watches the log's keys. Rejects unless the watch was ended here. */
  #follow(startRevision: number): Promise<void> {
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
          if (!isOver) this.#hearAll(bytes, startRevision);
        } catch (error) {
          end(error);
        }
      };
      const ended = (failure = new EtcdFailure('unknown', 'the watch has ended')) => end(failure);
      // Without fragments, a thousand batches may come in one message.
      const create = { ...this.#client.keys.followed, startRevision, fragment: true };
      void this.#client.open(WATCH_KEYS, { create }, { message, ended }).then((opened) => {
        stream = opened;
        if (isOver) end();
      });
    });
  }

  #hearAll(bytes: Buffer, startRevision: number): void {
    const { canceled, cancelReason, events } = decode(WATCH_KEYS.answer, bytes);
    if (canceled) {
      // Etcd treats a token that has expired as a user without rights.
      this.#client.forgetToken();
      throw new EtcdFailure('refused', `watch cancelled: ${cancelReason}`);
    }
    for (const { type, kv } of events) {
      // A member that is behind may send earlier events.
      if (kv && kv.modRevision >= startRevision) this.#hear(kv, type === EventType.DELETE);
    }
  }

  #hear(found: Found, isDeleted: boolean): void {
    this.#heardMs = monotonicMs();
    const { key, modRevision } = found;
    const { keys } = this.#client;
    const process = keys.processOf(key);
    if (process !== undefined) {
      const alive = new Map(this.#alive);
      if (isDeleted) alive.delete(process);
      else alive.set(process, Buffer.from(found.value).toString());
      this.#tellProcesses(alive, modRevision);
    } else if (key === keys.base) {
      this.#rebase(isDeleted ? undefined : baseOf(found), false);
    } else if (key === keys.head) {
      this.#announced = { revision: modRevision, number: found.version };
    } else if (isDeleted) {
      this.places.delete(key);
    } else if (key === keys.limit) {
      const meta = decodeMeta(found.value);
      if (meta !== undefined) this.#listener.limitRaised(meta.logBytes);
    } else {
      const batch = keys.batchOf(key);
      if (batch === undefined || modRevision <= this.#past.revision) return;
      const { revision, number } = this.#announced;
      if (revision !== modRevision || number !== this.#past.batches + 1) throw new Missed();
      this.#tell(batch, modRevision, found.value);
    }
  }

  #tell(batch: BatchName, revision: number, bytes: Uint8Array): void {
    const position = this.#past.position;
    this.#count(batch, revision);
    this.#heardMs = monotonicMs();
    const append = this.expected.get(batch.key);
    this.expected.delete(batch.key);
    this.#listener.batch(position, batch.entries, bytes, append?.own);
    append?.end(position);
    this.#waiters.look();
  }

  #count({ key, entries }: BatchName, revision: number): void {
    const { base, batches, position } = this.#past;
    const [number, end] = [batches + 1, position + entries];
    this.#past = { base, batches: number, position: end, key, revision };
    this.places.set(key, { revision, end, number });
  }

  #tellProcesses(alive: ReadonlyMap<number, string>, revision: number): void {
    const known = this.#alive;
    this.#alive = alive;
    const isSame =
      known?.size === alive.size && [...alive].every(([one, said]) => known.get(one) === said);
    if (isSame) return;
    this.#listener.processes(alive);
    this.#observer?.saw(alive, revision);
  }

  /** `mayPass`: what was trimmed unseen cannot be read any more. */
  #rebase(base: KnownBase | undefined, mayPass: boolean): void {
    const known = this.#past.base;
    const isOther = known.createRevision > 0 && base?.createRevision !== known.createRevision;
    if (base === undefined || isOther) {
      const text = `the log was deleted from etcd: prefix=${this.#client.keys.prefix}`;
      throw new TangoError('ERR_CLUSTER', text);
    }
    if (base.modRevision <= known.modRevision) return;
    // A log may also begin above 0 without any batch before.
    const isUnseen = base.batches > this.#past.batches || base.position > this.#past.position;
    if (isUnseen && !mayPass) throw new Missed();
    for (const [key, append] of this.expected) {
      append.mayBePassed ||= isUnseen;
      // An append that has failed required the old base, so its batch cannot come any more.
      if (append.isOver) this.expected.delete(key);
    }
    if (isUnseen) {
      const { position, batches, revision } = base;
      this.#past = { base, batches, position, key: undefined, revision };
      this.#listener.passed(base.position);
    } else {
      this.#past = { ...this.#past, base };
      if (base.batches > known.batches) this.#listener.trimmed(base.position);
    }
    this.#waiters.look();
  }

  #has({ batches, base }: Mark): boolean {
    return this.#past.batches >= batches && this.#past.base.modRevision >= base;
  }

  #end(error: TangoError): void {
    this.stop(error);
    this.#observer?.ended();
    this.#listener.ended(error);
  }

  async #lookForStall(): Promise<void> {
    this.#looksForStall = true;
    while (this.#waiters.isWaitedFor) {
      await unheldDelay(STALL_MS, this.#stopping.signal);
      const isSilent = monotonicMs() - this.#heardMs >= STALL_MS;
      if (this.#waiters.isWaitedFor && isSilent) this.#endWatch?.(true);
    }
    this.#looksForStall = false;
  }

  /** A member that stands still, or is cut off from the others, is as silent as one without news. */
  async #lookWhenQuiet(): Promise<void> {
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      await unheldDelay(QUIET_MS, signal);
      if (this.#endWatch === undefined || monotonicMs() - this.#heardMs < QUIET_MS) continue;
      const mark = await this.readMark({ isHeld: false }).catch(() => undefined);
      await unheldDelay(STALL_MS, signal);
      if (mark !== undefined && !this.#has(mark)) this.#endWatch?.(true);
    }
  }
}
