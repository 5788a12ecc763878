/** Builds a map's indexes for the entries that a restore or a rebase is about to install. */
import type { IndexBuilder, ViewEntries } from '../tables/table-access.ts';
import type { KeyIndexes } from './key-indexes.ts';
import { BEFORE_ALL_DEADLINES } from './versioned-entries.ts';

/**
 * @param indexes Empty indexes, which the view must not use until `install` is called.
 * @param decode Converts a stored value for the index functions.
 */
export function indexFollower<K, V>(
  indexes: KeyIndexes<K, V>,
  next: ViewEntries<K, unknown>,
  decode: (stored: unknown) => V,
  install: () => void,
): IndexBuilder<K> {
  return {
    *build() {
      if (next.rows !== undefined) yield* indexes.load({ entries: next.rows.table, decode });
      const added = (next.added ?? next).cursor();
      while (added.advance(BEFORE_ALL_DEADLINES)) {
        indexes.set(added.key, () => decode(added.value));
        yield;
      }
    },
    changed(key) {
      if (next.has(key)) indexes.set(key, () => decode(next.get(key)));
      else indexes.delete(key);
    },
    cleared: () => indexes.clear(),
    switchOver: install,
  };
}
