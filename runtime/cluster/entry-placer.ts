/**
 * Puts entries into this process's log at the cluster's positions. Only the gateway appends to it, one entry
 * after the other, and first the entry, then the position: so there is never a hole, and nothing becomes
 * junk.
 *
 *   stream headers for the tail ──▶ head ──▶ … ──▶ last replica ──▶ the tail moves on
 *
 * If the thread dies on the way, its successor begins with the same entry. If a new sequencer is built
 * meanwhile, it finds what the head has, and counts it.
 */
import { MessageType } from '../../actors/message.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { entryFootprint, payloadOffset } from '../../shared-memory/entry-layout.ts';
import { stageHeader } from '../../shared-memory/entry-writer.ts';
import { REFERENCE_SHIFT, SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { Chain, completePosition } from '../log/chain.ts';
import { Patience } from '../log/deadline.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import { Look } from '../log/look.ts';
import { type Answer, call, type Procedure } from '../log/procedure.ts';
import type { ClusterEntry } from './entry-batch.ts';

const NO_HEADERS = new Int32Array(0);

export class EntryPlacer {
  readonly #client: LogClient;
  readonly #makeRoom: () => Procedure<void>;

  constructor(client: LogClient, makeRoom: () => Procedure<void>) {
    this.#client = client;
    this.#makeRoom = makeRoom;
  }

  /** `position`: the log's tail, or below it: then the entry is there. Ends when every thread can read it. */
  *place(position: Position, entry: ClusterEntry): Procedure<void> {
    const patience = new Patience(this.#client);
    while (this.#client.tail() <= position) {
      try {
        const isWritten = yield* this.#write(position, entry);
        if (isWritten && (yield* this.#grant(position, entry.streams))) {
          this.#client.space.add(entry.payload.length, entry.streams.length);
        } else yield* patience.pause();
      } catch (error) {
        if (!(error instanceof TangoError) || error.code !== 'ERR_LOG_FULL') throw error;
        yield* this.#makeRoom();
      }
    }
  }

  /** On every replica. False: the sequencer does not serve, or there is a new projection. ERR_LOG_FULL. */
  *#write(position: Position, entry: ClusterEntry): Procedure<boolean> {
    const headers = yield* this.#headers(entry.streams);
    if (headers === undefined) return false;
    const { lanes, paced } = this.#client;
    // When paced, each access is an event of its own.
    if (!paced && lanes.place(position, entry, headers)) return true;
    const chain = new Chain(this.#client, position);
    const place = this.#client.staging(chain.units[0]);
    const offset = this.#stage(chain, entry, headers);
    try {
      const head = yield* chain.ask(0, MessageType.UNIT_WRITE, offset >>> REFERENCE_SHIFT);
      if (head === undefined) return false;
      if (head === SlotOutcome.FULL) throw fullError(position);
      // It may have been written by a gateway that has died since: the same entry.
      yield* completePosition(this.#client, position);
      // The head may have left, and have been alone with it.
      return new Look(this.#client).at(position) === 'entry';
    } finally {
      place.settle(offset);
    }
  }

  /** Those that an entry at the tail gets; undefined: the sequencer does not serve now. */
  *#headers(streams: readonly number[]): Procedure<Int32Array | undefined> {
    if (streams.length === 0) return NO_HEADERS;
    const parts: Int32Array[] = [];
    for (const stream of streams) {
      const { outcome, extra } = yield* this.#ask(MessageType.SEQUENCER_TAILS, [stream]);
      if (outcome !== SlotOutcome.OK) return undefined;
      parts.push(extra);
    }
    const headers = new Int32Array(parts.length * parts[0].length);
    for (const [i, part] of parts.entries()) headers.set(part, i * part.length);
    return headers;
  }

  /** In the memory of the head; returns the offset. */
  #stage(
    { units: [head], position, address, epoch }: Chain,
    { kind, writer, sequence, streams, payload }: ClusterEntry,
    headers: Int32Array,
  ): number {
    const client = this.#client;
    const { backpointers } = client.memory.sizes;
    const place = client.staging(head);
    const offset = place.take(entryFootprint(payload.length, streams.length, backpointers));
    if (offset === 0) {
      place.yield();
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
    place.willPublish(offset, address);
    return offset;
  }

  /** Moves the tail beyond the entry. False: the sequencer does not serve now. */
  *#grant(position: Position, streams: readonly number[]): Procedure<boolean> {
    const answer = yield* this.#ask(MessageType.SEQUENCER_NEXT, streams);
    if (answer.outcome === SlotOutcome.FULL) throw fullError(position);
    if (answer.outcome !== SlotOutcome.OK) return false;
    assert(answer.position === position, 'only the gateway moves the tail');
    return true;
  }

  #ask(type: MessageType, extra: readonly number[]): Procedure<Answer> {
    const { map } = this.#client;
    return call({ to: map.sequencer, type, epoch: map.epoch, extra });
  }
}

function fullError(position: Position): TangoError {
  return new TangoError('ERR_LOG_FULL', `no room for an entry: position=${position}`, { position });
}
