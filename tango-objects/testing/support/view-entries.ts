/** Shows tests how a map, a sorted map or a set stores its entries. */
import { TABLE_HOOKS, type TableBacked } from '../../../runtime/objects/base/table-state.ts';
import type { ViewEntries } from '../../tables/table-access.ts';
import { EntryTableHooks } from '../../tables/table-hooks.ts';

/** Returns no `rows` for an object that stores slices. */
export function entriesOf(object: object): Partial<ViewEntries<unknown, unknown>> {
  const hooks = (object as TableBacked)[TABLE_HOOKS]?.();
  return hooks instanceof EntryTableHooks ? hooks.host.entries() : {};
}
