/** The public API of a lock (Tango, section 3). The state of all locks is in LockTable. */

import { asSignal, checkInteger, checkKeys } from '../../common/arguments.ts';
import { checkDurability, type ObjectOptions } from '../../runtime/log/durability.ts';
import { timeSliced } from '../../runtime/log/time-slices.ts';
import { defineInspection } from '../../runtime/objects/base/inspection.ts';
import {
  inTransactionError,
  type ObjectBinding,
} from '../../runtime/objects/base/object-binding.ts';
import { checkCalls } from '../../runtime/objects/base/signatures.ts';
import type { LockHold, LockHolder } from './lock-hold.ts';
import { describeOperation, type LockSettings, LockTable } from './lock-table.ts';

/** Options for {@link TangoLock.acquire}. */
export interface AcquireOptions {
  /** Cancels the wait. The call then withdraws its request and rejects with `ERR_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
}

/** Options for {@link Tango.lock}. */
export interface LockOptions extends ObjectOptions {
  /**
   * The number of holders that the lock allows at the same time, from 1 to 65,536. While the lock is in
   * use, acquiring it with a different number fails with `ERR_INVALID_ARGUMENT`.
   * @default `1`
   */
  readonly permits?: number | undefined;
}

/** The limit for `permits` (docs/reference/api/locks.md). */
const PERMITS_MAX = 65_536;

/**
 * A lock that threads acquire in the order of their requests, with fencing tokens. Open it with
 * {@link Tango.lock}. It has one holder at a time, or up to `permits` holders. It is not reentrant: with one
 * permit, a second `acquire` in the thread that holds it waits until the first hold is released. See
 * docs/guides/sessions.md.
 *
 * When a thread closes the log, dies, or blocks its event loop for `sessionTimeoutMs`, its locks are
 * released and its waiting requests are removed. For a dead or blocked thread, another thread that uses locks
 * has to write the release to the log, so the release is delayed while the event loops of all such threads
 * are blocked.
 *
 * An unused lock costs nothing and need not be dropped, so you can have one per order, user or file.
 * Operations are O(1), except that `holders` and a failing `tryAcquire` visit every holder. A checkpoint
 * and the end of a session are O(n) in the requests for all locks. In a transaction, any read of a lock
 * conflicts with every change of that lock. {@link TangoObject} lists the errors that every object can
 * throw.
 */
export class TangoLock {
  static readonly typeName: string = 'lock';
  /** The class of the object that stores the state of all locks. See ObjectType.keeper. */
  static readonly keeper = LockTable;

  /** Converts a stored operation into the form that change feeds report. */
  static readonly describe = describeOperation;

  /** The name of the lock. */
  readonly name: string;
  readonly #locks: LockTable;
  readonly #binding: ObjectBinding;
  readonly #settings: LockSettings;

  /** @internal Use `tango.lock`. */
  constructor(
    binding: ObjectBinding,
    settings: LockSettings = { permits: 1, durability: undefined },
  ) {
    this.name = binding.name;
    this.#settings = settings;
    this.#binding = binding;
    this.#locks = binding.keeper as LockTable;
  }

  /** @internal Returns another handle on the same lock, with other options. */
  usedAs(settings: LockSettings): TangoLock {
    // Use this.constructor: if the class referred to itself by name, a bundler would rename it.
    return new (this.constructor as typeof TangoLock)(this.#binding, settings);
  }

  /**
   * The current holder, or `undefined` if the lock is not held. With several permits, it is the earliest
   * of the holders. Like every read, it is synchronous and sees every completed change. With etcd, await
   * {@link Tango.sync} first to see the latest changes of other processes.
   */
  get holder(): LockHolder | undefined {
    return this.#locks.holder(this.name);
  }

  /** All current holders, in the order in which they acquired the lock. */
  get holders(): LockHolder[] {
    return this.#locks.holders(this.name);
  }

  /** The number of requests that are waiting for the lock. */
  get waiting(): number {
    return this.#locks.waiting(this.name);
  }

  /**
   * Waits for the lock, and resolves once this thread holds it. Waiting keeps the thread alive.
   *
   * @throws `ERR_ABORTED` if `signal` is aborted. The request is withdrawn.
   * @throws `ERR_SESSION_EXPIRED` if this thread's session has expired. See {@link LockHold}.
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid, or the lock is in use with different `permits`.
   * @throws `ERR_UNSUPPORTED` in a transaction. Use {@link tryAcquireSync} there.
   * @example
   * ```js
   * const lock = await tango.lock('migrations');
   * const hold = await lock.acquire();
   * try {
   *   console.log(hold.token); // 1
   * } finally {
   *   await hold.release();
   * }
   * ```
   */
  acquire(options: AcquireOptions = {}): Promise<LockHold> {
    checkKeys('acquire', options, ['signal']);
    const signal = asSignal(options.signal);
    // Throw synchronously, so that the error fails the transaction function.
    if (this.#binding.isInBody()) throw inTransactionError('lock.acquire()');
    return timeSliced(this.#locks.acquire(this.name, this.#settings, signal));
  }

  /**
   * Acquires the lock if it is free, which means that it has fewer holders than `permits`. Otherwise
   * resolves to `undefined`, without waiting for a release. In a transaction, it behaves like
   * {@link tryAcquireSync}.
   *
   * @throws `ERR_INVALID_ARGUMENT` if the lock is in use with different `permits`.
   */
  tryAcquire(): Promise<LockHold | undefined> {
    return this.#locks.tryAcquire(this.name, this.#settings);
  }

  /**
   * Acquires the lock if it is free, and otherwise returns `undefined`. It blocks until the request is in
   * the log, but does not wait for a release.
   *
   * In a transaction, the lock is held once the transaction commits. If the transaction fails with
   * `ERR_TIMEOUT`, its outcome is unknown: release the hold that this call returned.
   *
   * @throws `ERR_INVALID_ARGUMENT` if the lock is in use with different `permits`.
   */
  tryAcquireSync(): LockHold | undefined {
    return this.#locks.tryAcquireSync(this.name, this.#settings);
  }
}

checkCalls(TangoLock.prototype, 'lock', {
  async: 'acquire(options?) tryAcquire()',
  remedies: {
    tryAcquire: 'to wait for a limited time, write lock.acquire({ signal })',
  },
});

defineInspection(TangoLock.prototype, ({ holders, waiting }) => ({ value: { holders, waiting } }));

/** Validates the options, then calls `open` and returns a handle on the lock that uses the options. */
export async function openLockWithOptions(
  options: LockOptions,
  open: () => Promise<TangoLock>,
): Promise<TangoLock> {
  checkKeys('lock', options, ['permits', 'durability']);
  const permits = checkInteger('permits', options.permits ?? 1, 1, PERMITS_MAX);
  const durability = checkDurability(options.durability);
  const lock = await open();
  return permits === 1 && !durability ? lock : lock.usedAs({ permits, durability });
}
