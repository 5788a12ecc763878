/** The definition of a transaction in a scenario. */
import type { Views } from '../../../runtime/objects/views.ts';

/** Thrown by a transaction to abort itself. None of its changes may ever become visible. */
export class VoluntaryAbort extends Error {}

/** The API of a transaction function. Keys are letters and values are numbers. */
export interface TransactionApi {
  get(key: string): number | undefined;
  set(key: string, value: number): void;
  /** Returns the number of keys by adding the `size` of each object. */
  size(): number;
  /** Reads a key that no client sets, in order to enlarge the read set. */
  touch(key: string): void;
  /** Returns all keys and values by reading each object as a whole. */
  scan(by?: ScanCall): ReadonlyMap<string, number>;
}

/** The map method to use for a scan. */
export type ScanCall = 'entries' | 'keys' | 'values' | 'forEach';

export interface TransactionSpec {
  readonly name: string;
  /**
   * The keys that the transaction uses; all by default. With partial hosts, its client opens only their
   * objects.
   */
  readonly keys?: string;
  readonly isReadOnly?: boolean;
  /** The number of retries after a conflict. The default is 0. */
  readonly retries?: number;
  /** Set to false to exempt the client from kills. */
  readonly isKillable?: false;
  /**
   * The transaction function. It may be a generator, in which case other clients can run at each yield. It
   * is rerun from the start to resume.
   */
  body(session: TransactionApi): unknown;
  /** An action that the client performs instead of a transaction. */
  act?(views: Views): Promise<unknown>;
}
