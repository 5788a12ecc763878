/** The base class of an application's own objects. */

import { defineInspection } from './inspection.ts';
import { ReplicatedObject } from './replicated-object.ts';
import { checkCalls } from './signatures.ts';

/**
 * The base class for your own replicated objects. Open an instance with `tango.object(Type, name)`.
 *
 * A subclass implements {@link apply}, {@link checkpoint} and {@link restore}. Its public methods read the
 * state through {@link query} and change it through {@link update}. Only `apply()` may modify the state.
 * Every thread calls it with the same operations in log order, so it must be deterministic. If it throws on
 * an operation from the log, the object fails with `ERR_CORRUPT`. The object also fails if a checkpoint
 * shows that its state differs between threads, but only states of up to 64 KiB are compared. Other objects
 * are not affected. The optional static members `typeName`, `version` and `describe` are described in
 * {@link ObjectType}. See docs/guides/custom-objects.md.
 *
 * The errors below apply to every object, including the built-in ones. Reads and `Sync` methods throw them,
 * and async methods reject with them.
 *
 * @typeParam Operation The type of the operations that `update()` passes to `apply()`.
 * @throws `ERR_CLOSED` if the log is closed.
 * @throws `ERR_CORRUPT` if `apply()` has failed or a log entry is lost.
 * @throws `ERR_DROPPED` if the object was dropped with {@link Tango.drop}.
 * @throws `ERR_OLD_VERSION` if a class with a higher {@link ObjectType.version} has opened the object.
 * @throws `ERR_TRIMMED` if the log was trimmed past this thread's state and no checkpoint covers the gap.
 * @throws `ERR_TIMEOUT` or `ERR_ACTOR_EXITED` if the log does not respond. If the error of a change has a
 *   `position`, the change may or may not be in the log.
 * @throws `ERR_INVALID_ARGUMENT` if a change cannot be encoded. Nothing is appended.
 * @throws `ERR_ENTRY_TOO_LARGE` if a change is larger than 16 MiB.
 * @throws `ERR_LOG_FULL` or `ERR_DISK_FULL` if there is no space for a change.
 * @throws `ERR_DISK_FAILED` if a change cannot be written because the disk has failed.
 * @throws `ERR_SESSION_EXPIRED` from every change while the thread has a lost {@link LockHold}, and from one
 *   change after it has lost its ephemeral nodes.
 * @throws `ERR_UNSUPPORTED` for a change to an object of a snapshot.
 * @example
 * ```js
 * class Journal extends TangoObject {
 *   static typeName = 'journal';
 *   #lines = [];
 *   get lines() { return this.query(() => [...this.#lines]); }
 *   add(line) { return this.update(line); }
 *   apply(line) { return this.#lines.push(line); }
 *   checkpoint() { return this.#lines; }
 *   restore(state) { this.#lines = state; }
 * }
 * const journal = await tango.object(Journal, 'journal');
 * console.log(await journal.add('opened'), journal.lines); // 1 [ 'opened' ]
 * ```
 */
export abstract class TangoObject<Operation = unknown> extends ReplicatedObject<Operation> {
  /**
   * Appends an operation to the log, and resolves to what {@link apply} returns for it.
   *
   * Inside a transaction, use {@link updateSync}. There the change is buffered until the commit, and the
   * result reflects the transaction's snapshot and its own earlier changes.
   *
   * @param operation Any encodable value. It is copied before the call returns.
   * @param keys The keys that the operation changes and that its result depends on. Transactions that read
   *   only other keys do not conflict with it. Omit it to mean the whole object.
   * @throws The `TangoError` that `apply()` returns to reject the operation, or whatever {@link check}
   *   throws.
   */
  protected update<R>(operation: Operation, keys?: readonly unknown[]): Promise<R> {
    return this.change<R>(operation, keys);
  }

  /**
   * Appends an operation, blocks until it is applied, and returns the result of `apply()`. In a
   * transaction, it buffers the change and does not block. See {@link update}.
   */
  protected updateSync<R>(operation: Operation, keys?: readonly unknown[]): R {
    return this.changeSync<R>(operation, keys);
  }

  /** @internal The whole operation is application data, with no wrapping arrays. */
  protected override framesOf(): number {
    return 0;
  }

  static {
    defineInspection(
      // biome-ignore lint/complexity/noThisInStatic: a bundler renames a class that refers to itself by name.
      this.prototype,
      (object) => ({ value: object.query(() => object.checkpoint()) }),
      // JSON has only the fields that the subclass adds.
      (object) => ({ ...object, name: undefined, ownsOperations: undefined }),
    );
  }
}

checkCalls(TangoObject.prototype, 'object', {
  sync: 'query(read, key?) operationAt(find, key?)',
  async: 'update(operation, keys?)',
});
