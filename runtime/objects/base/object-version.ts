/**
 * The versions of custom classes (protocol.md#versions). An object's stored version starts at 0. Before a
 * class with a higher version uses the object, it appends a version update to the object's stream, and its
 * states carry the version from then on. A view fails when it reaches a version newer than its class
 * supports, so it contributes no state to later checkpoints.
 *
 *   operation of a version update    0, which starts no encoded value · version (32 bits)
 */
import { show } from '../../../common/arguments.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { type ObjectId, RELOCATION_KEYS, type Update } from '../records/record.ts';
import { updateWith } from '../records/record-writer.ts';

type StoredOperation = Pick<Update, 'operation' | 'bytes' | 'start' | 'end'>;

interface VersionedClass {
  readonly version: unknown;
  readonly typeName: string;
  readonly name: string;
}

export const VERSION_UPDATE_TAG = 0;
export const VERSION_UPDATE_BYTES = 5;
const VERSION_MAX = 2 ** 32 - 1;

/** Every thread and tool reads objects of these types with the built-in class, so they have no versions. */
export const BUILT_IN_TYPE_NAMES: readonly string[] = [
  'counter',
  'jobs',
  'ledgers',
  'list',
  'locks',
  'log-map',
  'map',
  'namespace',
  'queue',
  'register',
  'set',
  'sorted-map',
];

/** Returns the version of a class, or undefined if it has none. Throws if the version is invalid. */
export function versionOfClass(type: object): number | undefined {
  const { version, typeName = '', name } = type as Partial<VersionedClass>;
  if (version === undefined) return undefined;
  const isBuiltIn = BUILT_IN_TYPE_NAMES.includes(typeName);
  const isValid = typeof version === 'number' && Number.isInteger(version) && version >= 0;
  if (isValid && version <= VERSION_MAX && !isBuiltIn) return version;
  const remedy = isBuiltIn
    ? 'give the subclass its own static typeName'
    : `use an integer from 0 to ${VERSION_MAX}`;
  const text = `the class cannot have this static version: class=${name}, version=${show(version)}`;
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}; ${remedy}, or rename the field`);
}

/** Creates a version update. Like a relocation, it causes no conflict and appears in no feed. */
export function versionUpdate(object: ObjectId, version: number): Update {
  const bytes = Buffer.alloc(VERSION_UPDATE_BYTES, VERSION_UPDATE_TAG);
  bytes.writeUint32LE(version, 1);
  return updateWith(object, RELOCATION_KEYS, bytes);
}

export function isVersionUpdate({ operation, bytes, start, end }: StoredOperation): boolean {
  if (operation !== undefined || end - start !== VERSION_UPDATE_BYTES) return false;
  return bytes[start] === VERSION_UPDATE_TAG;
}

/** The error of a view whose class is too old. It retains its code when a restore throws it. */
export class OldVersionError extends TangoError {}

/** Compares the version of one view's class with the object's stored version. */
export class ViewVersion {
  /** The name is read for each error, because a rename changes it. */
  readonly #object: { readonly name: string };
  readonly #isDeclared: boolean;
  /** The version of the class. */
  readonly own: number;
  /** The object's version at the position of the view. Read-only outside this class. */
  stored = 0;
  /**
   * Whether the view depends on which checkpoint of an older version it has started from: operations before
   * that checkpoint went through the old apply(), and later operations through the new apply().
   */
  dependsOnOlderState = false;

  constructor(type: object, object: { readonly name: string }) {
    const version = versionOfClass(type);
    this.#object = object;
    this.#isDeclared = version !== undefined;
    this.own = version ?? 0;
  }

  /** Returns the version argument for restore() and restoring(). A class without a version gets none. */
  argument(version = this.own): [version: number] {
    return (this.#isDeclared ? [version] : []) as [number];
  }

  /** Call BEFORE a state of `version` is decoded. Throws if the class is too old. Returns argument(). */
  checkState(version: number): [version: number] {
    if (version > this.own) throw this.#error(version);
    return this.argument(version);
  }

  /** Call when the view is replaced by a state of `version`. */
  restored(version: number): void {
    this.stored = version;
    this.dependsOnOlderState = false;
  }

  /** Applies a version update. Returns the view's failure if the class is too old. */
  apply({ bytes, start }: StoredOperation, isFresh: boolean): TangoError | undefined {
    const version = new DataView(bytes.buffer, bytes.byteOffset).getUint32(start + 1, true);
    if (version <= this.stored) return undefined;
    this.stored = version;
    this.dependsOnOlderState = !isFresh;
    return version > this.own ? this.#error(version) : undefined;
  }

  #error(stored: number): TangoError {
    const { name } = this.#object;
    const values = `object=${name}, version=${this.own}, storedVersion=${stored}`;
    const text = `a newer version of the class has opened the object: ${values}; run the newer code`;
    return new OldVersionError('ERR_OLD_VERSION', text, { object: name });
  }
}

/**
 * Returns the error for a change that was appended, but whose result the failed view cannot compute.
 *
 * @param result What apply() has returned, if the view has failed only after the change.
 */
export function appendedChangeError({ message, object }: TangoError, result: unknown): TangoError {
  const text = `the change is in the log, but its result is unknown, because ${message}`;
  // This class has rejected the operation, but the newer class may accept it when it replays the log.
  const outcome = result instanceof TangoError ? 'unknown' : 'applied';
  return new TangoError('ERR_OLD_VERSION', text, {
    ...(object !== undefined && { object }),
    outcome,
  });
}
