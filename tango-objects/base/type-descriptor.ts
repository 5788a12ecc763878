/**
 * Describes a built-in object type to the code that handles all types alike: playback, `tango.objects()`,
 * metrics, the dashboard, export and import, and the store commands. Each type has one descriptor in its
 * folder, and built-in-types.ts lists them.
 */
import type { ObjectType } from '../../runtime/objects/base/object-type.ts';
import type { ViewLines } from '../export/class-lines.ts';

/** Every property is required, so a type that lacks a capability has to say so with `undefined`. */
export interface TypeDescriptor<O> {
  /** The class. Its `typeName` identifies the type in the log and in exports. */
  readonly type: ObjectType<O> & { readonly typeName: string };
  /**
   * Returns the number of elements, for `tango.objects()`, metrics, the dashboard and `tangolog inspect`.
   * Undefined if the type is not a collection.
   */
  readonly countElements: ((object: O) => number) | undefined;
  /** The line format for export and import. Undefined if objects of the type are never exported. */
  readonly lines: ViewLines<O> | undefined;
}

/**
 * Checks the parts of a descriptor against its class, and erases the class from the result type so that all
 * descriptors fit in one list. Callers must pass only instances of `type` to the descriptor's functions.
 */
export function defineType<O>(descriptor: TypeDescriptor<O>): TypeDescriptor<unknown> {
  return descriptor as TypeDescriptor<unknown>;
}
