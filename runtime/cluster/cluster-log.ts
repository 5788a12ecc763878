/** The log that processes share, as a gateway sees it: batches in one order; positions count entries. */
import type { Position } from '../log/log-entry.ts';

/** Set by the process that came first. Only `logBytes` can change later, and only upwards. */
export interface ClusterShape {
  readonly entryBytesMax: number;
  /** The limit; Infinity: there is none. */
  readonly logBytes: number;
  readonly backpointers: number;
  /** Each chain of storage units has `logBytes`: what fits one process has to fit all; default: 1. */
  readonly chains?: number;
  /** Of a log that was moved here: so many numbers of processes were used before. */
  readonly processesBefore?: number;
}

/** What a process insists on. */
export type GivenSizes = {
  readonly [K in 'entryBytesMax' | 'logBytes' | 'backpointers' | 'chains']?: number | undefined;
};

/** What happens in the log, in order, each once. None of these may throw. */
export interface ClusterListener {
  /** The batch begins at `position`, and its bytes never change. `own`: as given to append() here. */
  batch(position: Position, entries: number, bytes: Uint8Array, own: OwnBatch | undefined): void;
  /** Resolves once the listener can take more. Only batches that were there before wait for it. */
  ready?(): Promise<void>;
  /** Everything below `position`, which has been seen, is forgotten. */
  trimmed(position: Position): void;
  /** The next batch is at `position`; what was below is trimmed unseen. A new listener stands at 0. */
  passed(position: Position): void;
  /**
   * The numbers of the processes that live, this one too, with what each has said last: '' if it has not said
   * anything in its present life. Called before the first batch, and on each change, before any batch of
   * another process that came after it.
   */
  processes(alive: ReadonlyMap<number, string>): void;
  /** A process has raised the log's `logBytes`, possibly before this one joined. May repeat a value. */
  limitRaised(logBytes: number): void;
  /** No process takes this one for dead until `untilMs` of monotonicMs(). Told again and again. */
  livesUntil(untilMs: number): void;
  /**
   * The process's lease had ended while it lived: others have taken it for dead, and given away what its
   * threads held. Called BEFORE it lives again, under the same number, and after everything that it had
   * appended until then was told. The rest of it has been rejected, and never comes.
   */
  lapsed(): void;
  /** The log cannot go on: sealed, replaced, or its prefix deleted. Nothing follows. */
  ended(error: Error): void;
}

/** Chosen by the caller of append(); comes back with the batch. */
export type OwnBatch = object;

export interface ClusterLog {
  /** The number of this process, from joinCluster(): 1 … 32,767; no two that live have the same. */
  readonly process: number;
  readonly shape: ClusterShape;
  /** Tells all that is not trimmed, but for batches that end at or below `from`. Once. Resolves as sync(). */
  follow(listener: ClusterListener, from?: Position): Promise<Position>;
  /**
   * Appends `entries` entries at once, exactly once. `bytes`: at most `batchBytesMax`; never changed from
   * then on. Any number may be under way; those of one process keep no order among themselves. Resolves
   * after the listener was told. Rejects with a TangoError. If its code is ERR_TIMEOUT, the batch may be in
   * the log, and may still come, with `own`; with any other code it is not, and never will be.
   */
  append(entries: number, bytes: Uint8Array, own: OwnBatch): Promise<Position>;
  readonly batchBytesMax: number;
  /** One past the last entry whose append() had resolved anywhere; the listener has all below it. */
  sync(): Promise<Position>;
  /** Replaces what this process has told the others: see processes(). It may be told although it rejects. */
  say(text: string): Promise<void>;
  /** Forgets everything below `position` for all processes, as far as whole batches allow. */
  trim(position: Position): Promise<void>;
  /** Ends the process's life in the log at once. Appends under way are waited for, up to a second. */
  close(): Promise<void>;
}
