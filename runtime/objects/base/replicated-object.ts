/** The base class of all replicated objects. An object's view is changed only by apply(), in log order. */

import { types } from 'node:util';
import { TangoError } from '../../../common/tango-error.ts';
import { trimmedError } from '../records/entry-loader.ts';
import { timeSliced } from '../records/log.ts';
import { isSameLocation, type LogReference } from '../records/log-reference.ts';
import { RELOCATION_KEYS, type Update } from '../records/record.ts';
import { updateOf } from '../records/record-writer.ts';
import { encodeKey } from '../values/object-key.ts';
import { decodeValue, encodeValue } from '../values/value-codec.ts';
import { Role } from '../values/value-encoder.ts';
import { inTransactionError, type ObjectBinding } from './object-binding.ts';
import {
  concatPieces,
  encodeFrozen,
  encodeState,
  type FrozenBytes,
  type FrozenReferences,
  type FrozenState,
  type Restoring,
  restoreState,
  restoringWhole,
} from './object-state.ts';
import { resultOf } from './playback-listener.ts';
import type { ApplyContext } from './player.ts';
import { dueUpdates, estimateGrowth } from './size-hooks.ts';
import { ELEMENT_COUNT, NEXT_DEADLINE, type SizeHooks } from './state-growth.ts';
import { type EncodedOperation, nestable, SpeculativeContext, type Undo } from './undo-scopes.ts';
import { applyFailedError, restoreFailedError } from './view-failures.ts';

/** @internal See ObjectPlayer.mayLackEffect. A symbol cannot collide with the members of a subclass. */
export const MAY_LACK_EFFECT = Symbol();

export abstract class ReplicatedObject<Operation = unknown> {
  readonly name: string;
  readonly #binding: ObjectBinding;
  /** Set when the view can no longer be trusted, for example because apply() has thrown. */
  #failure: TangoError | undefined;
  #isApplying = false;
  readonly #framesOf = (operation: unknown): number => this.framesOf(operation as Operation);
  /** @internal True if operations are arrays that the object creates and never mutates, so need no copy. */
  protected ownsOperations = false;
  /** True until the first change or restore. */
  #isFresh = true;
  /** The encoded state before the first change. Undefined if encoding it failed. */
  #initialState: Uint8Array | undefined;

  /** @internal Use `tango.object`. */
  constructor(binding: ObjectBinding) {
    this.#binding = binding;
    this.name = binding.name;
    const hooks = this as SizeHooks;
    binding.bind({
      writer: undefined,
      apply: this.#applyEncoded,
      state: () => this.#state(),
      restore: (state) => this.#restoreAll(state),
      freeze: () => this.#frozen(),
      restoring: () => this.#restoring(),
      references: () => this.references?.() ?? [],
      frozenReferences: () => this.#frozenReferences(),
      relocated: (update, at) => this.#relocated(update, at),
      growthOf: (update, earlier) =>
        this.#failure ? undefined : estimateGrowth(hooks, update, earlier),
      count: () => hooks[ELEMENT_COUNT]?.(),
      nextDeadline: () => hooks[NEXT_DEADLINE]?.() ?? Number.POSITIVE_INFINITY,
      dueUpdates: (now, count) => dueUpdates(hooks, binding.id, now, count),
      failure: () => this.#failure,
      fail: (error) => {
        this.#failure ??= error;
      },
      drop: (error) => {
        // Restore the initial state to free the view's memory.
        if (this.#initialState !== undefined) this.#restoreAll(this.#initialState);
        this.#failure = error;
      },
      id: binding.id,
      begin: () => this.#begin(),
      make: (update) => this.#applyEncoded(update, new SpeculativeContext(update), true),
      hasEffect: this.#hasEffect,
      mayLackEffect: (operation) =>
        this[MAY_LACK_EFFECT]?.(operation as Operation) ?? !!this.hasEffect,
    });
  }

  /**
   * Applies an operation to the view and returns its result. No other code may change the view. It must be
   * synchronous and deterministic: no clock, random numbers or other objects. To reject the operation,
   * change nothing and return a TangoError. That error is thrown to the caller, and the view remains
   * usable.
   */
  protected abstract apply(operation: Operation, at: ApplyContext): unknown;

  /** Validates an operation before it is appended. Override it, and throw to reject the operation. */
  protected check(_operation: Operation): void {}

  /**
   * Optional. Returns false if apply() would leave the current view unchanged. Nothing is appended then,
   * and the caller gets what apply() returns. The answer may depend only on the keys that the change names.
   */
  protected hasEffect?(operation: Operation): boolean;

  protected [MAY_LACK_EFFECT]?(operation: Operation): boolean;

  /** Returns the whole state as a value, from which restore() rebuilds the same view. */
  protected abstract checkpoint(): unknown;
  protected abstract restore(state: unknown): void;

  /**
   * Optional, for an object that stores log locations (the `at` of apply()) and reads them with
   * operationAt(). Returns every location that the view stores, so that it is not trimmed. Requires
   * relocation().
   */
  protected references?(): Iterable<ApplyContext>;

  /**
   * Returns an operation that appends the value at `at` again, or undefined if the view no longer stores
   * `at`. Applying it must only replace `at`, if it is still stored, by the new location. It is not a
   * change.
   */
  protected relocation?(operation: Operation, at: ApplyContext): Operation | undefined;

  /** Optional. Captures the current state as a series of slices, with any references(). See SlicedObject. */
  protected freeze?(): FrozenState;

  /** @internal How the slices of freeze() are encoded. */
  protected get sliceRole(): Role {
    return Role.VALUE;
  }

  /** @internal The number of nested arrays that an operation puts around the application's values. */
  protected framesOf(_operation: Operation): number {
    return 1;
  }

  /** Starts a restore. The result receives the slices of freeze(), or the value of checkpoint(). */
  protected restoring(): Restoring {
    return restoringWhole((state) => this.restore(state));
  }

  /**
   * Called before a transaction applies changes speculatively. Returns a function that rolls them back. The
   * default copies the whole state; override it if that is too expensive. See Undo for nested transactions.
   */
  protected tryOut(): Undo {
    const state = encodeValue(this.checkpoint(), `the state of ${this.name}`);
    return () => this.restore(decodeValue(state));
  }

  /**
   * Calls `read` on the up-to-date view, which includes every change that has completed in any thread. In a
   * transaction, the view is the snapshot plus the transaction's own changes. Blocks only for an entry that
   * is still being written. Throws ERR_TRIMMED, ERR_CLOSED, or ERR_CORRUPT once apply() has failed.
   * @param key The key that `read` depends on. If omitted, the read depends on the whole object.
   */
  protected query<T>(read: () => T, key?: unknown): T {
    this.ready(key);
    return read();
  }

  /** Brings the view up to date as query() does, so that the caller can read it directly afterwards. */
  protected ready(key?: unknown): void {
    if (!this.#isApplying) this.#binding.read(key);
    if (this.#failure !== undefined) throw this.#failure;
  }

  /**
   * Queries the view with `find`, and reads the operation at the log location that it returns. Returns
   * undefined if `find` does. Throws ERR_TRIMMED if the location was trimmed manually or is in trimmed
   * history.
   */
  protected operationAt(
    find: () => ApplyContext | undefined,
    key?: unknown,
  ): Operation | undefined {
    for (let before: ApplyContext | undefined; ; ) {
      this.ready(key);
      const at = find();
      if (at === undefined) return undefined;
      const operation = this.tryOperationAt(at);
      if (operation !== undefined) return operation;
      // A value is relocated before it is trimmed, so a view that has caught up has its new location.
      if (before !== undefined && isSameLocation(before, at)) throw trimmedError(at.from);
      before = at;
    }
  }

  /** Reads the operation at a log location from the view. Returns undefined if it has been trimmed. */
  protected tryOperationAt(at: ApplyContext): Operation | undefined {
    if (this.#isApplying) throw new TangoError('ERR_UNSUPPORTED', 'apply() must not read the log');
    const update = at instanceof SpeculativeContext ? at.change : this.#binding.updateAt(at);
    if (update === undefined) return undefined;
    return decodeValue(update.bytes, update.start, update.end) as Operation;
  }

  /** The ID of this thread's log client. It differs between threads and is never reused. */
  protected get writer(): number {
    return this.#binding.writer;
  }

  /** Yields to the event loop, and resolves afterwards. */
  protected turn(): Promise<void> {
    return this.#binding.turn();
  }

  /**
   * Appends an operation, and resolves to what apply() returns for it at its position in the log.
   * @param keys The keys that it changes and that its result depends on. If empty, the whole object.
   * @param term Pass ANY_TERM to make the change even if the thread has lost its session.
   */
  protected change<R>(
    operation: Operation,
    keys: readonly unknown[] = [],
    term?: number,
  ): Promise<R> {
    // In a transaction, throw synchronously: its function would not notice a rejected promise.
    if (this.#binding.isInBody()) return Promise.resolve(this.changeSync<R>(operation, keys));
    return timeSliced(this.#changed<R>(operation, keys, term));
  }

  /** The blocking variant of change(). Returns what apply() returns. */
  protected changeSync<R>(operation: Operation, keys: readonly unknown[] = [], term?: number): R {
    const update = this.#updateOf(operation, keys);
    return this.#result<R>(this.#binding.changeSync(update, true, term, operation));
  }

  /** Appends an operation without waiting for its result. Resolves once the operation is in the log. */
  protected write(operation: Operation, keys: readonly unknown[] = []): Promise<void> {
    if (this.#binding.isInBody()) return Promise.resolve(this.writeSync(operation, keys));
    try {
      const update = this.#updateOf(operation, keys);
      // Return the binding's promise directly. A second promise per change is costly in large batches.
      return this.#binding.change(update, false, undefined, operation) as Promise<undefined>;
    } catch (error) {
      return timeSliced(Promise.reject(error));
    }
  }

  /** The blocking variant of write(). Returns once the operation is in the log. */
  protected writeSync(operation: Operation, keys: readonly unknown[] = []): void {
    this.#binding.changeSync(this.#updateOf(operation, keys), false, undefined, operation);
  }

  /** Runs `body` as a transaction, or as a nested part of the running transaction. */
  protected transact<T>(body: () => T): Promise<T> {
    return this.#binding.transact(body);
  }

  /** The blocking variant of transact(). Returns what `body` returns. */
  protected transactSync<T>(body: () => T): T {
    return this.#binding.transactSync(body);
  }

  /**
   * Calls `read` each time the view has caught up, and resolves to its first result other than undefined.
   * Keeps the thread alive meanwhile. Rejects with what `read` throws, ERR_ABORTED or ERR_CLOSED. Throws
   * ERR_UNSUPPORTED in a transaction.
   */
  protected until<T>(read: () => T | undefined, signal?: AbortSignal): Promise<T> {
    return this.#binding.until(read, signal);
  }

  /** Throws ERR_UNSUPPORTED in a transaction. `what` describes the call, which may have to wait. */
  protected outsideBody(what: string): void {
    if (this.#binding.isInBody()) throw inTransactionError(what);
  }

  async #changed<R>(operation: Operation, keys: readonly unknown[], term?: number): Promise<R> {
    const update = this.#updateOf(operation, keys);
    return this.#result<R>(resultOf(await this.#binding.change(update, true, term, operation)));
  }

  #updateOf(operation: Operation, keys: readonly unknown[]): Update {
    if (this.#failure?.code === 'ERR_DROPPED') throw this.#failure;
    this.check(operation);
    const own = keys.length === 1 ? [encodeKey(keys[0])] : keys.map(encodeKey);
    return updateOf(this.#binding.id, own, operation, this.#framesOf, this.ownsOperations);
  }

  #relocated({ bytes, start, end }: Update, at: LogReference): Update | undefined {
    const operation = this.relocation?.(decodeValue(bytes, start, end) as Operation, at);
    if (operation === undefined) return undefined;
    return updateOf(this.#binding.id, RELOCATION_KEYS, operation, this.#framesOf);
  }

  #result<R>(result: unknown): R {
    if (this.#failure !== undefined) throw this.#failure;
    if (result instanceof TangoError) throw result;
    return result as R;
  }

  /** Calls apply(). An error is rethrown if the change is speculative, and otherwise fails this view. */
  readonly #applyEncoded = (
    update: EncodedOperation,
    at: ApplyContext,
    isSpeculative = false,
  ): unknown => {
    if (!isSpeculative) {
      if (this.#failure !== undefined) return undefined;
      if (this.#isFresh) this.#saveInitialState();
    }
    this.#isApplying = true;
    try {
      const operation = (this.ownsOperations && update.operation) || operationOf(update);
      const result = this.apply(operation as Operation, at);
      if (typeof result === 'object' && types.isPromise(result))
        throw new TypeError('apply() has returned a promise');
      return result;
    } catch (cause) {
      if (isSpeculative) throw cause;
      this.#failure = applyFailedError(this.name, at.position, cause);
      return undefined;
    } finally {
      this.#isApplying = false;
    }
  };

  /**
   * Returns false only if the decoded operation has no effect: the caller's operation may contain objects
   * that encoding changes. A failed view cannot decide, so it always returns true.
   */
  readonly #hasEffect = (update: Update, operation: unknown): boolean => {
    if (this.#failure !== undefined || this.hasEffect === undefined) return true;
    if (operation !== undefined && this.hasEffect(operation as Operation)) return true;
    return this.hasEffect(operationOf(update) as Operation);
  };

  /** Starts speculative changes. If their rollback throws, the view fails. */
  #begin(): Undo {
    const undo = this.tryOut();
    const tried = (): void => {
      try {
        undo();
      } catch (cause) {
        const text = `the changes of a transaction cannot be rolled back: object=${this.name}`;
        this.#failure = new TangoError('ERR_CORRUPT', text, { object: this.name, cause });
      }
    };
    return undo.keep === undefined ? tried : nestable(tried, undo.keep);
  }

  /** Saves the initial state, BEFORE the first change or restore. A recorded history starts from it. */
  #saveInitialState(): void {
    if (!this.#isFresh) return;
    this.#isFresh = false;
    try {
      this.#initialState = this.#state();
    } catch {
      // The next read of the object reports the failure.
    }
  }

  #state(): Uint8Array {
    const { pieces, thaw } = this.#frozen();
    try {
      return concatPieces(pieces);
    } finally {
      for (const _step of thaw?.() ?? []);
    }
  }

  /** Captures the state. Throws for a failed view, whose checkpoint would lose changes permanently. */
  #frozen(): FrozenBytes {
    if (this.#failure !== undefined && this.#failure.code !== 'ERR_DROPPED') throw this.#failure;
    const what = `the state of ${this.name}`;
    const frozen = this.freeze?.();
    if (frozen === undefined) {
      // Encode at once: the value of checkpoint() may be part of the view, and change with it.
      return { pieces: [encodeState(this.checkpoint(), what, this.references?.())] };
    }
    const { slices, references = this.references?.() ?? [] } = frozen;
    const pieces = encodeFrozen({ slices, references }, what, this.sliceRole);
    return { pieces, thaw: () => frozen.thaw?.() ?? [] };
  }

  /** Captures the references. Returns undefined if there are none or on an error, which encoding reports. */
  #frozenReferences(): FrozenReferences | undefined {
    if (this.references === undefined) return undefined;
    try {
      const frozen = this.freeze?.();
      const thaw = () => frozen?.thaw?.() ?? [];
      if (frozen?.references !== undefined) return { references: frozen.references, thaw };
      for (const _step of thaw());
      return { references: [...this.references()], thaw: () => [] };
    } catch {
      return undefined;
    }
  }

  /** Starts a restore from encoded slices. If any step throws, the view fails. */
  #restoring(): { take(slice: Uint8Array): void; end(): void } {
    const restoring = this.restoring();
    let failure: TangoError | undefined;
    const tried = (step: () => void): void => {
      try {
        if (failure === undefined) step();
      } catch (cause) {
        failure = restoreFailedError(this.name, cause);
      }
    };
    return {
      take: (slice) => tried(() => restoring.take(decodeValue(slice))),
      end: () => {
        this.#saveInitialState();
        tried(() => restoring.end());
        this.#failure = failure;
      },
    };
  }

  /** Restores an encoded state. This also clears a failure, because the state replaces the whole history. */
  #restoreAll(state: Uint8Array): void {
    this.#failure = undefined;
    try {
      restoreState(state, {
        reset: () => {
          if (this.#isFresh) return;
          if (this.#initialState === undefined)
            throw new Error('the state before the first change is unknown');
          this.#restoreAll(this.#initialState);
        },
        restoring: () => {
          this.#saveInitialState();
          return this.restoring();
        },
        apply: (bytes, at) => {
          this.#applyEncoded({ bytes, start: 0, end: bytes.length, operation: undefined }, at);
        },
      });
    } catch (cause) {
      this.#failure = restoreFailedError(this.name, cause);
    }
  }
}

/** Returns a new copy of the operation, so that one call of an object's code cannot affect the next. */
function operationOf({ operation, bytes, start, end }: EncodedOperation): unknown {
  if (operation === undefined) return decodeValue(bytes, start, end);
  return Array.isArray(operation) ? operation.slice() : operation;
}
