/** The descriptor of TangoNamespace. Its elements are the nodes. */
import { defineType } from '../base/type-descriptor.ts';
import { namespaceLines } from './namespace-lines.ts';
import { TangoNamespace } from './tango-namespace.ts';

export const namespaceDescriptor = defineType<TangoNamespace>({
  type: TangoNamespace,
  countElements: (namespace) => namespace.nodeCount,
  lines: namespaceLines,
});
