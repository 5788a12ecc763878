/** Classes of objects, and the names that objects have. */
import { isDeepStrictEqual } from 'node:util';
import { TangoError } from '../../../common/tango-error.ts';
import { invalid } from '../records/log.ts';
import type { ObjectBinding, ObjectPlayer } from './object-binding.ts';
import { ReplicatedObject } from './replicated-object.ts';

/** A class of objects. A name belongs to one type for ever, identified by `typeName` or the class's name. */
export interface ObjectType<O> {
  new (binding: ObjectBinding): O;
  readonly typeName?: string;
  readonly name: string;
  readonly prototype: object;
  /** How a change feed describes an operation; default: as apply() gets it. */
  describe?(operation: unknown): unknown;
  /** The class whose only object keeps all objects of this class, by name: they have no own streams. */
  readonly keeper?: ObjectType<ObjectKeeper>;
  /** For a keeper: which of its objects an operation changes and how, in the form of `describe`. */
  parts?(operation: unknown): [name: string, operation: unknown][];
}

/** An object that contains others, which exist as long as there is something in them. */
export interface ObjectKeeper {
  /** The object of that name, the same one as long as it is referred to. Made with `keeper`: this. */
  part<O extends object>(type: ObjectType<O>, name: string): O;
}

/** A name that no application can give. */
export function keeperName(keeper: ObjectType<unknown>): string {
  return `\0${typeNameOf(keeper)}`;
}

const NAME_BYTES_MAX = 1024;

export function typeNameOf(type: ObjectType<unknown>): string {
  return type.typeName ?? type.name;
}

/** Whether views of the class keep places in the log, which means that it has references(). */
export function keepsReferences(type: ObjectType<unknown>): boolean {
  return 'references' in type.prototype;
}

/** Throws ERR_INVALID_ARGUMENT. */
export function checkObject(type: unknown, name: unknown): void {
  if (!isObjectType(type)) {
    const expected = isOfOtherCopy(type)
      ? 'of the same copy of tangolog: two are loaded, see `npm ls tangolog`'
      : `a class that extends TangoObject, with ${METHODS.join(', ')}`;
    throw invalid('type', type, expected);
  }
  const typeName: unknown = typeNameOf(type);
  if (!isName(typeName) || typeName === '') {
    const expected = `a string of 1 to ${NAME_BYTES_MAX} bytes, by default the class's name`;
    throw invalid('typeName', typeName, expected);
  }
  checkName(name);
}

/** Throws ERR_INVALID_ARGUMENT. */
export function checkName(name: unknown): string {
  if (isName(name)) return name;
  throw invalid('name', name, `a string of at most ${NAME_BYTES_MAX} bytes`);
}

const METHODS = ['apply', 'checkpoint', 'restore'];

/** Whether objects can be made of it: TangoObject itself lacks the methods. */
function isObjectType(type: unknown): type is ObjectType<unknown> {
  if (typeof type !== 'function') return false;
  if ('keeper' in type) return true;
  const { prototype } = type as { readonly prototype: unknown };
  if (!(prototype instanceof ReplicatedObject)) return false;
  return METHODS.every((method) => typeof Reflect.get(prototype, method) === 'function');
}

/** Whether the class extends a TangoObject that is not the one here. */
function isOfOtherCopy(type: unknown): boolean {
  if (typeof type !== 'function' || type.prototype instanceof ReplicatedObject) return false;
  for (let one = Object.getPrototypeOf(type); one !== null; one = Object.getPrototypeOf(one)) {
    if (one.name === ReplicatedObject.name) return true;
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

/** If the constructor throws anything but a TangoError, that is the `cause` of an ERR_INVALID_ARGUMENT. */
export function newObject<O>(
  type: ObjectType<O>,
  bindingOf: (host: (player: ObjectPlayer) => void) => ObjectBinding,
): NewObject<O> {
  let player: ObjectPlayer | undefined;
  const binding = bindingOf((own) => {
    player = own;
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

/** Functions are equal if their source texts are, since a repeated call creates new functions. */
export function sameOptions(one: unknown, other: unknown): boolean {
  return isDeepStrictEqual(withTexts(one ?? {}), withTexts(other ?? {}));
}

/** `copies`: a codec may contain itself, for example parts of a schema that refer to the whole. */
function withTexts(value: unknown, copies = new Map<object, object>()): unknown {
  if (typeof value === 'function') return { text: String(value) };
  if (typeof value !== 'object' || value === null) return value;
  const known = copies.get(value);
  if (known !== undefined) return known;
  const copy: Record<string, unknown> = Object.create(null);
  copies.set(value, copy);
  for (const [name, one] of Object.entries(value)) {
    if (one !== undefined) copy[name] = withTexts(one, copies);
  }
  return copy;
}

/** Throws ERR_TYPE_MISMATCH. */
export function checkType(name: string, asked: string, type: string): void {
  if (asked === type) return;
  const text = `the object is of another type: name=${name}, type=${type}`;
  throw new TangoError('ERR_TYPE_MISMATCH', text, { object: name });
}
