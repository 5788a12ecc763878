/** Opens built-in objects by name. Shared by the methods of Tango and of TangoSnapshot. */
import { checkObjectOptions, type ObjectOptions } from '../runtime/log/durability.ts';
import type { ObjectType } from '../runtime/objects/base/object-type.ts';
import type { ObjectsAt } from '../runtime/objects/history/history.ts';
import { type LockOptions, openLockWithOptions, TangoLock } from './lock/tango-lock.ts';
import type { IndexedMapOptions } from './map/map-options.ts';
import { TangoLogMap } from './map/tango-log-map.ts';
import { TangoMap } from './map/tango-map.ts';

/** Anything that can open objects: a Tango or a snapshot. */
type ObjectOpener = Pick<ObjectsAt, 'object'>;

/** Calls `open`, and applies the options of a lock, which cannot read them. Ignores unknown options. */
export function openWithOptions<O>(
  type: ObjectType<O>,
  options: unknown,
  open: () => Promise<O>,
): Promise<O> {
  if ((type as unknown) !== TangoLock || options === undefined || options === null) return open();
  const { permits, durability } = options as LockOptions;
  return openLockWithOptions(
    { permits, durability },
    open as () => Promise<TangoLock>,
  ) as Promise<O>;
}

/** Opens an object whose type accepts only the options that all objects have. */
export function openObject<O>(
  from: ObjectOpener,
  type: ObjectType<O>,
  name: string,
  options: ObjectOptions = {},
): Promise<O> {
  try {
    checkObjectOptions('this object', options);
  } catch (error) {
    return Promise.reject(error);
  }
  const { durability } = options;
  return from.object(type, name, durability && { durability });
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
