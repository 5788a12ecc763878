/** The descriptor of TangoQueue. An export has one line per element, oldest first. */
import { defineType } from '../base/type-descriptor.ts';
import { valueLines } from '../export/element-lines.ts';
import { TangoQueue } from './tango-queue.ts';

export const queueDescriptor = defineType<TangoQueue>({
  type: TangoQueue,
  countElements: (queue) => queue.length,
  lines: valueLines((queue, value) => queue.push(value)),
});
