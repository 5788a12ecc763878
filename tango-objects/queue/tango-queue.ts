/** A queue whose producers never wait for each other (Tango, section 3): first in, first out. */

import { abortedError, checkKeys, checkSignal } from '../../common/arguments.ts';
import { checkStoredNumber } from '../../common/unknown-format.ts';
import { inTurns } from '../../runtime/log/turns.ts';
import type { ObjectBinding } from '../../runtime/objects/base/object-binding.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { ANY_LENGTH, OperationTable } from '../../runtime/objects/base/operation-table.ts';
import { SlicedObject } from '../../runtime/objects/base/sliced-object.ts';
import {
  ALWAYS_ALLOWED,
  type EarlierRemovals,
  ELEMENT_COUNT,
  elementSize,
  elementsSize,
  FREES_UNKNOWN,
  GROWTH_OF,
} from '../../runtime/objects/base/state-growth.ts';
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import { frozenState, mapped, restoringState } from '../base/state-slices.ts';
import { contentOf, type Kept, keep, ownCopyOf, shown } from '../base/stored-value.ts';
import { WaitingLine } from '../base/wait-queue.ts';
import { END, LazyIterator } from '../collections/lazy-iterator.ts';

/** What a change does, as stored in the log. */
const PUSH = 0;
const SHIFT = 1;
const CLEAR = 2;
const OPERATIONS = new OperationTable('queue', { [PUSH]: ANY_LENGTH, [SHIFT]: 1, [CLEAR]: 1 });

type Operation<T> =
  | readonly [typeof PUSH, ...values: T[]]
  | readonly [typeof SHIFT]
  | readonly [typeof CLEAR];

/** The key for what is in front, and the one for where the next element goes. */
const HEAD = 'head';
const TAIL = 'tail';

/** The result of a shift that found the queue empty: undefined may be a value. */
const NOTHING = Symbol('nothing');

type Shifted<T> = Kept<T> | typeof NOTHING;

/** With fewer released elements, moving the rest is not worth it. */
const RELEASED_MIN = 64;

/**
 * Elements in the order in which they were pushed. Each is shifted exactly once, by the thread whose shift
 * comes first in the log. push and shift are O(1). What conflicts in transactions is in
 * docs/guides/objects.md. Errors: see TangoObject.
 */
export class TangoQueue<T = unknown> extends SlicedObject<Operation<T>> {
  static readonly typeName: string = 'queue';

  /** For change feeds. */
  static describe(operation: unknown): unknown {
    OPERATIONS.check(operation);
    const [kind, ...values] = operation as Operation<unknown>;
    if (kind === PUSH) return { push: values };
    return kind === SHIFT ? { shift: true } : { clear: true };
  }

  readonly #binding: ObjectBinding;
  /** The elements from #first on; those before #head are released. */
  #elements: Kept<T | undefined>[] = [];
  /**
   * The numbers of #elements[0], and of the next to be shifted: elements are numbered as they were pushed.
   */
  #first = 0;
  #head = 0;
  /** From this number on, elements were pushed on trial. */
  #trialTail = Number.POSITIVE_INFINITY;
  /** Iterators may read #elements below this index: what is shifted stays there until the rest moves. */
  #iterated = 0;
  /** The callers of take() in this thread. */
  readonly #line = new WaitingLine();
  /** Elements below this number are already claimed by take() in this thread. */
  #claimed = 0;

  /** @internal Use `tango.queue`. */
  constructor(binding: ObjectBinding) {
    super(binding);
    this.#binding = binding;
  }

  /**
   * The element that shift would return; undefined: there is none. Linearizable, like every read. What is
   * read is frozen, or the reader's own copy, as in a TangoMap; what is taken out belongs to the taker.
   */
  peek(): T | undefined {
    this.#readHead();
    return shown(this.#elements[this.#head - this.#first]);
  }

  /** How many elements there are. Linearizable, as every read. */
  get length(): number {
    this.ready();
    return this.#tail - this.#head;
  }

  /** The elements as of one moment, whatever is changed during the iteration. */
  values(): IterableIterator<T> {
    this.ready();
    const elements = this.#elements as Kept<T>[];
    const end = elements.length;
    const lasting = Math.min(this.#tail, this.#trialTail) - this.#first;
    // What was pushed on trial leaves the array with the trial.
    const onTrial = elements.slice(lasting);
    this.#iterated = lasting;
    let next = this.#head - this.#first;
    return new LazyIterator<T>(() => {
      if (next === end) return END;
      const index = next++;
      return shown(index < lasting ? elements[index] : onTrial[index - lasting]);
    });
  }

  /** As values(). */
  [Symbol.iterator](): IterableIterator<T> {
    return this.values();
  }

  /** Adds values at the end, all together; resolves once they are in the log. */
  push(...values: T[]): Promise<void> {
    return this.write([PUSH, ...values], [TAIL]);
  }

  /** As push; blocks. */
  pushSync(...values: T[]): void {
    this.writeSync([PUSH, ...values], [TAIL]);
  }

  /**
   * Removes the first element and resolves to it, or to undefined if there is none. No other thread
   * gets it. A thread that dies before the promise resolves loses the element, unless it was shifted in
   * a transaction that stores it elsewhere.
   */
  shift(): Promise<T | undefined> {
    if (this.#binding.isInBody()) return Promise.resolve(this.shiftSync());
    return this.change<Shifted<T>>([SHIFT], [HEAD]).then(elementOf);
  }

  /** As shift; blocks. */
  shiftSync(): T | undefined {
    if (this.#binding.isInBody()) this.#readHead();
    return elementOf(this.changeSync<Shifted<T>>([SHIFT], [HEAD]));
  }

  /**
   * Waits for an element and removes it; keeps the thread alive meanwhile. Waiters of one thread are served
   * roughly in order; between threads the fastest wins. `signal`: ERR_ABORTED, and nothing is taken; once an
   * element has been requested from the log it is too late, and the element is delivered. A thread that ends
   * at that moment, killed or by close(), loses the element, as with shift. Rejects with ERR_CLOSED,
   * ERR_INVALID_ARGUMENT and the errors of a change; throws ERR_UNSUPPORTED in the body of a transaction.
   */
  take(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<T> {
    // Checked immediately: what is refused in a body has to fail the body.
    this.outsideBody('an element is waited for');
    return inTurns(this.#taken(options));
  }

  /** Removes all elements; resolves once that is in the log. Reads nothing. */
  clear(): Promise<void> {
    return this.write([CLEAR]);
  }

  /** As clear; blocks. */
  clearSync(): void {
    this.writeSync([CLEAR]);
  }

  protected override hasEffect(operation: Operation<T>): boolean {
    return operation[0] === PUSH ? operation.length > 1 : this.#head < this.#tail;
  }

  protected apply(operation: Operation<T>): Shifted<T> | undefined {
    OPERATIONS.check(operation);
    switch (operation[0]) {
      case PUSH:
        for (let i = 1; i < operation.length; i++) this.#elements.push(keep(operation[i] as T));
        return undefined;
      case SHIFT:
        return this.#head === this.#tail ? NOTHING : this.#takeOut();
      case CLEAR:
        this.#head = this.#tail;
        this.#release();
        return undefined;
    }
  }

  /** @internal */
  protected [GROWTH_OF](operation: Operation<T>, earlier?: EarlierRemovals): number {
    OPERATIONS.check(operation);
    if (operation[0] === PUSH) return elementsSize(operation.slice(1));
    if (operation[0] === CLEAR) return FREES_UNKNOWN;
    // All shifts have the same key, but each removes another element.
    const [next, freed] = [this.#head + (earlier?.count ?? 0), earlier?.bytes ?? 0];
    if (next >= this.#tail) return Math.min(-freed, ALWAYS_ALLOWED);
    return -freed - elementSize(contentOf(this.#elements[next - this.#first]));
  }

  /** @internal */
  protected [ELEMENT_COUNT](): number {
    return this.#tail - this.#head;
  }

  /** The number of the first element, then the elements. */
  protected freeze(): FrozenState {
    return frozenState([this.#head], mapped(this.#held(), contentOf));
  }

  protected restoring(): Restoring {
    const elements: Kept<T>[] = [];
    const take = (element: T) => elements.push(keep(element));
    return restoringState('queue', 1, take, (head: number) => {
      checkStoredNumber('state', 'queue', head);
      this.#elements = elements;
      this.#iterated = 0;
      this.#first = this.#head = head;
    });
  }

  /** Nothing is released on trial: what was pushed is behind the others, and is removed. */
  protected override tryOut(): Undo {
    const head = this.#head;
    const tail = this.#tail;
    const trialTail = this.#trialTail;
    this.#trialTail = Math.min(trialTail, tail);
    return nestable(() => {
      this.#elements.length = tail - this.#first;
      this.#head = head;
      this.#trialTail = trialTail;
    });
  }

  get #tail(): number {
    return this.#first + this.#elements.length;
  }

  #held(): Kept<T>[] {
    return this.#elements.slice(this.#head - this.#first) as Kept<T>[];
  }

  /** The first element stays the same whatever is pushed: the end matters only if no other ones are left. */
  #readHead(): void {
    this.ready(HEAD);
    if (this.#head >= Math.min(this.#tail, this.#trialTail)) this.ready(TAIL);
  }

  async #taken(options: { readonly signal?: AbortSignal | undefined }): Promise<T> {
    checkKeys('take', options, ['signal']);
    const signal = checkSignal(options.signal);
    for (let isBack = false; ; isBack = true) {
      // The line would not notice a signal that was raised while the log was asked.
      if (signal?.aborted) throw abortedError(signal);
      await this.#line.stand(signal, isBack);
      let claim: Promise<Shifted<T>>;
      try {
        // An element that no call in this thread has claimed.
        const isFree = () => this.#tail > Math.max(this.#head, this.#claimed) || undefined;
        await this.until(() => this.query(isFree), signal);
        claim = this.#claim();
      } finally {
        this.#line.leave();
      }
      const shifted = await claim;
      if (shifted !== NOTHING) return ownCopyOf(shifted as Kept<T>);
    }
  }

  /** NOTHING: another thread was faster. */
  async #claim(): Promise<Shifted<T>> {
    // No element that is still to come: the one that was free may have been shifted since.
    this.#claimed = Math.min(Math.max(this.#claimed, this.#head) + 1, this.#tail);
    try {
      return await this.change<Shifted<T>>([SHIFT], [HEAD]);
    } catch (error) {
      // The element may still be there.
      this.#claimed = 0;
      throw error;
    }
  }

  #takeOut(): Kept<T> {
    const index = this.#head - this.#first;
    const element = this.#elements[index] as Kept<T>;
    this.#head++;
    const isNeeded = this.#trialTail !== Number.POSITIVE_INFINITY || index < this.#iterated;
    if (!isNeeded) this.#elements[index] = undefined;
    this.#release();
    return element;
  }

  /** Moves the rest once half of the array is released, so that pushing and shifting stay O(1). */
  #release(): void {
    if (this.#trialTail !== Number.POSITIVE_INFINITY) return;
    const released = this.#head - this.#first;
    if (this.#head < this.#tail && released < Math.max(RELEASED_MIN, this.#elements.length / 2))
      return;
    this.#elements = this.#held();
    this.#iterated = 0;
    this.#first = this.#head;
  }
}

function elementOf<T>(shifted: Shifted<T>): T | undefined {
  return shifted === NOTHING ? undefined : ownCopyOf(shifted as Kept<T>);
}
