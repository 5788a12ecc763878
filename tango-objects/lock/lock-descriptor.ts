/**
 * The descriptor of LockTable, the single object that stores all locks of a log. An export leaves locks out,
 * because a lock belongs to a running thread and has no meaning in another store.
 */
import { defineType } from '../base/type-descriptor.ts';
import { LockTable } from './lock-table.ts';

export const lockDescriptor = defineType<LockTable>({
  type: LockTable,
  countElements: undefined,
  lines: undefined,
});
