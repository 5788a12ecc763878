/**
 * The interface between a gateway and the log that a cluster's processes share. That log is a totally ordered
 * sequence of batches. Positions count entries, not batches. etcd/ has the real implementation, and
 * testing/ has one in memory.
 */
import type { Position } from '../log/log-entry.ts';

/**
 * The sizes of the log, set by the process that created it. Only `logBytes` can change, and it only grows.
 */
export interface ClusterShape {
  readonly entryBytesMax: number;
  /** The size limit, or Infinity if there is none. */
  readonly logBytes: number;
  readonly backpointers: number;
  /**
   * The number of chains of storage units, each of which holds `logBytes`. All processes use the same
   * number, because each process has to hold the whole log. Defaults to 1.
   */
  readonly chains?: number;
  /** For a migrated log, how many process numbers had been used before the migration. */
  readonly processesBefore?: number;
}

/** The sizes that a process has specified explicitly, and that must be compatible with the log's sizes. */
export type GivenSizes = {
  readonly [K in 'entryBytesMax' | 'logBytes' | 'backpointers' | 'chains']?: number | undefined;
};

/** Receives the events of the log, in order and each exactly once. No method may throw. */
export interface ClusterListener {
  /**
   * Delivers the batch that starts at `position`. Its bytes never change.
   *
   * @param own The value that was passed to append(), if this process appended the batch.
   */
  batch(position: Position, entries: number, bytes: Uint8Array, own: OwnBatch | undefined): void;
  /**
   * Resolves once the listener can accept more batches. The log waits for it only while it reads batches
   * that it has missed. Batches that arrive as they are appended are delivered without waiting.
   */
  ready?(): Promise<void>;
  /** Reports that everything below `position` has been trimmed. Those batches were delivered earlier. */
  trimmed(position: Position): void;
  /**
   * Reports that the next batch starts at `position`, because the batches before it were trimmed before the
   * listener received them, or because a migrated log begins there. A new listener starts at position 0.
   */
  skippedTo(position: Position): void;
  /**
   * Reports the numbers of the live processes, including this one. Each number maps to the text that the
   * process last passed to publish(), or to '' if it has published nothing under its current lease. Called
   * before the first batch and after each change, before any later batch of another process.
   */
  processes(alive: ReadonlyMap<number, string>): void;
  /**
   * Reports that a process has raised `logBytes`, possibly before this process joined. May repeat a value.
   */
  limitRaised(logBytes: number): void;
  /**
   * Reports that no process will consider this one dead before `untilMs`, on the monotonicMs() clock.
   * Called at each renewal of the lease.
   */
  aliveUntil(untilMs: number): void;
  /**
   * Reports that the lease expired while this process was still running. The other processes consider it
   * dead, and have released what its threads held. Called BEFORE the process rejoins under the same number,
   * and after all of its successful appends have been delivered or skipped (see skippedTo()). The appends
   * that were not delivered have been rejected, and never arrive.
   */
  leaseExpired(): void;
  /**
   * Reports that the log cannot continue: it was deleted, restored to an earlier state or damaged, or it
   * has data of a later format. This is the last call.
   */
  ended(error: Error): void;
}

/** A value that the caller of append() chooses in order to recognize the batch when it is delivered. */
export type OwnBatch = object;

export interface ClusterLog {
  /** The number of this process, from joinCluster(). It is in 1 … 32,767, and unique among live processes. */
  readonly process: number;
  readonly shape: ClusterShape;
  /**
   * Starts delivering all untrimmed batches to the listener, except those that end at or below `from`. May
   * be called only once. Resolves like sync().
   */
  follow(listener: ClusterListener, from?: Position): Promise<Position>;
  /**
   * Appends a batch of `entries` entries, atomically and exactly once. `bytes` must be at most
   * `batchBytesMax` long, and must not be modified afterwards. Any number of appends may be in flight, and
   * they may take effect in any order. Resolves to the batch's position after the listener has received the
   * batch.
   *
   * Rejects with a TangoError. If the code is ERR_TIMEOUT, the batch may be in the log, and may still be
   * delivered with `own`. With any other code the batch is not in the log, and never will be.
   */
  append(entries: number, bytes: Uint8Array, own: OwnBatch): Promise<Position>;
  readonly batchBytesMax: number;
  /**
   * Resolves to a position above every entry whose append() had resolved, in any process, before the call.
   * By then the listener has received everything below that position.
   */
  sync(): Promise<Position>;
  /**
   * Publishes a text for this process, replacing the previous one: see ClusterListener.processes(). The
   * text may be published even if the call rejects.
   */
  publish(text: string): Promise<void>;
  /** Trims the log below `position` for all processes. Only whole batches are trimmed. */
  trim(position: Position): Promise<void>;
  /** Leaves the log without waiting for the lease to expire. Waits up to a second for appends in flight. */
  close(): Promise<void>;
}
