/** A lock for threads, with a queue and fencing tokens (Tango, section 3). */
import { asSignal, checkInteger, checkKeys } from '../../common/arguments.ts';
import { checkDurability, type ObjectOptions } from '../../runtime/log/durability.ts';
import { inTurns } from '../../runtime/log/turns.ts';
import { inBody, type ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { LockHold, LockHolder } from './lock-hold.ts';
import { describeOperation, LockTable, type LockUse } from './lock-table.ts';

export interface AcquireOptions {
  readonly signal?: AbortSignal | undefined;
}

export interface LockOptions extends ObjectOptions {
  /** How many may hold the lock at once, 1 … 65,536; default 1. The same wherever the lock is in use. */
  readonly permits?: number | undefined;
}

const PERMITS_MAX = 65_536;

/**
 * One holder at a time, or as many as there are permits, in the order of requests. Not reentrant: a thread
 * that asks twice waits for itself. When a thread closes the log, dies, or blocks its event loop for
 * `sessionTimeoutMs`, any other thread that uses locks frees its lock and its place in the line.
 *
 * An unused lock costs nothing: there may be one for every order, user or file there ever was, and none has
 * to be dropped. Locks have names of their own: a map may have the same one. Every operation is O(1); a
 * checkpoint, and the end of a session, are O(n) in the requests for all locks. In transactions every read
 * conflicts with every change of the same lock. Errors: see TangoObject.
 */
export class TangoLock {
  static readonly typeName: string = 'lock';
  /** See ObjectType. */
  static readonly keeper = LockTable;

  /** For change feeds. */
  static readonly describe = describeOperation;

  readonly name: string;
  readonly #locks: LockTable;
  readonly #binding: ObjectBinding;
  readonly #use: LockUse;

  /** @internal Use `tango.lock`. */
  constructor(binding: ObjectBinding, use: LockUse = { permits: 1, durability: undefined }) {
    this.name = binding.name;
    this.#use = use;
    this.#binding = binding;
    this.#locks = binding.keeper as LockTable;
  }

  /** @internal */
  usedAs(use: LockUse): TangoLock {
    // By its own name, the class would have another one in a bundle.
    return new (this.constructor as typeof TangoLock)(this.#binding, use);
  }

  /**
   * The holder of the lock, with several permits the first of them; undefined: none. Linearizable; blocks
   * only for an unfinished entry.
   */
  get holder(): LockHolder | undefined {
    return this.#locks.holder(this.name);
  }

  /** All that hold the lock, in the order in which they got it. */
  get holders(): LockHolder[] {
    return this.#locks.holders(this.name);
  }

  /** How many requests wait behind those that hold the lock. */
  get waiting(): number {
    return this.#locks.waiting(this.name);
  }

  /**
   * Waits in line for the lock and resolves once this thread holds it. Rejects with ERR_ABORTED (and has left
   * the line then), ERR_SESSION_EXPIRED (see LockHold), ERR_CLOSED, ERR_TIMEOUT, ERR_LOG_FULL; throws
   * ERR_INVALID_ARGUMENT, and ERR_UNSUPPORTED in the body of a transaction. Keeps the thread alive meanwhile.
   */
  acquire(options: AcquireOptions = {}): Promise<LockHold> {
    checkKeys('acquire', options, ['signal']);
    const signal = asSignal(options.signal);
    // Checked immediately: what is refused in a body has to fail the body.
    if (this.#binding.isInBody()) throw inBody('a lock is acquired');
    return inTurns(this.#locks.acquire(this.name, this.#use, signal));
  }

  /**
   * Takes the lock if it is free, else resolves to undefined at once. In a transaction: as tryAcquireSync.
   */
  tryAcquire(): Promise<LockHold | undefined> {
    return this.#locks.tryAcquire(this.name, this.#use);
  }

  /**
   * As tryAcquire, but blocks for the log. In a transaction, the lock is held once the transaction has
   * committed; if that ends with ERR_TIMEOUT, the outcome is unknown: ask `isHeld` of the hold that the
   * body was given.
   */
  tryAcquireSync(): LockHold | undefined {
    return this.#locks.tryAcquireSync(this.name, this.#use);
  }
}

/** `open` is called once the options are known to be right. */
export async function lockWith(
  options: LockOptions,
  open: () => Promise<TangoLock>,
): Promise<TangoLock> {
  checkKeys('lock', options, ['permits', 'durability']);
  const permits = checkInteger('permits', options.permits ?? 1, 1, PERMITS_MAX);
  const durability = checkDurability(options.durability);
  const lock = await open();
  return permits === 1 && !durability ? lock : lock.usedAs({ permits, durability });
}
