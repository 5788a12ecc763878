/**
 * Writes entries into this process's copy of the log, at the positions that the cluster has assigned. Only
 * the gateway appends to the copy. It places one entry at a time, and writes the entry BEFORE it advances
 * the tail, so the copy never has holes or junk.
 *
 *   get the stream headers for the tail ──▶ write the head ──▶ … ──▶ last replica ──▶ advance the tail
 *
 * If the gateway's thread dies partway, its replacement starts again with the same entry. If a new
 * sequencer is built in the meantime, it finds the entry on the head of the chain, and starts above it.
 */
import { MessageType } from '../../actors/message.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { entryFootprint, payloadOffset } from '../../shared-memory/entry-layout.ts';
import { stageHeader } from '../../shared-memory/entry-writer.ts';
import { REFERENCE_SHIFT, SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { Chain, completePosition } from '../log/chain.ts';
import { RepairBackoff } from '../log/deadline.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import { PositionReader } from '../log/position-reader.ts';
import { type Answer, call, type Procedure } from '../log/procedure.ts';
import type { ClusterEntry } from './entry-batch.ts';

const NO_HEADERS = new Int32Array(0);

export class EntryPlacer {
  readonly #client: LogClient;
  readonly #freeSpace: () => Procedure<void>;

  /** @param freeSpace Tries to free space when the copy is full. The entry is then placed again. */
  constructor(client: LogClient, freeSpace: () => Procedure<void>) {
    this.#client = client;
    this.#freeSpace = freeSpace;
  }

  /**
   * Places the entry, and returns once every thread can read it.
   *
   * @param position The entry's position, which must not be above the copy's tail. If it is below the tail,
   *   the entry is already there and nothing happens.
   */
  *place(position: Position, entry: ClusterEntry): Procedure<void> {
    const backoff = new RepairBackoff(this.#client);
    while (this.#client.tail() <= position) {
      try {
        const isWritten = yield* this.#write(position, entry);
        if (isWritten && (yield* this.#grant(position, entry.streams))) {
          this.#client.space.add(entry.payload.length, entry.streams.length);
        } else yield* backoff.pause();
      } catch (error) {
        if (!(error instanceof TangoError) || error.code !== 'ERR_LOG_FULL') throw error;
        yield* this.#freeSpace();
      }
    }
  }

  /**
   * Writes the entry to every replica. Returns false if the sequencer is unavailable or the projection has
   * changed. Throws ERR_LOG_FULL.
   */
  *#write(position: Position, entry: ClusterEntry): Procedure<boolean> {
    const headers = yield* this.#headers(entry.streams);
    if (headers === undefined) return false;
    const { lanes, paced } = this.#client;
    // A `paced` client, which only the simulator uses, skips the fast path, because each memory access has
    // to be a separate event.
    if (!paced && lanes.place(position, entry, headers)) return true;
    const chain = new Chain(this.#client, position);
    const staging = this.#client.staging(chain.units[0]);
    const offset = this.#stage(chain, entry, headers);
    try {
      const head = yield* chain.request(0, MessageType.UNIT_WRITE, offset >>> REFERENCE_SHIFT);
      if (head === undefined) return false;
      if (head === SlotOutcome.FULL) throw fullError(position);
      // A previous gateway may have written the head before it died. In that case it wrote the same entry.
      yield* completePosition(this.#client, position);
      // The head may have been removed from the chain while it had the only copy of the entry.
      return new PositionReader(this.#client).at(position) === 'entry';
    } finally {
      staging.settle(offset);
    }
  }

  /**
   * Returns the stream headers, which hold the backpointers, for an entry at the tail. Returns undefined if
   * the sequencer is unavailable.
   */
  *#headers(streams: readonly number[]): Procedure<Int32Array | undefined> {
    if (streams.length === 0) return NO_HEADERS;
    const parts: Int32Array[] = [];
    for (const stream of streams) {
      const { outcome, extra } = yield* this.#callSequencer(MessageType.SEQUENCER_TAILS, [stream]);
      if (outcome !== SlotOutcome.OK) return undefined;
      parts.push(extra);
    }
    const headers = new Int32Array(parts.length * parts[0].length);
    for (const [i, part] of parts.entries()) headers.set(part, i * part.length);
    return headers;
  }

  /** Stages the entry in the memory of the chain's head, and returns its offset. */
  #stage(
    { units: [head], position, address, epoch }: Chain,
    { kind, writer, sequence, streams, payload }: ClusterEntry,
    headers: Int32Array,
  ): number {
    const client = this.#client;
    const { backpointers } = client.memory.sizes;
    const staging = client.staging(head);
    const offset = staging.take(entryFootprint(payload.length, streams.length, backpointers));
    if (offset === 0) {
      staging.yield();
      throw fullError(position);
    }
    const header = {
      position,
      writerThread: writer,
      writerSequence: sequence,
      payloadBytes: payload.length,
      streamCount: streams.length,
      epoch,
      kind,
    };
    const { words, bytes } = client.memory.unit(head);
    bytes.set(client.scratch.align(payload), offset + payloadOffset(headers.length));
    stageHeader(words, offset, header, headers, headers.length);
    staging.willPublish(offset, address);
    return offset;
  }

  /** Advances the tail past the entry. Returns false if the sequencer is unavailable. */
  *#grant(position: Position, streams: readonly number[]): Procedure<boolean> {
    const reply = yield* this.#callSequencer(MessageType.SEQUENCER_NEXT, streams);
    if (reply.outcome === SlotOutcome.FULL) throw fullError(position);
    if (reply.outcome !== SlotOutcome.OK) return false;
    assert(reply.position === position, 'only the gateway advances the tail');
    return true;
  }

  #callSequencer(type: MessageType, extra: readonly number[]): Procedure<Answer> {
    const { map } = this.#client;
    return call({ to: map.sequencer, type, epoch: map.epoch, extra });
  }
}

function fullError(position: Position): TangoError {
  const text = `the log is full: position=${position}; delete data, or trim the log`;
  return new TangoError('ERR_LOG_FULL', text, { position });
}
