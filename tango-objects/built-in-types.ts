/** The descriptors of the built-in object types, for the code that handles all types alike. */
import type { TypeDescriptor } from './base/type-descriptor.ts';
import { counterDescriptor } from './counter/counter-descriptor.ts';
import { jobsDescriptor } from './jobs/jobs-descriptor.ts';
import { ledgersDescriptor } from './ledgers/ledgers-descriptor.ts';
import { listDescriptor } from './list/list-descriptor.ts';
import { lockDescriptor } from './lock/lock-descriptor.ts';
import { logMapDescriptor, mapDescriptor, sortedMapDescriptor } from './map/map-descriptor.ts';
import { namespaceDescriptor } from './namespace/namespace-descriptor.ts';
import { queueDescriptor } from './queue/queue-descriptor.ts';
import { registerDescriptor } from './register/register-descriptor.ts';
import { setDescriptor } from './set/set-descriptor.ts';

export const BUILT_IN_TYPES: readonly TypeDescriptor<unknown>[] = [
  registerDescriptor,
  counterDescriptor,
  mapDescriptor,
  sortedMapDescriptor,
  logMapDescriptor,
  setDescriptor,
  listDescriptor,
  queueDescriptor,
  jobsDescriptor,
  ledgersDescriptor,
  namespaceDescriptor,
  lockDescriptor,
];

/** The classes of the built-in types. With them, a thread can play objects that it has not opened. */
export const BUILT_IN_CLASSES = BUILT_IN_TYPES.map(({ type }) => type);

/** Returns the descriptor for an instance of a built-in class or of its subclass, and otherwise undefined. */
export function descriptorOf(view: unknown): TypeDescriptor<unknown> | undefined {
  return BUILT_IN_TYPES.find(({ type }) => view instanceof type);
}
