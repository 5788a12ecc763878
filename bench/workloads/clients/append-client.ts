/** A client that appends continuously and trims the log as it goes. */
import { setImmediate } from 'node:timers/promises';
import { attach, type SharedLog, type TangoError, type TangoHandle } from '../../../index.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import { appendAll, decidedEnd, isTrimDue } from '../../harness/append-window.ts';
import { type AttachedLink, attachLink } from '../../harness/attached-link.ts';
import { entriesPerTrim } from '../../harness/bench-log.ts';
import type { Call } from '../knobs.ts';
import type { Counts, LoadClient } from '../load.ts';

export interface AppendTask {
  readonly kind: 'append';
  readonly handle: TangoHandle;
  readonly link: LinkKind;
  readonly entryBytes: number;
  /** The number of streams that each entry belongs to. */
  readonly streams: number;
  /**
   * With `callback`, the client uses the internal `LogClient`, whose appends report their completion
   * through callbacks. One call then performs `CALLBACK_BATCH` appends.
   */
  readonly call: Call | 'callback';
  /** The number of appends in flight. Used only with `callback`; otherwise the load sets the window. */
  readonly window: number;
  /** The number of most recent entries that trimming retains. Defaults to 0. Ignored with `callback`. */
  readonly retainedEntries?: number;
}

/** The number of appends between two checks for entries to trim. */
const TRIM_CHECK_EVERY = 64;
/** Callback appends are timed in batches of this size, because only their throughput matters. */
export const CALLBACK_BATCH = 4096;

export async function openAppendClient(task: AppendTask): Promise<LoadClient> {
  const { handle, link, entryBytes, call, window } = task;
  const payload = new Uint8Array(entryBytes).fill(1);
  const streams = Array.from({ length: task.streams }, (_, stream) => stream + 1);
  if (call === 'callback') {
    const bench = await attachLink(handle, link);
    const trimEvery = entriesPerTrim(bench.client, entryBytes, task.streams);
    const plan = { count: CALLBACK_BATCH, window, payload, trimEvery };
    return {
      operationsPerCall: CALLBACK_BATCH,
      callSync: () => appendAll(bench, { ...plan, streams: [streams] }),
      [Symbol.asyncDispose]: () => bench[Symbol.asyncDispose](),
    };
  }
  const tango = await attach(handle, { link });
  const { log } = tango;
  const bench = await attachLink(handle, 'direct');
  const trimmer = new Trimmer(log, bench, task);
  const options = streams.length === 0 ? {} : { streams };
  return {
    callSync:
      call === 'promise'
        ? undefined
        : () => {
            while (!trimmer.tryAppend(() => log.appendSync(payload, options))) trimmer.trimSync();
            if (trimmer.countAppendAndCheckDue()) trimmer.trimSync();
          },
    call: async () => {
      for (;;) {
        try {
          await log.append(payload, options);
          break;
        } catch (error) {
          trimmer.countFullOrRethrow(error);
          await trimmer.trim();
          await setImmediate();
        }
      }
      if (trimmer.countAppendAndCheckDue()) await trimmer.trim();
    },
    takeCounts: () => trimmer.takeCounts(),
    async [Symbol.asyncDispose]() {
      await bench[Symbol.asyncDispose]();
      await tango.close();
    },
  };
}

/**
 * Trims the log on behalf of one client. Every client trims when it finds that a trim is due, and the time
 * counts towards the latency of its append.
 */
class Trimmer {
  readonly #log: SharedLog;
  readonly #bench: AttachedLink;
  readonly #trimEvery: number;
  readonly #retained: number;
  #appended = 0;
  #trimming = false;
  #fullErrors = 0;

  constructor(log: SharedLog, bench: AttachedLink, task: AppendTask) {
    const { entryBytes, streams, retainedEntries = 0 } = task;
    this.#log = log;
    this.#bench = bench;
    this.#retained = retainedEntries;
    this.#trimEvery = retainedEntries + entriesPerTrim(bench.client, entryBytes, streams);
  }

  /** Runs `append`, and returns false if it failed because the log was full. */
  tryAppend(append: () => unknown): boolean {
    try {
      append();
      return true;
    } catch (error) {
      this.countFullOrRethrow(error);
      return false;
    }
  }

  /** Counts an ERR_LOG_FULL, and rethrows any other error. */
  countFullOrRethrow(error: unknown): void {
    if ((error as TangoError).code !== 'ERR_LOG_FULL') throw error;
    this.#fullErrors++;
  }

  /** Counts a completed append, and returns true if the caller should trim now. */
  countAppendAndCheckDue(): boolean {
    if (++this.#appended % TRIM_CHECK_EVERY !== 0 || this.#trimming) return false;
    return isTrimDue(this.#bench.client, this.#trimEvery);
  }

  trimSync(): void {
    this.#log.trimPrefixSync(this.#trimPosition());
  }

  async trim(): Promise<void> {
    this.#trimming = true;
    try {
      await this.#log.trimPrefix(this.#trimPosition());
    } finally {
      this.#trimming = false;
    }
  }

  takeCounts(): Counts {
    const full = this.#fullErrors;
    this.#fullErrors = 0;
    return { full };
  }

  #trimPosition(): number {
    this.#bench.client.refreshProjection();
    return Math.max(0, decidedEnd(this.#bench.client) - this.#retained);
  }
}
