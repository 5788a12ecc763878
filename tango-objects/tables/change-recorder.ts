/** Collects the changes that a view makes after a mark, so that a rebase can apply them again. */
import { PackedRow, type RowPage } from './packed-rows.ts';
import type { Row } from './table-access.ts';

/** A deletion has DELETED as its row. */
export type Change<K> =
  | { readonly kind: 'key'; readonly key: K; readonly row: Row }
  | { readonly kind: 'ranks'; readonly from: number; readonly to: number }
  | { readonly kind: 'clear' };

/** Consecutive overwrites whose rows fill [start, end) of a page. The rows contain their keys. */
interface PackedRun {
  readonly kind: 'run';
  readonly page: RowPage;
  readonly start: number;
  end: number;
}

export class ChangeRecorder<K> {
  /** The number of changes that were added and not yet removed. Read-only outside this class. */
  size = 0;
  #items: (Change<K> | PackedRun)[] = [];

  add(change: Change<K>): void {
    this.size++;
    this.#items.push(change);
  }

  addPacked({ page, start, end }: PackedRow): void {
    this.size++;
    const last = this.#items.at(-1);
    if (last?.kind === 'run' && last.page === page && last.end === start) last.end = end;
    else this.#items.push({ kind: 'run', page, start, end });
  }

  /** Removes all changes, and returns them in order. */
  take(): Iterable<Change<K>> {
    const items = this.#items;
    this.clear();
    return changesIn(items);
  }

  clear(): void {
    this.#items = [];
    this.size = 0;
  }
}

function* changesIn<K>(items: readonly (Change<K> | PackedRun)[]): Iterable<Change<K>> {
  for (const item of items) {
    if (item.kind !== 'run') yield item;
    else {
      for (let at = item.start; at < item.end; ) {
        const row = new PackedRow(item.page, at);
        yield { kind: 'key', key: row.key as K, row };
        at = row.end;
      }
    }
  }
}
