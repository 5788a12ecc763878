/** The descriptor of TangoList. An export has one line per element, in list order. */
import { defineType } from '../base/type-descriptor.ts';
import { valueLines } from '../export/element-lines.ts';
import { TangoList } from './tango-list.ts';

export const listDescriptor = defineType<TangoList>({
  type: TangoList,
  countElements: (list) => list.length,
  lines: valueLines((list, value) => list.append(value)),
});
