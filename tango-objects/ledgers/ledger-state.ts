/** A ledger as a view stores it, and as a checkpoint lists it. */
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import type { CountedTree } from '../collections/counted-tree.ts';

export interface Ledger {
  /**
   * The incarnation (ReplicatedObject.writer) of the thread that may append, or undefined if the ledger is
   * sealed.
   */
  readonly writer: number | undefined;
  /** The location of each entry in the log. */
  readonly entries: CountedTree<ApplyContext>;
  /** `entries` may be modified in place only while this equals the view's #generation. */
  readonly generation: number;
}

/** A checkpoint element: a ledger, or the location of one of its entries. The entries follow their ledger. */
export type SavedElement =
  | readonly [ledger: number, writer: number | undefined]
  | readonly [ledger: number, position: number, index: number, update: number, from: number];

/** An entry's location in the log, with the ledger and entry numbers that relocation() needs. */
export interface EntryLocation extends ApplyContext {
  readonly ledger: number;
  readonly entry: number;
}

export function* savedElementsOf(ledgers: Iterable<[number, Ledger]>): Iterable<SavedElement> {
  for (const [ledger, { writer, entries }] of ledgers) {
    yield [ledger, writer];
    for (const at of entries.values()) yield [ledger, at.position, at.index, at.update, at.from];
  }
}

/**
 * Yields the location of every entry. It also yields undefined after each ledger, so that the caller can
 * pause during a long run of empty ledgers (see FrozenState.references).
 */
export function* locationsOf(
  ledgers: Iterable<[number, Ledger]>,
): Iterable<EntryLocation | undefined> {
  for (const [ledger, { entries }] of ledgers) {
    let entry = 0;
    for (const { position, index, update, from } of entries.values()) {
      yield { position, index, update, from, ledger, entry: entry++ };
    }
    yield undefined;
  }
}
