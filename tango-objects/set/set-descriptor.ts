/** The descriptor of TangoSet. An export has one line per value. */
import { defineType } from '../base/type-descriptor.ts';
import { rejectDuplicate, valueLines } from '../export/element-lines.ts';
import { TangoSet } from './tango-set.ts';

export const setDescriptor = defineType<TangoSet>({
  type: TangoSet,
  countElements: (set) => set.size,
  lines: valueLines((set, value) =>
    rejectDuplicate(set.add(value), 'the set already has this value'),
  ),
});
