/**
 * Appends a list of payloads at ascending positions (protocol.md#batch). The list is processed in slices, and
 * a slice starts only after the previous slice is in the log.
 *
 *   mailbox link   stage the slice, and append it as one batch after another
 *   etcd           send the whole slice to the gateway, which preserves the order
 *   otherwise      append batches on the fast path, and single entries where it declines
 */
import { abortedError } from '../../common/arguments.ts';
import { mayBeApplied, TangoError, withUnknownOutcome } from '../../common/tango-error.ts';
import { ENTRY_ALIGNMENT, EntryKind } from '../../shared-memory/entry-layout.ts';
import { alignUp } from '../../shared-memory/words.ts';
import type { OrderedBatchListener } from './append-batch.ts';
import type { AppendOperation } from './append-operation.ts';
import { finishInOrder } from './append-procedure.ts';
import type { Completion } from './deferred.ts';
import type { LogClient } from './log-client.ts';
import type { Position } from './log-entry.ts';
import { pause } from './procedure.ts';

/** A slice ends after this many entries, or with the entry that reaches this many bytes. */
const SLICE_ENTRIES_MAX = 1024;
const SLICE_BYTES_MAX = 256 * 1024;

export class AppendMany implements OrderedBatchListener {
  /** The positions of the leading payloads that are known to be in the log. */
  readonly positions: Position[] = [];
  readonly #client: LogClient;
  readonly #payloads: Uint8Array[];
  readonly #streams: readonly number[];
  readonly #completion: Completion<Position[]>;
  readonly #signal: AbortSignal | undefined;
  /** The staged appends of the current slice, and the index of the slice's first payload. */
  #staged: AppendOperation[] = [];
  #sliceStart = 0;
  /** The number of leading payloads that have been passed to the client, which has copied them. */
  #copied = 0;
  #failure: { readonly error: unknown } | undefined;
  #hasEnded = false;
  /** Whether a payload that is not in `positions` may be in the log. */
  #isUncertain = false;

  /** `payloads` and `streams` must be valid, and now belong to this object. */
  constructor(
    client: LogClient,
    payloads: Uint8Array[],
    { streams, signal }: { streams: readonly number[]; signal?: AbortSignal | undefined },
    completion: Completion<Position[]>,
  ) {
    this.#client = client;
    this.#payloads = payloads;
    this.#streams = streams;
    this.#signal = signal;
    this.#completion = completion;
  }

  /** Starts the next slice, or reports the outcome. Never blocks. */
  start(): void {
    const client = this.#client;
    if (this.#failure !== undefined) return this.#fail(this.#failure.error);
    if (this.positions.length === this.#payloads.length) {
      this.#hasEnded = true;
      return this.#completion.done(this.positions);
    }
    if (this.#signal?.aborted) return this.#fail(abortedError(this.#signal));
    const end = this.#sliceEnd();
    if (client.upstream === undefined && client.link === 'mailbox') this.#claimSlice(end);
    else if (client.memory.capabilities.isRemote) this.#sendSlice(end);
    else this.#appendEach(end);
  }

  /** Copies the payloads that are still needed, so that the caller may change its buffers. */
  copyRemaining(): void {
    const payloads = this.#payloads;
    while (!this.#hasEnded && this.#copied < payloads.length) {
      const end = this.#sliceEnd(this.#copied);
      let bytes = 0;
      for (let i = this.#copied; i < end; i++)
        bytes += alignUp(payloads[i].length, ENTRY_ALIGNMENT);
      const buffer = new ArrayBuffer(bytes);
      for (let at = 0; this.#copied < end; this.#copied++) {
        const copy = new Uint8Array(buffer, at, payloads[this.#copied].length);
        copy.set(payloads[this.#copied]);
        payloads[this.#copied] = copy;
        at += alignUp(copy.length, ENTRY_ALIGNMENT);
      }
    }
  }

  batchDone(): void {
    const start = this.positions.length - this.#sliceStart;
    if (start === this.#staged.length) return this.start();
    if (this.#signal?.aborted) return this.batchFailed(abortedError(this.#signal));
    const { batcher } = this.#client;
    const end = start + batcher.lengthMax(this.#staged[start]);
    batcher.addInOrder(this.#staged.slice(start, end), this);
  }

  batchInterrupted(appends: readonly AppendOperation[]): void {
    const client = this.#client;
    const before = this.positions.length;
    client.runForAppend(finishInOrder(client, appends), {
      done: () => {
        const remaining = appends.slice(this.positions.length - before);
        for (const append of remaining) client.batcher.window.leave(append);
        this.batchDone();
      },
      failed: (error) => this.batchFailed(error),
    });
  }

  batchFailed(error: unknown): void {
    const remaining = this.#staged.slice(this.positions.length - this.#sliceStart);
    // The error describes the first remaining entry, and may deny that anything was appended.
    const uncertain = remaining.find((append, i) => i > 0 && append.mayBeAtHead);
    const reported = uncertain ? unknownOutcomeError(error, uncertain.header.position) : error;
    for (const append of remaining) append.failed(error);
    this.#fail(reported);
  }

  #sliceEnd(start = this.positions.length): number {
    const limit = Math.min(this.#payloads.length, start + SLICE_ENTRIES_MAX);
    let end = start;
    for (let bytes = 0; end < limit && bytes < SLICE_BYTES_MAX; end++)
      bytes += this.#payloads[end].length;
    return end;
  }

  /** Receives the outcome of one append. Appends complete in the order of their payloads. */
  readonly #collector: Completion<Position> = {
    done: (position) => void this.positions.push(position),
    failed: (error) => {
      this.#failure ??= { error };
      this.#isUncertain ||= mayBeApplied(error);
    },
  };

  /** Stages the slice if a store's file has ample space for it. Otherwise each entry needs its own claim. */
  #claimSlice(end: number, mayAllocate = true): void {
    const client = this.#client;
    const { space, fileSpace } = client;
    let bytes = 0;
    for (let i = this.positions.length; i < end; i++)
      bytes += space.footprint(this.#payloads[i].length, this.#streams.length);
    if (fileSpace.tryClaim(bytes)) {
      try {
        return this.#stageSlice(end);
      } finally {
        fileSpace.release(bytes);
      }
    }
    if (!mayAllocate) return this.#appendEach(end);
    client.run(fileSpace.allocate(bytes), {
      done: () => client.outsideFlight(() => this.#claimSlice(end, false)),
      failed: (error) => this.#fail(error),
    });
  }

  #stageSlice(end: number): void {
    const client = this.#client;
    const [streams, kind] = [this.#streams, EntryKind.APPLICATION];
    this.#sliceStart = this.positions.length;
    this.#staged = [];
    client.inFlight(() => {
      // If a payload does not fit, the earlier payloads are appended before start() reports the failure.
      for (let i = this.#sliceStart; i < end; i++) {
        const payload = this.#payloads[i];
        if (!client.admits(payload, streams, this.#collector)) break;
        const append = client.prepare(
          { payload, streams, urgent: false, kind },
          this.#collector,
          client.payloadRun,
        );
        if (append === undefined) break;
        this.#staged.push(append);
      }
      client.payloadRun.flush();
      this.#copied = Math.max(this.#copied, end);
      this.batchDone();
    });
  }

  #appendEach(end: number): void {
    const client = this.#client;
    const { positions } = this;
    let isWaiting = false;
    const completion: Completion<Position> = {
      done: (position) => {
        positions.push(position);
        if (isWaiting) this.#startLater();
      },
      failed: (error) => this.#fail(error),
    };
    const batch = { payloads: this.#payloads, streams: this.#streams, positions, end };
    while (positions.length < end) {
      const next = positions.length;
      client.tryAppendBatch(batch);
      if (positions.length > next) continue;
      client.append(this.#payloads[next], this.#streams, false, completion);
      if (positions.length === next) break;
    }
    this.#copied = Math.max(this.#copied, positions.length);
    if (positions.length === end) this.#startLater();
    else isWaiting = true;
  }

  #sendSlice(end: number): void {
    const start = this.positions.length;
    const results: Position[] = [];
    let [pending, failedAt] = [1, end];
    let failure: unknown;
    const settle = (): void => {
      if (--pending > 0) return;
      const { positions } = this;
      for (let i = 0; results[i] > (positions.at(-1) ?? -1); i++) positions.push(results[i]);
      const stray = results.slice(positions.length - start).find((position) => position >= 0);
      if (positions.length === end) this.#startLater();
      else this.#fail(stray === undefined ? failure : unknownOutcomeError(failure, stray));
    };
    for (let i = start; i < failedAt; i++) {
      pending++;
      this.#client.append(this.#payloads[i], this.#streams, false, {
        done: (position) => {
          results[i - start] = position;
          settle();
        },
        failed: (error) => {
          // An error with a position has priority, because it says that the outcome is unknown.
          if (hasPosition(error) === hasPosition(failure) ? i < failedAt : hasPosition(error))
            failure = error;
          failedAt = Math.min(failedAt, i);
          this.#isUncertain ||= mayBeApplied(error);
          settle();
        },
      });
    }
    this.#copied = Math.max(this.#copied, end);
    settle();
  }

  /** Starts the next slice from a timer, so that other work can run in between. */
  #startLater(): void {
    const client = this.#client;
    if (this.positions.length === this.#payloads.length) return this.start();
    client.run(pause(0), {
      done: () => client.outsideFlight(() => this.start()),
      failed: (error) => this.#fail(error),
    });
  }

  #fail(error: unknown): void {
    this.#hasEnded = true;
    this.#completion.failed(this.#isUncertain ? withUnknownOutcome(error) : error);
  }
}

/** Returns a copy of a TangoError that says which payloads are in the log. Returns other errors unchanged. */
export function withProgress(error: unknown, positions: readonly Position[]): unknown {
  if (!(error instanceof TangoError)) return error;
  // The copy needs a new stack, whose first line carries `index` through a structured clone.
  const details = { ...error.toJSON(), index: positions.length, positions: [...positions] };
  const outcome = positions.length > 0 ? 'unknown' : error.outcome;
  return new TangoError(error.code, error.message, { ...details, outcome });
}

function hasPosition(error: unknown): boolean {
  return error instanceof TangoError && error.position !== undefined;
}

/** Returns an error which says that payloads may be in the log although an earlier payload has failed. */
function unknownOutcomeError(cause: unknown, position: Position): unknown {
  if (hasPosition(cause) || (cause !== undefined && !(cause instanceof TangoError)))
    return withUnknownOutcome(cause);
  const text = `a payload failed, but later payloads may be in the log: position=${position}`;
  const isLasting = cause?.code === 'ERR_ACTOR_EXITED' || cause?.code === 'ERR_DISK_FAILED';
  const code = isLasting ? cause.code : 'ERR_TIMEOUT';
  return new TangoError(code, text, { position, cause, outcome: 'unknown' });
}
