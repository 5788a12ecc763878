/**
 * Determines which streams had entries at the lost positions. The evidence is in the backpointers of later
 * entries, in the checkpoints of the stream state, and in the remains of damaged batches.
 */
import { type CheckpointPart, decodeCheckpoint } from '../../../actors/stream-checkpoint.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { clipped, merged, type Range, single, without } from './ranges.ts';
import type { SurvivingLog } from './surviving-log.ts';

/** Lost positions. Unless the loss is certain, they may all belong to other streams. */
export interface Loss extends Range {
  readonly isCertain: boolean;
}

interface Trace {
  /** The stream's entries below this position are accounted for. */
  next: number;
  readonly losses: Loss[];
}

/** The stream's latest positions below `at`, latest first. */
interface Evidence {
  readonly at: number;
  readonly positions: readonly number[];
  /** Whether the stream has no other entries. */
  readonly isComplete: boolean;
  /** The trim mark at the time. One position below it may stand for any number of entries. */
  readonly trimMark: number;
}

export class StreamLosses {
  /** The lost positions whose contents are unknown. */
  readonly unknown: readonly Range[];
  readonly #traces = new Map<number, Trace>();
  /** The trace of all streams that have not appeared so far. */
  readonly #others: Trace = { next: 0, losses: [] };
  readonly #parts = new Map<string, CheckpointPart[]>();

  /**
   * @param stateParts The positions that hold the parts of checkpoints. They belong to no stream.
   * @param isEndLost Whether entries may be missing after the last batch. Position `log.end` stands for them.
   */
  constructor(log: SurvivingLog, stateParts: readonly number[], isEndLost: boolean) {
    const known = merged([...stateParts, ...log.unverified.keys()].map(single));
    this.unknown = merged([...without(log.lost, known), ...(isEndLost ? [single(log.end)] : [])]);
    for (const batch of log.batches) {
      const { trimMark } = batch.header;
      for (const entry of log.entriesOf(batch)) {
        const at = entry.position;
        for (const [i, stream] of entry.streams.entries()) {
          const { positions, count, complete: isComplete } = entry.pointersOf(i);
          const evidence = { at, positions: positions.slice(0, count), isComplete, trimMark };
          this.#account(this.#traceOf(stream), evidence);
        }
        if (entry.kind !== EntryKind.SYSTEM) continue;
        const part = decodeCheckpoint(entry.payload, log.shape.backpointers);
        if (part !== undefined && part.base <= at) this.#addCheckpointPart(part, trimMark);
      }
    }
    const end = { at: log.end + 1, positions: [], isComplete: false, trimMark: 0 };
    for (const trace of [...this.#traces.values(), this.#others]) this.#account(trace, end);
    for (const { position, streams } of log.unverified.values()) {
      for (const stream of streams) this.add(stream, position, true);
    }
  }

  /** Returns the losses of a stream in [start, end), in order. */
  of(stream: number, start: number, end = Number.POSITIVE_INFINITY): Loss[] {
    return clipped((this.#traces.get(stream) ?? this.#others).losses, start, end);
  }

  streams(): Iterable<number> {
    return this.#traces.keys();
  }

  /** Records the loss of an entry that is not among the `unknown` positions. */
  add(stream: number, position: number, isCertain: boolean): void {
    const { losses } = this.#traceOf(stream);
    const before = losses.findLastIndex(({ start }) => start <= position);
    if (losses[before]?.start === position) return;
    losses.splice(before + 1, 0, { ...single(position), isCertain });
  }

  #traceOf(stream: number): Trace {
    const trace = this.#traces.get(stream) ?? { ...this.#others, losses: [...this.#others.losses] };
    this.#traces.set(stream, trace);
    return trace;
  }

  #account(trace: Trace, { at, positions, isComplete, trimMark }: Evidence): void {
    const { next, losses } = trace;
    trace.next = Math.max(next, at);
    const lost = clipped(this.unknown, next, at);
    if (lost.length === 0) return;
    const trusted = positions.filter((position) => position >= trimMark && position < at);
    const reachesTrimMark = positions.some((position) => position < trimMark);
    // The evidence lists all entries of the stream from this position on.
    const listedFrom = reachesTrimMark ? trimMark : isComplete ? 0 : (trusted.at(-1) ?? at);
    for (const range of clipped(lost, next, listedFrom))
      losses.push({ ...range, isCertain: false });
    for (const position of trusted.reverse()) {
      if (clipped(lost, position, position + 1).length > 0)
        losses.push({ ...single(position), isCertain: true });
    }
  }

  #addCheckpointPart(part: CheckpointPart, trimMark: number): void {
    const at = part.base;
    for (const { stream, positions: all } of part.records) {
      const positions = all.filter((position) => position >= 0);
      const isComplete = positions.length < all.length;
      this.#account(this.#traceOf(stream), { at, positions, isComplete, trimMark });
    }
    const key = `${at}/${part.parts}`;
    const parts = [...(this.#parts.get(key) ?? []), part];
    this.#parts.set(key, parts);
    // Earlier versions could write an empty checkpoint although the log had streams.
    if (new Set(parts.map((one) => one.part)).size < part.parts || part.records.length === 0)
      return;
    this.#parts.delete(key);
    // The streams that a complete checkpoint omits have only trimmed entries. The others are accounted for.
    const empty = { at, positions: [trimMark - 1], isComplete: false, trimMark };
    for (const trace of [...this.#traces.values(), this.#others]) this.#account(trace, empty);
  }
}
