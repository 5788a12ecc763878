/** What every replicated object is made of: a view that apply() alone changes, in log order. */

import { types } from 'node:util';
import { TangoError } from '../../../common/tango-error.ts';
import { trimmedError } from '../records/entry-loader.ts';
import { inTurns } from '../records/log.ts';
import { isSamePlace, type LogReference } from '../records/log-reference.ts';
import { RELOCATION_KEYS, type Update } from '../records/record.ts';
import { updateOf } from '../records/record-writer.ts';
import { encodeKey } from '../values/object-key.ts';
import { decodeValue, encodeValue } from '../values/value-codec.ts';
import { Role } from '../values/value-encoder.ts';
import { inBody, type ObjectBinding } from './object-binding.ts';
import {
  encodeFrozen,
  encodeState,
  type FrozenBytes,
  type FrozenReferences,
  type FrozenState,
  joinedPieces,
  type Restoring,
  restoreState,
  restoringWhole,
} from './object-state.ts';
import { resultOf } from './playback-listener.ts';
import type { ApplyContext } from './player.ts';
import { dueUpdates, estimateGrowth } from './size-hooks.ts';
import { ELEMENT_COUNT, NEXT_DEADLINE, type SizeHooks } from './state-growth.ts';
import { type Encoded, nestable, TrialContext, type Undo } from './trials.ts';
import { notApplied, notRestored } from './view-failures.ts';

/** @internal See ObjectPlayer. A symbol: every name may be taken by a class of the application. */
export const MAY_LACK_EFFECT = Symbol();

export abstract class ReplicatedObject<Operation = unknown> {
  readonly name: string;
  readonly #binding: ObjectBinding;
  /** What apply() threw: the view can no longer be trusted. */
  #failure: TangoError | undefined;
  #isApplying = false;
  readonly #framesOf = (operation: unknown): number => this.framesOf(operation as Operation);
  /** @internal Its operations are lists that it makes itself, and never changes: they need no copies. */
  protected ownsOperations = false;
  /** Nothing was changed or restored yet. */
  #isFresh = true;
  /** The state before the first change; undefined: the object could not give it. */
  #first: Uint8Array | undefined;

  /** @internal Use `tango.object`. */
  constructor(binding: ObjectBinding) {
    this.#binding = binding;
    this.name = binding.name;
    const hooks = this as SizeHooks;
    binding.bind({
      writer: undefined,
      apply: this.#play,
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
        // Goes back to the state before its first change, which takes no room.
        if (this.#first !== undefined) this.#restoreAll(this.#first);
        this.#failure = error;
      },
      id: binding.id,
      begin: () => this.#begin(),
      make: (update) => this.#play(update, new TrialContext(update), true),
      hasEffect: this.#hasEffect,
      mayLackEffect: (operation) =>
        this[MAY_LACK_EFFECT]?.(operation as Operation) ?? !!this.hasEffect,
    });
  }

  /**
   * Makes a change in the view. No other code does, and it has to be deterministic: no clock, no random
   * numbers, no other object. Must not await. Returns the change's result, or a TangoError if it refuses the
   * operation and changes nothing: then the caller gets that error thrown, and the view goes on.
   */
  protected abstract apply(operation: Operation, at: ApplyContext): unknown;

  /** Override it to refuse an operation (throw) before anything is appended. */
  protected check(_operation: Operation): void {}

  /**
   * Override it to return false if apply() would change nothing in the view as it is now: then nothing is
   * appended, and the caller gets what apply() returns. May depend on what the change names as its keys.
   */
  protected hasEffect?(operation: Operation): boolean;

  protected [MAY_LACK_EFFECT]?(operation: Operation): boolean;

  /** The whole state as a value, from which restore() makes the same view. */
  protected abstract checkpoint(): unknown;
  protected abstract restore(state: unknown): void;

  /**
   * For an object that keeps places in the log, as passed to apply(), and reads them with operationAt().
   * Returns all places that the view keeps, so that the log keeps them as well. Needs relocation().
   */
  protected references?(): Iterable<ApplyContext>;

  /**
   * The operation that puts into the log once more what is there at `at`; undefined: the view keeps `at` no
   * longer. Its apply() replaces `at` by the new place if the view still keeps it, and changes nothing else:
   * it does not count as a change.
   */
  protected relocation?(operation: Operation, at: ApplyContext): Operation | undefined;

  /** The state as it is now, in many slices, with its references() if there are any: SlicedObject. */
  protected freeze?(): FrozenState;

  /** @internal How the slices of freeze() are encoded. */
  protected get sliceRole(): Role {
    return Role.VALUE;
  }

  /** @internal How many arrays an operation has around the application's values. */
  protected framesOf(_operation: Operation): number {
    return 1;
  }

  /** Takes the slices of freeze(), or what checkpoint() returned. */
  protected restoring(): Restoring {
    return restoringWhole((state) => this.restore(state));
  }

  /**
   * From here on a transaction calls apply() on trial; the function returned takes all of that back. Override
   * it if copying the whole state is too expensive. See Undo for trials within trials.
   */
  protected tryOut(): Undo {
    const state = encodeValue(this.checkpoint(), `the state of ${this.name}`);
    return () => this.restore(decodeValue(state));
  }

  /**
   * Reads the view. Linearizable: it includes every change whose call had returned before, in any thread.
   * `key`: what `read` depends on; without one, the whole object. Within a transaction the view stands
   * still, and contains the transaction's own changes. Blocks only for an entry that its writer has not
   * finished. Throws ERR_CORRUPT once apply() has failed, ERR_TRIMMED, ERR_CLOSED.
   */
  protected query<T>(read: () => T, key?: unknown): T {
    this.ready(key);
    return read();
  }

  /** As query, for a read that follows immediately: the view may be looked at after this call. */
  protected ready(key?: unknown): void {
    if (!this.#isApplying) this.#binding.read(key);
    if (this.#failure !== undefined) throw this.#failure;
  }

  /**
   * As query, then the operation at the place that `find` returns from the view; undefined: `find` returned
   * none. Throws ERR_TRIMMED also if the log was trimmed by hand or, in history, trimmed since.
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
      // The value was moved before the trim, and a view that has caught up knows where.
      if (before !== undefined && isSamePlace(before, at)) throw trimmedError(at.from);
      before = at;
    }
  }

  /** As operationAt, for a place that came from the view; undefined: it is trimmed. */
  protected tryOperationAt(at: ApplyContext): Operation | undefined {
    if (this.#isApplying) throw new TangoError('ERR_UNSUPPORTED', 'apply() must not read the log');
    const update = at instanceof TrialContext ? at.change : this.#binding.updateAt(at);
    if (update === undefined) return undefined;
    return decodeValue(update.bytes, update.start, update.end) as Operation;
  }

  /** Identifies this thread's log client: never used twice, and different in every thread. */
  protected get writer(): number {
    return this.#binding.writer;
  }

  /** Resolves after the event loop has had a turn. */
  protected turn(): Promise<void> {
    return this.#binding.turn();
  }

  /**
   * Changes the object; resolves to what apply() returns at the change's place in the log. `keys`: what it
   * changes, and what its result depends on; none: the whole object. `term`: ANY_TERM for a change that is
   * made even if the thread has lost its session.
   */
  protected change<R>(
    operation: Operation,
    keys: readonly unknown[] = [],
    term?: number,
  ): Promise<R> {
    // A failure in a body fails the body, which would not see a rejected promise.
    if (this.#binding.isInBody()) return Promise.resolve(this.changeSync<R>(operation, keys));
    return inTurns(this.#changed<R>(operation, keys, term));
  }

  /** As change; blocks. */
  protected changeSync<R>(operation: Operation, keys: readonly unknown[] = [], term?: number): R {
    const update = this.#updateOf(operation, keys);
    return this.#result<R>(this.#binding.changeSync(update, true, term, operation));
  }

  /** As change, but without a result: resolves once the change is in the log, and plays nothing. */
  protected write(operation: Operation, keys: readonly unknown[] = []): Promise<void> {
    if (this.#binding.isInBody()) return Promise.resolve(this.writeSync(operation, keys));
    try {
      const update = this.#updateOf(operation, keys);
      // Only one promise for each change, since there may be many changes.
      return this.#binding.change(update, false, undefined, operation) as Promise<undefined>;
    } catch (error) {
      return inTurns(Promise.reject(error));
    }
  }

  /** As write; blocks. */
  protected writeSync(operation: Operation, keys: readonly unknown[] = []): void {
    this.#binding.changeSync(this.#updateOf(operation, keys), false, undefined, operation);
  }

  /** Runs `body` as a transaction of its own, or as a part of the one that is under way. */
  protected transact<T>(body: () => T): Promise<T> {
    return this.#binding.transact(body);
  }

  /** As transact; blocks. */
  protected transactSync<T>(body: () => T): T {
    return this.#binding.transactSync(body);
  }

  /**
   * Waits until `read` finds something, and resolves to it. `read` is called each time the view has caught
   * up. Rejects with what `read` throws, ERR_ABORTED, ERR_CLOSED; ERR_UNSUPPORTED in the body of a
   * transaction. Keeps the thread alive meanwhile.
   */
  protected until<T>(read: () => T | undefined, signal?: AbortSignal): Promise<T> {
    return this.#binding.until(read, signal);
  }

  /** Throws ERR_UNSUPPORTED in the body of a transaction: `what` waits for others. */
  protected outsideBody(what: string): void {
    if (this.#binding.isInBody()) throw inBody(what);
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

  /** Throws on trial. Otherwise a failure affects only its own object. */
  readonly #play = (update: Encoded, at: ApplyContext, isTrial = false): unknown => {
    if (!isTrial) {
      if (this.#failure !== undefined) return undefined;
      if (this.#isFresh) this.#keepFirst();
    }
    this.#isApplying = true;
    try {
      const operation = (this.ownsOperations && update.operation) || operationOf(update);
      const result = this.apply(operation as Operation, at);
      if (typeof result === 'object' && types.isPromise(result))
        throw new TypeError('apply() has returned a promise');
      return result;
    } catch (cause) {
      if (isTrial) throw cause;
      this.#failure = notApplied(this.name, at.position, cause);
      return undefined;
    } finally {
      this.#isApplying = false;
    }
  };

  /**
   * A view that has failed takes part in no decision. Only what apply() gets can tell that there is no
   * effect: the caller's operation may hold objects that look different once they have been encoded.
   */
  readonly #hasEffect = (update: Update, operation: unknown): boolean => {
    if (this.#failure !== undefined || this.hasEffect === undefined) return true;
    if (operation !== undefined && this.hasEffect(operation as Operation)) return true;
    return this.hasEffect(operationOf(update) as Operation);
  };

  /** A view whose trial changes cannot be undone can no longer be trusted. */
  #begin(): Undo {
    const undo = this.tryOut();
    const tried = (): void => {
      try {
        undo();
      } catch (cause) {
        const text = `the changes of a transaction cannot be taken back: object=${this.name}`;
        this.#failure = new TangoError('ERR_CORRUPT', text, { object: this.name, cause });
      }
    };
    return undo.keep === undefined ? tried : nestable(tried, undo.keep);
  }

  /** BEFORE the first change, or restored state: a recorded history begins from the state kept here. */
  #keepFirst(): void {
    if (!this.#isFresh) return;
    this.#isFresh = false;
    try {
      this.#first = this.#state();
    } catch {
      // The next read of the object reports the failure.
    }
  }

  #state(): Uint8Array {
    const { pieces, thaw } = this.#frozen();
    try {
      return joinedPieces(pieces);
    } finally {
      for (const _step of thaw?.() ?? []);
    }
  }

  /** Throws for a failed view: it lacks changes, and a checkpoint of it would lose them for good. */
  #frozen(): FrozenBytes {
    if (this.#failure !== undefined && this.#failure.code !== 'ERR_DROPPED') throw this.#failure;
    const what = `the state of ${this.name}`;
    const frozen = this.freeze?.();
    if (frozen === undefined) {
      // Encoded immediately: what checkpoint() returns may be the view's own, and change with it.
      return { pieces: [encodeState(this.checkpoint(), what, this.references?.())] };
    }
    const { slices, references = this.references?.() ?? [] } = frozen;
    const pieces = encodeFrozen({ slices, references }, what, this.sliceRole);
    return { pieces, thaw: () => frozen.thaw?.() ?? [] };
  }

  /** undefined also if it fails: encoding the state will fail then, too. */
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

  /** A failure leaves a view that is not to be trusted. */
  #restoring(): { take(slice: Uint8Array): void; end(): void } {
    const restoring = this.restoring();
    let failure: TangoError | undefined;
    const tried = (step: () => void): void => {
      try {
        if (failure === undefined) step();
      } catch (cause) {
        failure = notRestored(this.name, cause);
      }
    };
    return {
      take: (slice) => tried(() => restoring.take(decodeValue(slice))),
      end: () => {
        this.#keepFirst();
        tried(() => restoring.end());
        this.#failure = failure;
      },
    };
  }

  /** The state in a checkpoint is as good as the history that it replaces: it also ends a failure. */
  #restoreAll(state: Uint8Array): void {
    this.#failure = undefined;
    try {
      restoreState(state, {
        reset: () => {
          if (this.#isFresh) return;
          if (this.#first === undefined)
            throw new Error('the state before the first change is unknown');
          this.#restoreAll(this.#first);
        },
        restoring: () => {
          this.#keepFirst();
          return this.restoring();
        },
        apply: (bytes, at) => {
          this.#play({ bytes, start: 0, end: bytes.length, operation: undefined }, at);
        },
      });
    } catch (cause) {
      this.#failure = notRestored(this.name, cause);
    }
  }
}

/** A copy for each call of an object's code, so that one call cannot affect the next. */
function operationOf({ operation, bytes, start, end }: Encoded): unknown {
  if (operation === undefined) return decodeValue(bytes, start, end);
  return Array.isArray(operation) ? operation.slice() : operation;
}
