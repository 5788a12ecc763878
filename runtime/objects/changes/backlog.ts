/**
 * With `cacheBytes`, weighs the changes that all threads and processes append while a table is being replaced
 * (protocol.md#backlog). They stay in memory until that work is done, so pacing.ts stalls at their limit.
 *
 * Only playback shows the changes and checkpoints of other writers, and makes an interim checkpoint due. A
 * thread that never reads would not play the log, so its own appends make it play in the background.
 */
import { APPENDED_BYTES } from '../../../actors/thread-counters.ts';
import { backlogBytesMax } from '../base/table-state.ts';
import type { ThreadContext } from '../playback/thread-context.ts';
import { type Procedure, pause } from '../records/log.ts';
import { type ObjectId, type RecordBatch, RecordKind, type Update } from '../records/record.ts';

export interface BacklogContext extends Pick<ThreadContext, 'client' | 'host' | 'playback'> {
  readonly largeViews: { readonly mayNeedTables: boolean; has(object: ObjectId): boolean };
  /**
   * Whether this thread has large views, and is writing a checkpoint, trimming or rebasing. With
   * `cacheBytes`, the checkpoints of other threads and processes count too.
   */
  isReplacing(): boolean;
}

/** A change weighs 1, plus 1 for this many bytes. */
const BYTES_PER_WEIGHT = 1024;
/** A thread plays the log after it has appended this many bytes. */
const PLAY_BYTES = 256 * 1024;

export function weightOf({ head, end }: Update): number {
  return 1 + (end - head) / BYTES_PER_WEIGHT;
}

export class Backlog {
  /** Whether the playback of this class is in progress. Read-only outside this class. */
  isPlaying = false;
  readonly #context: BacklogContext;
  readonly #weightMax: number;
  #weight = 0;
  /** The value of this thread's appended bytes at which it plays again. */
  #playsAt = PLAY_BYTES;

  constructor(context: BacklogContext, cacheBytes: number) {
    this.#context = context;
    this.#weightMax = backlogBytesMax(cacheBytes) / BYTES_PER_WEIGHT;
  }

  /** Call at a mark, whose checkpoint has the earlier changes, and when there is no work. */
  clear(): void {
    this.#weight = 0;
  }

  /** Adds a change of this thread. It weighs more as the limit nears, and infinitely much at the limit. */
  add(update: Update): number {
    const weight = weightOf(update);
    this.#weight += weight;
    return weight / Math.max(0, 1 - this.#weight / this.#weightMax);
  }

  /** Adds the changes in an entry of another thread. */
  onPlayed({ records }: RecordBatch): void {
    if (!this.#context.isReplacing()) return;
    for (const record of records) {
      if (record.kind !== RecordKind.UPDATE && record.kind !== RecordKind.COMMIT) continue;
      for (const update of record.kind === RecordKind.UPDATE ? [record] : record.updates)
        if (this.#context.largeViews.has(update.object)) this.#weight += weightOf(update);
    }
  }

  /** Call for each change. */
  playIfDue(): void {
    const appendedBytes = this.#context.client.counters.own[APPENDED_BYTES];
    if (appendedBytes < this.#playsAt) return;
    this.#playsAt = appendedBytes + PLAY_BYTES;
    // The view that this thread changes may have become large in the entries that it has not played.
    if (this.#context.largeViews.mayNeedTables) this.#play();
  }

  /** Call while a result waits. The thread would otherwise miss the end of another process's checkpoint. */
  poll(): void {
    if (this.#context.isReplacing() && this.#context.client.trySync()) this.#play();
  }

  #play(): void {
    const { client, host, playback } = this.#context;
    if (this.isPlaying || playback.isCurrent) return;
    this.isPlaying = true;
    // The next read reports an error.
    const ended = (): void => void (this.isPlaying = false);
    client.run(this.#catchUp(), { done: ended, failed: ended });
    host.kick();
  }

  *#catchUp(): Procedure<void> {
    // Yield FIRST, so that the views do not change within the caller's call.
    yield* pause(0);
    yield* this.#context.playback.catchUp();
  }
}
