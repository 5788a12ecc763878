/**
 * The part of `tango.vacuum()` that the journal, or the maintainer of a shared store, runs on the file
 * (protocol.md#vacuum). Other batches may be written between the steps.
 *
 *   JOURNAL_SPLIT   begins a new segment, so that later positions share none with those below `position`
 *   JOURNAL_ERASE   shrinks the file, and writes zeros over every byte that is not in a batch in use
 *
 * The file is a valid store after every disk call. If the thread dies, the request is sent again.
 */
import type { ActorContext } from '../../actors/actor.ts';
import {
  DAMAGED,
  Message,
  MessageType,
  type RequestHead,
  STILL_IN_USE,
} from '../../actors/message.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { bytesBeforeZeros, type OpenFile } from './files/file-system.ts';
import { BATCH_HEADER_BYTES, END_MARK_BYTES, follows } from './format/batch.ts';
import { BatchLoader } from './format/segment-index.ts';
import type { SegmentWriter } from './format/segment-writer.ts';
import { segmentOffset, writeZeros } from './format/segments.ts';
import { type ShrinkCalls, shrinkStep } from './shrinking.ts';

interface Request extends RequestHead {
  readonly type: number;
}

export class FileVacuum {
  readonly #reply = new Message();
  #requests: Request[] = [];
  /** The steps of the first request. */
  #erasure: Erasure | undefined;
  /** The highest position for which JOURNAL_ERASE has succeeded. */
  #erasedBelow = -1;

  get hasRequests(): boolean {
    return this.#requests.length > 0;
  }

  /** Returns false if the message is not a request for this class. */
  tryAdd({ type, from, to, operation, tenant, epoch, position }: Message): boolean {
    if (type !== MessageType.JOURNAL_SPLIT && type !== MessageType.JOURNAL_ERASE) return false;
    this.#requests.push({ type, from, to, operation, tenant, epoch, position });
    return true;
  }

  /**
   * Runs one step for the first request. If it throws, the file must be read again.
   * @param headroom See runtime/log/deferred-space.ts.
   */
  step(context: ActorContext, writer: SegmentWriter, calls: ShrinkCalls, headroom = 0): void {
    const outcome = this.#step(this.#requests[0], writer, calls, headroom);
    if (outcome !== undefined) this.#answer(context, this.#requests.shift()!, outcome);
  }

  /** Replies to all requests with an error. */
  fail(context: ActorContext, outcome: number): void {
    for (const request of this.#requests.splice(0)) this.#answer(context, request, outcome);
  }

  /** Returns the request's outcome, or undefined if it needs more steps. */
  #step({ type, position }: Request, writer: SegmentWriter, calls: ShrinkCalls, headroom: number) {
    const { used } = writer.segments;
    if (type === MessageType.JOURNAL_SPLIT) {
      if (used[used.length - 1].first >= position) return SlotOutcome.OK;
      if (writer.mark >= position) calls.writeEmpty(true);
      return undefined;
    }
    if (position <= this.#erasedBelow) return SlotOutcome.OK;
    if (used[0].first < position) return STILL_IN_USE;
    const outcome = (this.#erasure ??= new Erasure()).step(writer, calls, headroom);
    if (outcome === SlotOutcome.OK) this.#erasedBelow = position;
    return outcome;
  }

  #answer(context: ActorContext, request: Request, outcome: number): void {
    this.#erasure = undefined;
    context.send(this.#reply.replyTo(request, request.type + 1, outcome));
  }
}

/** Shrinks the file, and then erases its segments one by one. */
export class Erasure {
  /** The segments from this index on have been erased. Undefined until the file has been shrunk. */
  #erasedFrom: number | undefined;

  /** Runs the next step. Returns OK, STILL_IN_USE or DAMAGED if it was the last. */
  step(writer: SegmentWriter, calls: ShrinkCalls, headroom = 0): number | undefined {
    const { segments } = writer;
    if (this.#erasedFrom === undefined) {
      // A small file retains only the spare, so that it does not end up larger than it was.
      if (shrinkStep(writer, calls, headroom > 0 ? undefined : 1, headroom))
        this.#erasedFrom = segments.count;
      return undefined;
    }
    // Go downwards, the direction in which segments move, so that a move does not evade the erasure.
    const index = (this.#erasedFrom = Math.min(this.#erasedFrom, segments.count) - 1);
    let isIntact = true;
    calls.blocking(() => {
      isIntact = tryErase(writer, index);
    });
    if (!isIntact) return isTrimmed(writer, index) ? STILL_IN_USE : DAMAGED;
    return index === 0 ? SlotOutcome.OK : undefined;
  }
}

/**
 * Whether the file records a trim of the whole segment. This process may still list such a segment as used
 * when another process has already erased or reused its successor, which is not damage.
 */
function isTrimmed({ file, shape, segments }: SegmentWriter, index: number): boolean {
  const { used } = segments;
  const next = used.at(used.findIndex((segment) => segment.index === index) + 1);
  const newest = segmentOffset(segments.index ?? 0, shape.segmentBytes);
  const trimMark = new BatchLoader(file, shape).firstHeaderAt(newest)?.trimMark ?? -1;
  return next !== undefined && next.first <= trimMark;
}

/** Erases a free segment, or the rest of a segment in use. Returns false, and erases nothing, on damage. */
function tryErase(writer: SegmentWriter, index: number): boolean {
  const { file, segments, segmentBytes } = writer;
  const start = segmentOffset(index, segmentBytes);
  const at = segments.used.findIndex((segment) => segment.index === index);
  const from = at < 0 ? start : endOfBatches(writer, at);
  if (from === undefined) return false;
  writer.checkNotReplaced();
  // Erase the header FIRST. A valid header before erased batches would look like damage.
  if (at < 0) erase(file, start, start + BATCH_HEADER_BYTES);
  erase(file, from, start + segmentBytes);
  return true;
}

/**
 * Returns the file offset after the batches, and any end mark, of the segment `segments.used[at]`. Returns
 * undefined unless those batches lead up to the next segment, or to the end of the store.
 */
function endOfBatches({ file, shape, segments, end }: SegmentWriter, at: number) {
  const loader = new BatchLoader(file, shape);
  const offsetOf = (i: number): number => segmentOffset(segments.used[i].index, shape.segmentBytes);
  const isLast = at === segments.used.length - 1;
  const lastChecksum = isLast ? end.checksum : loader.firstHeaderAt(offsetOf(at + 1))?.before;
  const limit = offsetOf(at) + shape.segmentBytes;
  let offset = offsetOf(at);
  for (let batch = loader.firstHeaderAt(offset); batch !== undefined;) {
    offset += batch.bytes;
    if (lastChecksum !== undefined && batch.checksum === (lastChecksum | 0)) {
      const mark = offset < limit ? loader.load(offset, END_MARK_BYTES) : -1;
      const hasMark = mark >= 0 && loader.reader.endMarkAt(mark, batch.checksum) !== undefined;
      return hasMark ? offset + END_MARK_BYTES : offset;
    }
    const next = offset < limit ? loader.headerAt(offset) : undefined;
    batch = next && follows(next, batch) ? next : undefined;
  }
  return undefined;
}

function erase(file: OpenFile, from: number, to: number): void {
  const bytes = bytesBeforeZeros(file, from, to - from);
  if (bytes === 0) return;
  writeZeros(file, from, bytes);
  file.sync();
}
