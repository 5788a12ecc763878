/** What the processes of a MemoryCluster share. */
import type { Random } from '../../../actors/testing/simulation/random.ts';
import type { Position } from '../../log/log-entry.ts';
import type { ClusterShape, OwnBatch } from '../cluster-log.ts';

export interface MemoryClusterOptions {
  readonly random: Random;
  readonly shape?: ClusterShape;
  /** Of each message, in either direction; default 2. */
  readonly delayMsMax?: number;
  /** The share of appends that end with ERR_TIMEOUT. Half of these are in the log in the end. Default 0. */
  readonly lossRate?: number;
  readonly batchBytesMax?: number;
  readonly sessionTimeoutMs?: number;
  /** An operation of a process that is cut off fails after at most so long; default 1000. */
  readonly timeoutMs?: number;
  /** Like setTimeout, which is the default. */
  readonly later?: (callback: () => void, ms: number) => unknown;
  /** Default: monotonicMs(). */
  readonly nowMs?: () => number;
}

export interface Batch {
  readonly position: Position;
  readonly entries: number;
  readonly bytes: Uint8Array;
  readonly process: number;
  readonly own: OwnBatch;
}

export type ClusterEvent =
  | { readonly kind: 'batch'; readonly batch: Batch }
  | { readonly kind: 'trimmed'; readonly position: Position }
  | { readonly kind: 'processes'; readonly alive: ReadonlyMap<number, string> }
  | { readonly kind: 'ended'; readonly error: Error };

export interface MemoryClusterState {
  readonly options: Required<MemoryClusterOptions>;
  /** Everything that happened, in its order: each process is told one after the other. */
  readonly events: readonly ClusterEvent[];
  /** Those that are not trimmed. */
  readonly batches: readonly Batch[];
  readonly base: Position;
  readonly alive: ReadonlyMap<number, string>;
  append(batch: Omit<Batch, 'position'>): Position;
  /** As far as whole batches allow. */
  trim(position: Position): void;
  setAlive(process: number, isAlive: boolean): void;
  say(process: number, text: string): void;
  /** For as long as a message is under way. */
  delay(): Promise<void>;
}
