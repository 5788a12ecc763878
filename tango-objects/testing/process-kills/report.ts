/** The reports that a process sends about an on-disk log before it is killed. */
import { checkedIdentityOf } from '../support/checked-identity.ts';

export interface Transfer {
  readonly teller: string;
  /** Counts from 1 for each teller. A teller makes one transfer at a time. */
  readonly number: number;
  readonly from: number;
  readonly to: number;
  readonly amount: number;
}

/** A teller's last transfer, and the version of the key that records it. */
export type TellerState = readonly [teller: string, number, version: number];

export type Placed = readonly [position: number, text: string];

/** The state that a process finds when it opens the log. */
export interface RecoveredState {
  /** Empty if the accounts have not been created yet. */
  readonly balances: readonly number[];
  readonly tellers: readonly TellerState[];
  readonly counter: number;
  /** Everything below this position is trimmed. */
  readonly trimMark: number;
  readonly tail: number;
  readonly entries: readonly Placed[];
  /** The token from acquiring the lock, which must be free because its earlier holders are dead. */
  readonly token: number;
}

export type Report =
  | { readonly kind: 'opens' }
  | { readonly kind: 'found'; readonly found: RecoveredState }
  /** The accounts have been created. */
  | { readonly kind: 'founded' }
  | { readonly kind: 'transfers'; readonly transfer: Transfer }
  | { readonly kind: 'transferred'; readonly teller: string; readonly version: number }
  | { readonly kind: 'appends'; readonly text: string }
  | { readonly kind: 'appended'; readonly text: string; readonly position: number }
  /** An entry that was read, possibly before it was durable. */
  | { readonly kind: 'seen'; readonly text: string; readonly position: number }
  | { readonly kind: 'counts' }
  | { readonly kind: 'counted'; readonly sum: number }
  | { readonly kind: 'locked'; readonly token: number }
  | { readonly kind: 'trimmed' }
  | { readonly kind: 'closed' };

export type Reporter = (report: Report) => void;

export const ACCOUNTS = 8;
export const OPENING_BALANCE = 100;
/** The stream of the entries that are appended directly to the log. */
export const STREAM = 7;

/** Returns the text that identifies an entry in the reports. Throws if the payload is corrupt. */
export function textOf(payload: Uint8Array): string {
  const { thread, sequence } = checkedIdentityOf(payload);
  return `${thread}:${sequence}`;
}
