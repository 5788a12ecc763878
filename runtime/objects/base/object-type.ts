/** Object classes: validation of types and names, instantiation, and comparison of options. */

import { isDeepStrictEqual, types } from 'node:util';
import { timeOf } from '../../../common/dates.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { invalid } from '../records/log.ts';
import { classOf, temporalClassOf } from '../values/value-class.ts';
import type { ObjectBinding, ObjectPlayer } from './object-binding.ts';
import { versionOfClass } from './object-version.ts';
import { ReplicatedObject } from './replicated-object.ts';

/**
 * A class that can be passed to `tango.object`, normally a subclass of {@link TangoObject}.
 *
 * An object's name is bound to one type until the object is dropped. Opening the name with another type
 * fails with `ERR_TYPE_MISMATCH`. The type is identified by {@link typeName}.
 *
 * @typeParam O The type of the instances.
 */
export interface ObjectType<O> {
  /** Creates an instance. `tango.object` calls the constructor; do not call it yourself. */
  new (binding: ObjectBinding): O;
  /**
   * The name that identifies the type in the log, 1 to 1,024 bytes long. Define it as a static field, so
   * that the class can be renamed or minified.
   * @default The name of the class.
   */
  readonly typeName?: string;
  /**
   * The version of the class's state and operations, an integer from 0 to 4,294,967,295. Define it as a
   * static field, and increase it when either changes. {@link TangoObject.restore} receives the version that
   * wrote a state. Once a class has opened an object, classes with a lower version fail on that object with
   * `ERR_OLD_VERSION`. The field is ignored if it has any other value, or if the class has the `typeName` of
   * a built-in type. See docs/guides/custom-objects.md.
   * @default 0
   */
  readonly version?: unknown;
  /** The name of the class, which JavaScript sets. Used if {@link typeName} is absent. */
  readonly name: string;
  /** The prototype of the class. It must have `apply`, `checkpoint` and `restore`. */
  readonly prototype: object;
  /**
   * Converts an operation to the form in which `tango.changes()` reports it. Define it as a static method.
   * @default The feed reports the operation as `apply()` receives it.
   */
  describe?(operation: unknown): unknown;
  /**
   * @internal The container class, if the objects of this class have no streams of their own. One container
   *   object then stores all of them by name, as LockTable stores all locks.
   */
  readonly keeper?: ObjectType<ObjectContainer>;
  /** @internal For a container class: lists the objects that an operation changes, each with its change. */
  parts?(operation: unknown): [name: string, operation: unknown][];
}

/** A container for other objects. A contained object takes up space only while it is not empty. */
export interface ObjectContainer {
  /** Returns the contained object `name`. The instance is reused for as long as it is referenced. */
  part<O extends object>(type: ObjectType<O>, name: string): O;
}

/** Returns the reserved name of a container object. */
export function containerName(keeper: ObjectType<unknown>): string {
  return `\0${typeNameOf(keeper)}`;
}

/** The reserved name of the register and the lock of `tango.upgrade()`. Both are hidden from applications. */
export const UPGRADES_NAME = '\0upgrades';

/** The names of the library's hidden objects, each with the type name of its object. */
export const HIDDEN_TYPES: ReadonlyMap<unknown, string> = new Map([
  ['\0locks', 'locks'],
  [UPGRADES_NAME, 'register'],
]);

/** The limit for object names, and for `typeName` (docs/reference/api/custom-objects.md). */
const NAME_BYTES_MAX = 1024;

/** Returns the methods to name in the error for an invalid `type`: the missing ones, or else all three. */
function missingMethods(type: unknown): readonly string[] {
  const prototype = typeof type === 'function' ? type.prototype : undefined;
  const missing = METHODS.filter((method) => typeof prototype?.[method] !== 'function');
  return missing.length > 0 ? missing : METHODS;
}

export function typeNameOf(type: ObjectType<unknown>): string {
  return type.typeName ?? type.name;
}

/** Returns true if the class defines references(), which means that its views store log locations. */
export function storesReferences(type: ObjectType<unknown>): boolean {
  return 'references' in type.prototype;
}

/** Validates an object class and an object name. Throws ERR_INVALID_ARGUMENT. */
export function checkObject(type: unknown, name: unknown): void {
  if (!isObjectType(type)) {
    const expected = extendsOtherCopy(type)
      ? 'derived from this copy of tangolog (two copies are loaded; see `npm ls tangolog`)'
      : `a class that extends TangoObject and defines ${missingMethods(type).join(', ')}`;
    throw invalid('type', type, expected);
  }
  const typeName: unknown = typeNameOf(type);
  if (!isName(typeName) || typeName === '') {
    const expected = `a string of 1 to ${NAME_BYTES_MAX} bytes, by default the class's name`;
    throw invalid('typeName', typeName, expected);
  }
  versionOfClass(type);
  checkName(name);
}

/** Validates an object name and returns it. Throws ERR_INVALID_ARGUMENT. */
export function checkName(name: unknown): string {
  if (isName(name)) return name;
  throw invalid('name', name, `a string of at most ${NAME_BYTES_MAX} bytes`);
}

/**
 * Throws ERR_INVALID_ARGUMENT if the name belongs to a hidden object. Other names that start with U+0000 are
 * accepted, because existing stores may have them.
 */
export function checkNotHidden(name: unknown): void {
  if (!HIDDEN_TYPES.has(name)) return;
  const text = `the name is reserved for an internal object: name=${JSON.stringify(name)}`;
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}; choose another name`);
}

/** Throws ERR_INVALID_ARGUMENT if the name is invalid, or is reserved for internal objects. */
export function checkUnreservedName(argument: string, name: unknown): void {
  if (isName(name) && !name.startsWith('\0')) return;
  const expected = `a string of at most ${NAME_BYTES_MAX} bytes that does not start with U+0000`;
  throw invalid(argument, name, expected);
}

const METHODS = ['apply', 'checkpoint', 'restore'];

/** Returns true for a class that has a container, or that is an object class with the required methods. */
function isObjectType(type: unknown): type is ObjectType<unknown> {
  if (typeof type !== 'function') return false;
  if ('keeper' in type) return true;
  const { prototype } = type as { readonly prototype: unknown };
  if (!(prototype instanceof ReplicatedObject)) return false;
  return METHODS.every((method) => typeof Reflect.get(prototype, method) === 'function');
}

/** Returns true if the class extends the TangoObject of another installed copy of tangolog. */
function extendsOtherCopy(type: unknown): boolean {
  if (typeof type !== 'function' || type.prototype instanceof ReplicatedObject) return false;
  for (let base = Object.getPrototypeOf(type); base !== null; base = Object.getPrototypeOf(base)) {
    if (base.name === ReplicatedObject.name) return true;
  }
  return false;
}

function isName(name: unknown): name is string {
  return typeof name === 'string' && Buffer.byteLength(name) <= NAME_BYTES_MAX;
}

export interface NewObject<O> {
  readonly object: O;
  readonly player: ObjectPlayer;
}

/**
 * Instantiates an object class and returns the object with its view. If the constructor throws anything
 * other than a TangoError, that error becomes the `cause` of an ERR_INVALID_ARGUMENT.
 * @param bindingOf Creates the object's binding, whose bind() must call the given function.
 */
export function newObject<O>(
  type: ObjectType<O>,
  bindingOf: (bind: (player: ObjectPlayer) => void) => ObjectBinding,
): NewObject<O> {
  let player: ObjectPlayer | undefined;
  const binding = bindingOf((bound) => {
    player = bound;
  });
  try {
    const object = new type(binding);
    if (player === undefined) throw invalid('type', type, 'a class that extends TangoObject');
    return { object, player };
  } catch (cause) {
    if (cause instanceof TangoError) throw cause;
    const text = `the constructor threw an error: type=${typeNameOf(type)}, name=${binding.name}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text, { object: binding.name, cause });
  }
}

/**
 * Compares options by their own enumerable properties, recursively, and built-in objects such as Maps and
 * Dates by their contents. Two rules let code that opens an object twice pass newly built options each time:
 *
 * - Functions are compared by source text.
 * - Within an option that has methods, such as a codec, the contents of Maps, Sets and Dates are ignored.
 *   They may be working state, such as a cache that has filled since the object was opened.
 */
export function sameOptions(one: unknown, other: unknown): boolean {
  return isDeepStrictEqual(comparableCopy(one ?? {}), comparableCopy(other ?? {}));
}

/** The property in which a comparable copy holds the contents of a built-in object. */
const CONTENTS = Symbol('contents');

/** Copies options into a form for which isDeepStrictEqual() follows the rules of sameOptions(). */
function comparableCopy(options: unknown): unknown {
  // These handle cycles, which an option such as a codec with a recursive schema may contain.
  const [dataCopies, stateCopies] = [new Map<object, object>(), new Map<object, object>()];
  const copyOf = (value: unknown, isState: boolean): unknown => {
    if (typeof value === 'function') return { text: String(value) };
    if (typeof value !== 'object' || value === null) return value;
    const copies = isState ? stateCopies : dataCopies;
    const known = copies.get(value);
    if (known !== undefined) return known;
    const copy: Record<string | symbol, unknown> = Object.create(null);
    copies.set(value, copy);
    const temporal = temporalClassOf(value);
    if (temporal !== undefined) copy[CONTENTS] = [temporal.name, ...temporal.fieldsOf(value)];
    else if (types.isRegExp(value)) copy[CONTENTS] = String(value);
    else if (!isState) copy[CONTENTS] = contentsOf(value, (element) => copyOf(element, false));
    const holdsState = isState || (value !== options && hasMethods(value));
    for (const [name, property] of Object.entries(value)) {
      if (property !== undefined) copy[name] = copyOf(property, holdsState);
    }
    return copy;
  };
  return copyOf(options, false);
}

/** Returns the time of a Date, a copy of a Map or a Set, and undefined for any other object. */
function contentsOf(value: object, copyOf: (element: unknown) => unknown): unknown {
  if (types.isDate(value)) return timeOf(value);
  if (types.isSet(value)) return new Set(Array.from(value, copyOf));
  if (!types.isMap(value)) return undefined;
  return new Map(Array.from(value, ([key, element]) => [copyOf(key), copyOf(element)]));
}

/** Returns true for a plain object that has a function property, or an instance of a custom class. */
function hasMethods(value: object): boolean {
  const className = classOf(value);
  if (className !== 'Object') return className === undefined;
  return Object.values(value).some((property) => typeof property === 'function');
}

/** Throws ERR_TYPE_MISMATCH if the requested type name differs from the stored one. */
export function checkType(name: string, requested: string, type: string): void {
  if (requested === type) return;
  const text = `the object already exists with another type: name=${name}, type=${type}`;
  throw new TangoError('ERR_TYPE_MISMATCH', text, { object: name });
}
