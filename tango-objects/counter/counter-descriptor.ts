/** The descriptor of TangoCounter. An export has one line with the value. */
import { defineType } from '../base/type-descriptor.ts';
import { importOnce } from '../export/element-lines.ts';
import { TangoCounter } from './tango-counter.ts';

export const counterDescriptor = defineType<TangoCounter>({
  type: TangoCounter,
  countElements: undefined,
  lines: {
    timeFields: [],
    lines: (counter) => [{ value: counter.value }],
    createImporter: (counter) => importOnce((value) => counter.add(value as number)),
  },
});
