/**
 * Manages a thread's Lane, the fast path for appends. It creates a lane for each projection, and checks
 * every condition that could prevent its use. Checks for rare conditions belong here, not in Lane.append.
 */
import type { UnitId } from '../../actors/actor-ids.ts';
import { STREAMS_PER_ENTRY_MAX } from '../../actors/config.ts';
import { NO_SEQUENCER, type ProjectionMap } from '../../actors/projection.ts';
import type { LogCapacity } from '../../actors/sequencer.ts';
import { APPENDED_BYTES, APPENDS, APPENDS_PER_TIMED } from '../../actors/thread-counters.ts';
import type { EntryKind } from '../../shared-memory/entry-layout.ts';
import { DECLINED, Lane, type PlacedEntry } from '../../shared-memory/lane.ts';
import { LOG_NEWS, NEWS_STREAMS } from '../../shared-memory/view-table.ts';
import type { LogAccess } from './log-access.ts';
import { ENTRY_BYTES } from './log-space.ts';

/**
 * The largest payload for the fast path. A larger payload is staged BEFORE it gets a position. Otherwise
 * readers would wait during the copy, and might fill the position.
 */
const PAYLOAD_BYTES_MAX = 64 * 1024;

export class LaneKeeper {
  readonly #client: LogAccess;
  readonly #capacity: LogCapacity;
  #lane: Lane | undefined;

  constructor(client: LogAccess, capacity: LogCapacity) {
    this.#client = client;
    this.#capacity = capacity;
  }

  /**
   * Calls Lane.append within a flight. If the lane declines, revalidates it and tries once more. Returns
   * the position, or DECLINED if the caller must use the slow path.
   */
  append(
    payload: Uint8Array,
    streams: ArrayLike<number>,
    kind: EntryKind,
    seen?: number,
    only?: number,
  ): number {
    const { length } = payload;
    if (length > PAYLOAD_BYTES_MAX) return DECLINED;
    const client = this.#client;
    const { counters, flight, space } = client;
    const sequence = client.sequence + 1;
    const begunMs = sequence % APPENDS_PER_TIMED === 0 ? client.context.now() : undefined;
    let position = DECLINED;
    flight.enter();
    try {
      position = this.#lane?.append(payload, streams, kind, sequence, seen, only) ?? DECLINED;
      if (position === DECLINED) {
        if (only !== undefined && !client.memory.sequencer.isTail(only)) return DECLINED;
        position = this.#look()?.append(payload, streams, kind, sequence, seen, only) ?? DECLINED;
      }
    } catch (error) {
      // This may be a stack overflow. The entry may be in the log, so its sequence number must not be
      // reused.
      client.sequence = sequence;
      throw error;
    } finally {
      flight.leave();
    }
    if (position === DECLINED) {
      counters.disturbedAppends++;
      return DECLINED;
    }
    client.sequence = sequence;
    let news = LOG_NEWS;
    for (let i = 0; i < streams.length; i++) news |= 1 << (streams[i] % NEWS_STREAMS);
    client.memory.views.ring(news);
    const { own, shared } = counters;
    own[APPENDS]++;
    shared[APPENDS]++;
    own[APPENDED_BYTES] += length;
    shared[APPENDED_BYTES] += length;
    // This is LogSpace.add(), inlined: two more calls would be noticeable while the code is cold.
    space.pending += ENTRY_BYTES + streams.length * space.streamBytes + length;
    if (space.pending >= space.flushBytes) space.flush();
    if (begunMs !== undefined) {
      counters.timed(client.context.now() - begunMs);
      client.onTimedAppend();
    }
    return position;
  }

  /** Calls Lane.place within a flight. If the lane declines, revalidates it and tries once more. */
  place(position: number, entry: PlacedEntry, headers: Int32Array): boolean {
    const { flight } = this.#client;
    flight.enter();
    try {
      const isPlaced = this.#lane?.place(position, entry, headers) ?? false;
      return isPlaced || (this.#look()?.place(position, entry, headers) ?? false);
    } finally {
      flight.leave();
    }
  }

  /** Checks every condition for the fast path and reopens the lane. Returns undefined if one fails. */
  #look(): Lane | undefined {
    const client = this.#client;
    const { memory } = client;
    const { sequencer, threads } = memory;
    // Read the notice count BEFORE the checks, so that any later change closes the lane again.
    const seen = threads.notices();
    this.#lane?.close();
    if (!client.isCurrent) client.refreshProjection();
    const { map } = client;
    const isServed = map.sequencer !== NO_SEQUENCER && sequencer.serves(map.epoch);
    if (!isServed || sequencer.refused() !== 0) return undefined;
    for (const { chain } of map.active.extents) {
      if (chain.length === 0) return undefined;
      for (const unit of chain) {
        if (memory.unit(unit).slots.sealedEpoch() >= map.epoch) return undefined;
      }
    }
    const lane = this.#lane?.range.epoch === map.epoch ? this.#lane : this.#newLane(map);
    lane.open(seen, Math.min(this.#capacity.limit(), sequencer.grantLimit()));
    this.#lane = lane;
    return lane;
  }

  #newLane({ epoch, active: { extents, from } }: ProjectionMap): Lane {
    const { memory, incarnation, scratch } = this.#client;
    const { threads, sequencer } = memory;
    const replicaOf = (unit: UnitId) => {
      return { unit: memory.unit(unit), staging: this.#client.stagingOf(unit), claimLimit: 0 };
    };
    const chains = extents.map(({ chain, start }) => ({ start, replicas: chain.map(replicaOf) }));
    const thread = { incarnation, threads, sequencer, scratch };
    return new Lane(thread, { epoch, from, chains }, STREAMS_PER_ENTRY_MAX);
  }
}
