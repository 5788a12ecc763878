/**
 * How much of the log's memory is free for objects, and how much changes and checkpoints take.
 *
 * Behind that memory there is a reserve (UnitSizes). Changes have to leave room for the next checkpoint
 * without it, so it is for what they do not know: chunks that other threads have leased, changes that those
 * append meanwhile, and parts of a checkpoint whose writer has died.
 */

import { TangoError } from '../../../actors/tango-error.ts';
import { ENTRY_ALIGNMENT, entryFootprint } from '../../../shared-memory/entry-layout.ts';
import { alignUp } from '../../../shared-memory/words.ts';
import { type LogClient, type Position, type Procedure, pause } from '../records/log.ts';
import { BATCH_HEADER_BYTES, PART_OVERHEAD_BYTES } from '../records/record.ts';
import { CHANGE_BYTES_MAX } from '../values/value-limits.ts';
import { ENTRIES_PER_CHUNK, ENTRY_BYTES, RecordAppender } from './record-appender.ts';

/** Storage units reclaim trimmed memory in the background: how long to wait for that. */
const RECLAIM_MS_MAX = 1000;
const RECLAIM_PAUSE_MS = 1;
/** The reserve makes up for them, so that a log of few chunks has room for as much as a large one. */
const CHUNKS_USED_IN_PART = 2;
/** What a part takes in the record that names it. */
const POSITION_BYTES = 8;
/** An entry whose record names parts, without their positions. */
const LARGE_BYTES = BATCH_HEADER_BYTES + 1 + 8 + 4 + 4;
/** What an object takes in a checkpoint beside its state: the last part, and a section in the index. */
export const OBJECT_BYTES = ENTRY_BYTES + PART_OVERHEAD_BYTES + 96;

/** All sizes are in bytes of memory; where the log has several chains, they are sums over all of them. */
export class Room {
  /** All the memory there is, without the reserve. */
  readonly bytes: number;
  /** How many bytes of a record go into one part. */
  readonly partBytes: number;
  /** The part of the memory that only checkpoints, and changes that free memory, may use. */
  readonly headroom: number;
  readonly reserve: number;
  readonly changeBytesMax: number;
  readonly #client: LogClient;
  readonly #chunkBytes: number;
  /** What an entry with one part takes in memory. */
  readonly #partFootprint: number;

  constructor(client: LogClient) {
    this.#client = client;
    const { map, memory } = client;
    const { chunks } = memory.unit(map.units()[0]);
    this.#chunkBytes = chunks.chunkBytes;
    const payload = new RecordAppender(client).bytesMax;
    this.partBytes = Math.max(0, payload - PART_OVERHEAD_BYTES);
    this.#partFootprint = alignUp(payload + ENTRY_BYTES, ENTRY_ALIGNMENT);
    const chains = map.active.extents.length;
    const bytesPerChunk = Math.floor(this.#chunkBytes / this.#partFootprint) * this.#partFootprint;
    const reserve = Math.max(0, chunks.reserve - CHUNKS_USED_IN_PART);
    this.reserve = reserve * bytesPerChunk * chains;
    this.bytes = (chunks.count - reserve) * bytesPerChunk * chains;
    this.headroom = chunks.headroomBytes * chains;
    const { entryBytesMax } = memory.sizes;
    const inParts = Math.floor((entryBytesMax - LARGE_BYTES) / POSITION_BYTES) * this.partBytes;
    this.changeBytesMax = Math.max(
      entryBytesMax - BATCH_HEADER_BYTES,
      Math.min(CHANGE_BYTES_MAX, inParts),
    );
  }

  /** What is free now, or once everything below `trimmedTo` is trimmed. Below 0: the reserve is in use. */
  free(trimmedTo?: Position): number {
    return this.#free(undefined, trimmedTo) - this.reserve;
  }

  /** What this thread can write: as free(), with the reserve, but without what other threads have leased. */
  freeForCheckpoint(trimmedTo?: Position): number {
    return this.#free(this.#client.incarnation, trimmedTo);
  }

  /** Parts of a checkpoint that does not fit would be in the way of the next one. Throws ERR_LOG_FULL. */
  checkCheckpoint(needed: number): void {
    const free = this.freeForCheckpoint();
    if (needed > free) throw noRoomFor(`a checkpoint: needed=${needed}, free=${free}`);
  }

  #free(tenant: number | undefined, trimmedTo: Position | undefined): number {
    const { map, memory } = this.#client;
    const trimmed = trimmedTo === undefined ? [] : map.prefixAddresses(trimmedTo);
    const addresses = new Map(trimmed.map(({ unit, address }) => [unit, address]));
    let least = Number.POSITIVE_INFINITY;
    for (const { chain } of map.active.extents) {
      for (const unit of chain) {
        const { chunks } = memory.unit(unit);
        const below = addresses.get(unit) ?? 0;
        least = Math.min(least, chunks.roomFor(tenant, this.#partFootprint, below));
      }
    }
    return least * map.active.extents.length;
  }

  /** Ends when the memory of what was trimmed is free again. */
  *reclaimed(): Procedure<void> {
    const { context, memory } = this.#client;
    const end = context.now() + RECLAIM_MS_MAX;
    // Read each time: other threads trim meanwhile.
    const isLate = (): boolean => this.free(memory.sequencer.trimMark()) > this.free();
    while (isLate() && context.now() < end) yield* pause(RECLAIM_PAUSE_MS);
  }

  /** For the fullest storage unit, the part of its positions that are written and not trimmed. */
  partOfSlots(): number {
    const { map, memory } = this.#client;
    let most = 0;
    for (const unit of map.units()) {
      const { slots } = memory.unit(unit);
      most = Math.max(most, (slots.writtenLimit() - slots.watermark()) / slots.count);
    }
    return most;
  }

  /** What a record, or a state, takes if it is in parts. */
  ofParts(bytes: number): number {
    return Math.ceil(bytes / this.partBytes) * this.#partFootprint;
  }

  /** What a change in parts takes, with the entry that names them. */
  ofLarge(bytes: number, streams: number): number {
    const names = LARGE_BYTES + POSITION_BYTES * Math.ceil(bytes / this.partBytes);
    return this.ofParts(bytes) + this.ofEntry(names, streams);
  }

  /** What an entry takes, including what is lost at the end of a chunk. */
  ofEntry(payloadBytes: number, streams: number): number {
    const { backpointers } = this.#client.memory.sizes;
    const footprint = entryFootprint(payloadBytes, streams, backpointers);
    if (footprint <= this.#partFootprint) return footprint;
    return Math.ceil(this.#chunkBytes / Math.floor(this.#chunkBytes / footprint));
  }

  /** What a checkpoint takes if the states have these sizes. */
  ofCheckpoint(states: Iterable<number>): number {
    let parts = 0;
    let rest = 0;
    for (const bytes of states) {
      parts += Math.floor(bytes / this.partBytes) * this.#partFootprint;
      rest += (bytes % this.partBytes) + OBJECT_BYTES;
    }
    // Entries of different lengths leave a part of each chunk unused.
    const lost = ENTRIES_PER_CHUNK / (ENTRIES_PER_CHUNK - 1);
    return parts + this.#ofNames(parts) + Math.ceil(rest * lost) + this.#partFootprint;
  }

  /** What the records take that name these parts: if there are many, they are in parts themselves. */
  #ofNames(parts: number): number {
    const bytes = (parts / this.#partFootprint) * POSITION_BYTES;
    if (bytes <= this.partBytes || this.partBytes <= 2 * POSITION_BYTES) return 0;
    const names = this.ofParts(bytes);
    return names + this.#ofNames(names);
  }
}

export function noRoomFor(what: string): TangoError {
  return new TangoError('ERR_LOG_FULL', `the log has no room for ${what}`);
}
