/**
 * Applies the store's batches to this process's memory. Every thread has a follower, and the first thread to
 * read a batch applies it, under the sequencer's lock:
 *
 *   the file ──▶ the replicas ──▶ the stream state and the tail
 *
 * So memory never has an entry that the file lacks, and there are no holes. The replicas are only a cache: if
 * they cannot accept an entry, the window mark moves past it, and threads read it from the file.
 *
 * If a thread dies while it holds the sequencer's lock, the sequencer is built again as usual, and the next
 * follower continues at its tail.
 */
import { STREAMS_PER_ENTRY_MAX } from '../../../actors/config.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { assert } from '../../../shared-memory/assert.ts';
import * as layout from '../../../shared-memory/entry-layout.ts';
import { processOf } from '../../../shared-memory/process-table.ts';
import { DIRECTORY_STREAM } from '../../../shared-memory/sequencer-layout.ts';
import type { StoreProgress } from '../../../shared-memory/store-progress.ts';
import { streamOfHeader } from '../../../shared-memory/stream-header.ts';
import { WAKE_ON_LOG, WAKE_STREAM_BITS } from '../../../shared-memory/view-table.ts';
import { WORD_BYTES } from '../../../shared-memory/words.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { Position } from '../../log/log-entry.ts';
import { applyForcedTrim, noteStoredTrim, trimMissingPrefix } from '../../log/trims.ts';
import {
  BATCH_HEADER_BYTES,
  type BatchReader,
  type FoundBatch,
  type RecordVisitor,
} from '../format/batch.ts';
import type { BatchCursor, BatchVisitor } from '../format/batch-cursor.ts';
import { StoreReplaced } from '../format/segment-writer.ts';

/** A cursor that is this many positions behind the tail skips the batches that other threads have applied. */
const JUMP_POSITIONS_MIN = 8;
/** How many times to try the sequencer's lock. This spins several times as long as applying a batch takes. */
const LOCK_ATTEMPTS_MAX = 2000;
/**
 * The most bytes in each replica, with and without `cacheBytes`. The maintainer drops entries only after it
 * has caught up and synced the file, which can take as long as another process's whole checkpoint.
 */
const [HELD_BYTES_MAX, DEFAULT_HELD_BYTES_MAX] = [16 * 2 ** 20, 128 * 2 ** 20];

export class StoreFollower implements BatchVisitor, RecordVisitor {
  readonly #client: LogClient;
  readonly #progress: StoreProgress;
  readonly #cursor: BatchCursor;
  /** Makes the file durable. */
  readonly #syncFile: () => void;
  /** The current entry's streams, and scratch space for the sequencer's headers. */
  readonly #streams = Array.from({ length: STREAMS_PER_ENTRY_MAX }, () => 0);
  readonly #grantedHeaders: Int32Array;
  /** The batch in progress, and the reader that holds it. */
  #batch!: FoundBatch;
  #reader!: BatchReader;
  /** The wake-up mask (see ViewTable) of the entries that were applied since the last wake-up. */
  #news = 0;

  constructor(client: LogClient, cursor: BatchCursor, syncFile: () => void) {
    const { storeProgress, sequencer } = client.memory;
    assert(storeProgress !== undefined, 'a shared store must have a progress record');
    this.#client = client;
    this.#progress = storeProgress;
    this.#cursor = cursor;
    this.#syncFile = syncFile;
    this.#grantedHeaders = new Int32Array(STREAMS_PER_ENTRY_MAX * sequencer.headerWords);
  }

  /**
   * Applies the batches that are new in the file. Returns true if this process now has every entry that was
   * in the file when the call began. Returns false instead of waiting for the sequencer, but may sync the
   * file before it applies a trim. Throws ERR_CORRUPT, ERR_UNSUPPORTED, StoreReplaced and system errors.
   */
  tryFollow(): boolean {
    const cursor = this.#cursor;
    const { sequencer } = this.#client.memory;
    let tail = 0;
    let isUnrecorded = false;
    if (cursor.last.number === 0 || !sequencer.isTail(cursor.mark)) {
      isUnrecorded = this.#progress.unrecordedProcess() !== 0;
      tail = sequencer.tail();
      if (cursor.last.number === 0 || tail - cursor.mark >= JUMP_POSITIONS_MIN)
        cursor.tryJump(this.#progress.cursor(), tail);
    }
    const { number } = cursor.last;
    const isAtEnd = cursor.advance(this);
    // Every position below the tail was in the file BEFORE the cursor began to read, except for the junk
    // that a full disk has prevented the first process from writing.
    const lacksOnlyJunk = isUnrecorded && cursor.mark + cursor.last.window === tail;
    if (isAtEnd && cursor.mark < tail && !lacksOnlyJunk) throw new StoreReplaced();
    if (cursor.last.number !== number) this.publish();
    return isAtEnd;
  }

  /** Tells the other threads how far this one has got, and wakes those that wait for the new entries. */
  publish(): void {
    this.#progress.setCursor(this.#cursor.offset);
    if (this.#news !== 0) this.#client.memory.views.wakeWaiters(this.#news);
    this.#news = 0;
  }

  /** Begins a flight and takes the sequencer's lock. Returns false if the sequencer is not available. */
  tryLock(): boolean {
    const client = this.#client;
    const { sequencer } = client.memory;
    client.enter();
    for (let i = 0; i < LOCK_ATTEMPTS_MAX; i++) {
      if (!sequencer.tryLock(client.incarnation)) continue;
      sequencer.holdsLock = true;
      if (sequencer.serves(client.map.epoch)) return true;
      this.unlock(true);
      return false;
    }
    client.exit();
    return false;
  }

  /** @param isIntact False if an unexpected error may have left the stream state half updated. */
  unlock(isIntact: boolean): void {
    const { memory, incarnation } = this.#client;
    if (isIntact) {
      memory.sequencer.unlock();
      memory.sequencer.holdsLock = false;
    } else memory.sequencer.recover(incarnation);
    this.#client.exit();
  }

  /** Applies the header fields of a batch. Several threads may do so for the same batch, in any order. */
  applyHeader(batch: FoundBatch, previous: FoundBatch): void {
    const { memory } = this.#client;
    if (batch.threads !== previous.threads)
      memory.processes?.raiseNewest(batch.number, processOf(batch.threads));
    if (batch.trimMark !== previous.trimMark) noteStoredTrim(memory, batch.trimMark);
    if (batch.isTrimForced === true) applyForcedTrim(memory, batch.trimMark, this.#syncFile);
  }

  /** Makes threads read `position` as trimmed. `batch` records the trim. */
  applyTrim(position: Position, batch: FoundBatch): void {
    const { sharedFile } = this.#client.memory;
    if (sharedFile.trimsBatch() < batch.number) this.#syncFile();
    // Readers of the file consult its trim records, so there is no need to change the replicas.
    sharedFile.recordTrims(batch.number, batch.first);
    this.#evictBelow(position + 1);
  }

  // The methods of BatchVisitor.

  tail(): Position {
    return this.#client.memory.sequencer.tail();
  }

  visit(batch: FoundBatch, reader: BatchReader, at: number): boolean {
    this.applyHeader(batch, this.#cursor.last);
    this.#batch = batch;
    this.#reader = reader;
    if (batch.positions === 0) {
      reader.records(at, batch, this);
      return true;
    }
    if (batch.first + batch.positions <= this.tail()) return true;
    if (!this.tryLock()) return false;
    let isIntact = false;
    try {
      reader.records(at, batch, this);
      isIntact = true;
    } catch (error) {
      isIntact = error instanceof TangoError;
      throw error;
    } finally {
      this.unlock(isIntact);
    }
    return true;
  }

  skipTo(trimMark: Position): boolean {
    const { sequencer, views } = this.#client.memory;
    if (!this.tryLock()) return false;
    let isIntact = false;
    try {
      if (sequencer.tail() < trimMark) {
        trimMissingPrefix(this.#client.memory, trimMark);
        this.#evictBelow(trimMark);
        this.#mayHaveDropped(trimMark);
        sequencer.resetStreams(trimMark);
        sequencer.setTail(trimMark);
      }
      isIntact = true;
    } finally {
      this.unlock(isIntact);
    }
    views.wakeWaiters();
    return true;
  }

  /**
   * A lost batch may have forced a trim. This overrides no pin of a running process, because segments are
   * reused only below the trim marks of all processes that are not frozen.
   */
  trimTo(trimMark: Position): void {
    trimMissingPrefix(this.#client.memory, trimMark);
  }

  // The methods of RecordVisitor.

  /** Applies an entry of the file, unless this process has it already. Needs the sequencer's lock. */
  entry(position: Position, _from: Uint8Array, offset: number, bytes: number): void {
    this.place(position, this.#reader.words, offset / WORD_BYTES, bytes);
  }

  /** Like entry(), for an entry at word `base` of `words`. */
  place(position: Position, words: Int32Array, base: number, bytes: number): void {
    const { lanes, memory, space } = this.#client;
    const { sequencer } = memory;
    if (!sequencer.isTail(position)) return;
    const countWord = words[base + layout.STREAM_COUNT_WORD];
    const count = countWord & layout.STREAM_COUNT_MASK;
    const streams = this.#streams;
    this.#news |= WAKE_ON_LOG;
    for (let i = 0; i < count; i++) {
      const stream = streamOfHeader(
        words,
        base + layout.ENTRY_HEADER_WORDS + i * sequencer.headerWords,
      );
      streams[i] = stream;
      this.#news |= 1 << (stream % WAKE_STREAM_BITS);
      if (stream === DIRECTORY_STREAM) this.#mayHaveDropped(position + 1);
    }
    if (!sequencer.hasCapacityForAll(streams, count)) {
      const text = 'this process has reached the maximum number of streams; open the log again';
      throw new TangoError('ERR_TOO_MANY_STREAMS', text);
    }
    if (this.#isFull() || !lanes.placeEncoded(position, words, base, bytes))
      this.#evictBelow(position + 1);
    const kind = countWord >>> layout.ENTRY_KIND_SHIFT;
    // The only system entries in a store are checkpoints of the stream state. One process's is enough.
    if (kind === layout.EntryKind.SYSTEM) sequencer.raiseCheckpointPosition(position);
    else if (kind === layout.EntryKind.APPLICATION) memory.usage.raiseAppendedEnd(position + 1);
    const granted = sequencer.grantNext(streams, count, this.#grantedHeaders);
    assert(granted === position, 'only the holder of the lock advances the tail');
    space.add(BATCH_HEADER_BYTES + words[base + layout.PAYLOAD_BYTES_WORD], count);
  }

  /** Skips positions without an entry, such as junk. Only recovery records them. */
  absent(position: Position, count: number): void {
    const { sequencer } = this.#client.memory;
    if (position + count <= sequencer.tail()) return;
    this.#evictBelow(position + count);
    sequencer.setTail(position + count);
  }

  trimmed(position: Position): void {
    this.applyTrim(position, this.#batch);
  }

  #isFull(): boolean {
    const { usage, fileUsage, sizes } = this.#client.memory;
    const held = usage.total() - (this.#progress.droppedTotal() || fileUsage.openedTotal());
    return held > (sizes.cacheBytes === undefined ? DEFAULT_HELD_BYTES_MAX : HELD_BYTES_MAX);
  }

  /** Makes threads read the positions below `end` from the file. Call it BEFORE the tail passes them. */
  #evictBelow(end: Position): void {
    const { sequencer } = this.#client.memory;
    sequencer.raiseWindowMark(end);
    sequencer.raiseDecidedMark(end);
  }

  /** Makes threads play the log up to `end` before their next change, which may be for a dropped object. */
  #mayHaveDropped(end: Position): void {
    this.#progress.raiseDirectoryEnd(end);
    this.#client.memory.threads.notice();
  }
}
