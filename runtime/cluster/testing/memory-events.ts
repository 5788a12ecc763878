/** The options and state that the processes of a MemoryCluster share. */
import type { Random } from '../../../actors/simulation/random.ts';
import type { Position } from '../../log/log-entry.ts';
import type { ClusterShape, OwnBatch } from '../cluster-log.ts';

export interface MemoryClusterOptions {
  readonly random: Random;
  readonly shape?: ClusterShape;
  /** The maximum delay of a message in either direction. Defaults to 2. */
  readonly delayMsMax?: number;
  /** The fraction of appends that fail with ERR_TIMEOUT. Half of them still take effect. Defaults to 0. */
  readonly lossRate?: number;
  readonly batchBytesMax?: number;
  readonly sessionTimeoutMs?: number;
  /** The maximum time until an operation of a disconnected process fails. Defaults to 1000. */
  readonly timeoutMs?: number;
  /** The timer function. Defaults to setTimeout. */
  readonly later?: (callback: () => void, ms: number) => unknown;
  /** The clock. Defaults to monotonicMs(). */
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
  /** All events so far. Each process receives them in this order. */
  readonly events: readonly ClusterEvent[];
  /** The batches that are not trimmed. */
  readonly batches: readonly Batch[];
  readonly base: Position;
  readonly alive: ReadonlyMap<number, string>;
  append(batch: Omit<Batch, 'position'>): Position;
  /** Trims the batches that lie entirely below `position`. */
  trim(position: Position): void;
  setAlive(process: number, isAlive: boolean): void;
  say(process: number, text: string): void;
  /** Resolves after a random message delay. */
  delay(): Promise<void>;
}
