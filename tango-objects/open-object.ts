/** Opens built-in objects by name. Shared by the methods of Tango and of TangoSnapshot. */

import { isPlain } from '../common/arguments.ts';
import { checkObjectOptions, type ObjectOptions } from '../runtime/log/durability.ts';
import type { ObjectType } from '../runtime/objects/base/object-type.ts';
import type { ObjectsAt } from '../runtime/objects/history/history.ts';
import { TangoCounter } from './counter/tango-counter.ts';
import { TangoJobs } from './jobs/tango-jobs.ts';
import { TangoLedgers } from './ledgers/tango-ledgers.ts';
import { TangoList } from './list/tango-list.ts';
import { type LockOptions, openLockWithOptions, TangoLock } from './lock/tango-lock.ts';
import type { IndexedMapOptions } from './map/map-options.ts';
import { TangoLogMap } from './map/tango-log-map.ts';
import { TangoMap } from './map/tango-map.ts';
import { TangoNamespace } from './namespace/tango-namespace.ts';
import { TangoQueue } from './queue/tango-queue.ts';
import { TangoRegister } from './register/tango-register.ts';
import { TangoSet } from './set/tango-set.ts';

/** Anything that can open objects: a Tango or a snapshot. */
type ObjectOpener = Pick<ObjectsAt, 'object'>;

/** The built-in classes whose only option is `durability`. A subclass may have options of its own. */
const PLAIN_TYPES: readonly unknown[] = [
  TangoCounter,
  TangoJobs,
  TangoLedgers,
  TangoList,
  TangoNamespace,
  TangoQueue,
  TangoRegister,
  TangoSet,
];

/** Calls `open`. Checks or applies the options of the built-in classes that do not read them. */
export function openWithOptions<O>(
  type: ObjectType<O>,
  options: unknown,
  open: () => Promise<O>,
): Promise<O> {
  if (options === undefined) return open();
  if ((type as unknown) === TangoLock)
    return openLockWithOptions(
      options as LockOptions,
      open as () => Promise<TangoLock>,
    ) as Promise<O>;
  try {
    if (PLAIN_TYPES.includes(type)) checkObjectOptions('this object', options as ObjectOptions);
  } catch (error) {
    return Promise.reject(error);
  }
  return open();
}

/** Opens an object whose type accepts only the options that all objects have. */
export function openObject<O>(
  from: ObjectOpener,
  type: ObjectType<O>,
  name: string,
  options: ObjectOptions | undefined,
): Promise<O> {
  // Like no options, empty options match whatever options the object is already open with.
  const isEmpty =
    isPlain(options) &&
    Object.entries(options).every(([name, value]) => name === 'durability' && value === undefined);
  return from.object(type, name, isEmpty ? undefined : options);
}

/** Opens a TangoLogMap if `options.values` is 'log', and a TangoMap otherwise. */
export function openMap<K, V>(
  from: ObjectOpener,
  name: string,
  options: IndexedMapOptions<K, V> | undefined,
): Promise<TangoLogMap<K, V>> | Promise<TangoMap<K, V>> {
  if (options?.values === 'log') return from.object<TangoLogMap<K, V>>(TangoLogMap, name, options);
  return from.object<TangoMap<K, V>>(TangoMap, name, options);
}

/**
 * Opens a lock. `options` are not passed to object(), because all locks are stored in one object and the
 * options belong to a single lock.
 */
export function openLock(
  from: ObjectOpener,
  name: string,
  options: LockOptions | undefined,
): Promise<TangoLock> {
  if (options === undefined) return from.object(TangoLock, name);
  return openLockWithOptions(options, () => from.object(TangoLock, name));
}
