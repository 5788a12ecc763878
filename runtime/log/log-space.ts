/** Counts the bytes that a thread appends, and tells how much space the log uses and has left. */
import type { LogMemory } from '../../actors/log-memory.ts';
import type { ProjectionMap } from '../../actors/projection.ts';
import { ENTRY_HEADER_BYTES } from '../../shared-memory/entry-layout.ts';
import { UNIT_BYTES_MAX } from '../../shared-memory/unit-memory.ts';
import { WORD_BYTES } from '../../shared-memory/words.ts';

/** Appends pause while this many bytes wait for the disk, until it has written half of them. */
const BACKLOG_BYTES_MAX = 4 * 1024 * 1024;
/** A thread adds its count to the shared total this many times for each step of LogUsage. */
const FLUSHES_PER_STEP = 8;
/** Half of the alignment: the average padding of an entry. */
const PADDING_BYTES = 4;
/** What an entry without streams takes beside its payload. */
export const ENTRY_BYTES = ENTRY_HEADER_BYTES + PADDING_BYTES;
/** Above this share of a unit, free space is counted in chunks: their unused ends begin to matter. */
const COUNTED_SHARE = 1 / 4;

interface SpaceClient {
  readonly memory: LogMemory;
  readonly map: ProjectionMap;
}

/** The numbers in a message about a limit. `used` and `free` add up to `max`, unless `used` exceeds it. */
export function describeSizes(needed: number, used: number, max: number): string {
  const [whole, most] = [Math.floor(used), Math.max(0, Math.floor(max))];
  return `needed=${Math.ceil(needed)}, free=${Math.max(0, most - whole)}, used=${whole}, max=${most}`;
}

/** All sizes are sums over the chains, and count one replica. */
export class LogSpace {
  /** The bytes of this thread's appends that have begun and not ended. */
  inFlight = 0;
  readonly #client: SpaceClient;
  readonly streamBytes: number;
  readonly flushBytes: number;
  /** Appended by this thread, and not yet in the shared total. */
  pending = 0;

  constructor(client: SpaceClient) {
    this.#client = client;
    this.streamBytes = client.memory.sequencer.headerWords * WORD_BYTES;
    this.flushBytes = client.memory.usage.step / FLUSHES_PER_STEP;
  }

  /** About the bytes that an entry takes, in memory and on disk. */
  footprint(payloadBytes: number, streams: number): number {
    return ENTRY_BYTES + streams * this.streamBytes + payloadBytes;
  }

  /** Counts an entry that this thread has put into the log. */
  add(payloadBytes: number, streams: number): void {
    this.pending += this.footprint(payloadBytes, streams);
    if (this.pending >= this.flushBytes) this.flush();
  }

  /** Adds this thread's count to the shared total, and pauses appends if the disk is too far behind. */
  flush(): void {
    if (this.pending === 0) return;
    const { sequencer, usage } = this.#client.memory;
    usage.add(this.pending, Math.max(0, sequencer.tail() - 1));
    this.pending = 0;
    if (this.#backlog() <= BACKLOG_BYTES_MAX || sequencer.isPaused()) return;
    const half = usage.positionBefore(BACKLOG_BYTES_MAX / 2) + 1;
    sequencer.pauseUntilDurable(Math.min(half, sequencer.tail()));
  }

  get chains(): number {
    return this.#client.map.active.extents.length;
  }

  /** What `logBytes` allows; Infinity for a store without a limit. A log in memory always has one. */
  get limit(): number {
    const { sizes, usage } = this.#client.memory;
    return Math.min(usage.limit(), sizes.hasWindow ? Infinity : UNIT_BYTES_MAX) * this.chains;
  }

  /** The most that the log can hold: its limit, or less if the memory or the disk has less. */
  capacity(): number {
    const { memory } = this.#client;
    if (memory.sizes.hasWindow) return Math.min(this.limit, this.used() + this.free());
    const { count, chunkBytes } = memory.unit(0).chunks;
    // A unit of the largest size counts in full, although its slots take a part of it.
    return Math.min(
      this.limit,
      (count * chunkBytes + memory.unit(0).chunks.chunkOffset(1)) * this.chains,
    );
  }

  /** Whether the disk allows less than the limit. */
  isBoundByDisk(): boolean {
    return this.#client.memory.sizes.hasWindow === true && this.used() + this.free() < this.limit;
  }

  /** For messages. */
  describeLimit(): string {
    const logBytes = this.#client.memory.usage.limit();
    const each = Number.isFinite(logBytes)
      ? `logBytes=${logBytes}`
      : `the ${this.capacity() / this.chains} bytes that a log in memory can have`;
    return this.chains === 1 ? each : `${each} for each of ${this.chains} chains`;
  }

  adviceOnLimit(): string {
    const { sizes, usage } = this.#client.memory;
    if (usage.limit() < UNIT_BYTES_MAX) return 'raise logBytes';
    return sizes.hasWindow ? 'open with logBytes: Infinity' : 'use a directory without logBytes';
  }

  /** How many positions the log can hold at once. */
  get positionsMax(): number {
    const { memory } = this.#client;
    return memory.sizes.hasWindow ? Infinity : memory.unit(0).slots.count * this.chains;
  }

  /** The bytes from `position` on; by default, of all that is not trimmed. */
  used(position = this.#client.memory.sequencer.trimMark()): number {
    return this.#client.memory.usage.bytesSince(position) + this.pending;
  }

  /** What the memory or the disk can still take, whatever the limit. */
  free(): number {
    const { memory, map } = this.#client;
    if (memory.sizes.hasWindow) return Math.max(0, memory.usage.diskFree() - this.#backlog());
    const { count, chunkBytes } = memory.unit(0).chunks;
    const [all, used] = [count * chunkBytes * this.chains, this.used()];
    if (used < all * COUNTED_SHARE) return all - used;
    const fewest = Math.min(...map.units().map((unit) => memory.unit(unit).chunks.freeCount()));
    return fewest * chunkBytes * this.chains;
  }

  /** Whether storage units have yet to free the memory of trimmed positions. */
  isReclaiming(): boolean {
    const { memory, map } = this.#client;
    return map.units().some((unit) => memory.unit(unit).slots.owesReclaim);
  }

  /** The bytes that the disk does not have yet. */
  #backlog(): number {
    const { sequencer, usage } = this.#client.memory;
    return sequencer.isKept ? usage.bytesSince(sequencer.durableMark()) : 0;
  }
}
