/** Appends entries with a fixed number in flight: each completed append starts the next one. */
import { TangoError } from '../../common/tango-error.ts';
import type { ClientHost } from '../../runtime/log/client-host.ts';
import type { Completion } from '../../runtime/log/deferred.ts';
import type { LogClient } from '../../runtime/log/log-client.ts';
import { pause } from '../../runtime/log/procedure.ts';
import { decidedRunEnd } from '../../runtime/log/read.ts';
import { trimPrefix } from '../../runtime/log/trims.ts';

/** How long to wait for the storage units to reclaim trimmed space when the log is full. */
const FULL_PAUSE_MS = 0.1;
/** The number of appends between two checks for entries to trim. */
const TRIM_CHECK_EVERY = 64;

export interface AppendPlan {
  readonly count: number;
  /** The number of appends in flight. */
  readonly window: number;
  readonly payload: Uint8Array;
  /** Append i belongs to all streams in `streams[i % streams.length]`. By default it belongs to no stream. */
  readonly streams?: readonly (readonly number[])[];
  /**
   * Trim the decided prefix when at least this many positions are untrimmed, or when the log is full. By
   * default, the log is never trimmed.
   */
  readonly trimEvery?: number;
}

interface HostedClient {
  readonly host: ClientHost;
  readonly client: LogClient;
}

/**
 * Blocks until `count` appends are on every replica. Throws the first error of an append or a trim. If
 * `trimEvery` is set, an append that finds the log full is retried after a trim.
 */
export function appendAll({ host, client }: HostedClient, plan: AppendPlan): void {
  const appends = new AppendWindow(client, plan);
  do {
    appends.fillWindow();
    host.drive(() => appends.isIdle);
    if (appends.error !== undefined) throw appends.error;
  } while (!appends.isFinished);
}

/**
 * Returns the position below which every entry is decided and may be trimmed. Every write in flight is at
 * or above this position.
 */
export function decidedEnd(client: LogClient): number {
  const { sequencer } = client.memory;
  return decidedRunEnd(client, sequencer.decidedMark(), sequencer.tail());
}

/** Returns true if at least `trimEvery` positions are untrimmed, counting the appends of all threads. */
function isTrimDue({ memory }: LogClient, trimEvery: number): boolean {
  return memory.sequencer.tail() - memory.sequencer.trimMark() >= trimEvery;
}

/**
 * The appends in flight. The window itself is the `Completion` callback of every append, so that no
 * callback is allocated per append.
 */
class AppendWindow implements Completion<number> {
  error: unknown;
  readonly #client: LogClient;
  readonly #plan: AppendPlan;
  readonly #streams: readonly (readonly number[])[];
  readonly #trimEvery: number;
  #started = 0;
  #completed = 0;
  #isTrimming = false;
  #isStarting = false;
  #isWaitingForSpace = false;

  constructor(client: LogClient, plan: AppendPlan) {
    this.#client = client;
    this.#plan = plan;
    this.#streams = plan.streams ?? [[]];
    this.#trimEvery = plan.trimEvery ?? Number.POSITIVE_INFINITY;
  }

  /** True if nothing is in flight. There may still be appends to start. */
  get isIdle(): boolean {
    return (
      this.#completed === this.#started &&
      !this.#isStarting &&
      !this.#isTrimming &&
      !this.#isWaitingForSpace
    );
  }

  get isFinished(): boolean {
    return this.isIdle && this.#started === this.#plan.count;
  }

  /** Starts appends until the window is full. */
  fillWindow(): void {
    // A direct append completes before it returns, so done() calls this method from within the loop below.
    // Let that loop continue instead of recursing.
    if (this.#isStarting || this.#isWaitingForSpace) return;
    this.#isStarting = true;
    const { count, window } = this.#plan;
    while (this.#started < Math.min(this.#completed + window, count)) {
      if (this.error !== undefined || this.#isWaitingForSpace) break;
      this.#startAppend();
    }
    this.#isStarting = false;
  }

  done(): void {
    this.#completed++;
    if (this.#completed % TRIM_CHECK_EVERY === 0 && isTrimDue(this.#client, this.#trimEvery))
      this.#trim();
    this.fillWindow();
  }

  failed(error: unknown): void {
    const isFull = error instanceof TangoError && error.code === 'ERR_LOG_FULL';
    if (isFull && this.#trimEvery !== Number.POSITIVE_INFINITY) return this.#waitForSpace();
    this.#completed++;
    this.error ??= error;
  }

  /** Trims and pauses, which slows the client to the rate at which the units reclaim space. */
  #waitForSpace(): void {
    // The failed append will be started again.
    this.#started--;
    if (this.#isWaitingForSpace) return;
    this.#isWaitingForSpace = true;
    this.#trim();
    this.#run(pause(FULL_PAUSE_MS), () => (this.#isWaitingForSpace = false));
  }

  #startAppend(): void {
    const streams = this.#streams[this.#started % this.#streams.length];
    this.#started++;
    this.#client.append(this.#plan.payload, streams, false, this);
  }

  #trim(): void {
    if (this.#isTrimming) return;
    this.#isTrimming = true;
    this.#run(trimPrefix(this.#client, decidedEnd(this.#client)), () => (this.#isTrimming = false));
  }

  #run(procedure: Parameters<LogClient['run']>[0], onEnd: () => void): void {
    this.#client.run(procedure, {
      done: onEnd,
      failed: (error) => {
        onEnd();
        this.error ??= error;
      },
    });
  }
}
