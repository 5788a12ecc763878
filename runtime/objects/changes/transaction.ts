/**
 * The reads and changes that a transaction function has made so far. All reads belong to one snapshot,
 * because the views do not advance while the function runs. When the function reads an object that it has
 * changed, its changes are applied to the view speculatively. They are rolled back when the function
 * returns.
 *
 * A nested transaction starts at a savepoint, so it can be rolled back on its own.
 */
import { STREAMS_PER_ENTRY_MAX } from '../../../actors/config.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { type Participant, UndoScopes } from '../base/undo-scopes.ts';
import type { Durability, Position } from '../records/log.ts';
import { LINEAR_SEARCH_MAX, ReadKeys } from '../records/read-set.ts';
import {
  type Commit,
  type ObjectId,
  type Read,
  RecordKind,
  recordBytes,
  type Update,
} from '../records/record.ts';
import type { ObjectKey } from '../values/object-key.ts';

/** Greater than every index. Unlike Infinity, it is a small integer that V8 stores without an allocation. */
const NO_EFFECT = 2 ** 30 - 1;
const FIRST_ONLY = [0];

/** A shared empty array. The first element replaces it, since push() would allocate space for 17 elements. */
const NO_ELEMENTS: never[] = [];

export class Transaction {
  readonly snapshot: Position;
  readonly #bytesMax: number;
  readonly #isStale: boolean;
  #reads: Read[] = NO_ELEMENTS;
  /** Whether any read depends on a whole object rather than on a key. */
  #readsWhole = false;
  #byObject: ReadKeys | undefined;
  /**
   * Each change uses about 270 bytes until the function returns. Packing them would cost a third of its
   * time.
   */
  #changes: Update[] = NO_ELEMENTS;
  /** The object that each change belongs to. */
  #owners: Participant[] = NO_ELEMENTS;
  /** The encoded size of all changes. */
  #bytes = 0;
  /** The index of the first change that has an effect. */
  #firstEffect = NO_EFFECT;
  /** The index of each object's first change. */
  #firsts: readonly number[] = NO_ELEMENTS;
  /** The undo log of the speculative changes in the views, or undefined if there are none. */
  trials: UndoScopes | undefined;
  /** For each nested transaction in progress, outermost first, the number of changes when it began. */
  #parts: number[] = NO_ELEMENTS;
  /** Set if something that the function reads was trimmed. The attempt cannot succeed then. */
  isLost = false;
  /** The start time according to Date.now(), or undefined if no object has needed the time. */
  beganAt: number | undefined;
  /** See RunningTransaction.atEnd. */
  #lastSteps: (() => void)[] | undefined;
  /** Whether any object that was read waits for the disk. Undefined if nothing was read. */
  readsWait: boolean | undefined;
  /** Whether any change waits for the disk. Undefined if nothing was changed. */
  changesWait: boolean | undefined;
  /** Whether a nested transaction has asked to wait for the disk. An enclosing one cannot override that. */
  partWaits = false;

  /**
   * @param bytesMax The limit for the encoded size of all changes.
   * @param isStale Whether the snapshot may be out of date. It cannot show whether a change will have an
   *   effect then, so all changes are committed.
   */
  constructor(snapshot: Position, bytesMax: number, isStale: boolean) {
    this.snapshot = snapshot;
    this.#bytesMax = bytesMax;
    this.#isStale = isStale;
  }

  get isInPart(): boolean {
    return this.#parts.length > 0;
  }

  unasked(changes: () => void): void {
    const { changesWait } = this;
    changes();
    this.changesWait = changesWait;
  }

  atEnd(task: () => void): void {
    (this.#lastSteps ??= []).push(task);
  }

  /** Records a read of `key`, or of the whole object, and makes the transaction's changes visible in it. */
  read(participant: Participant, key: ObjectKey | undefined): void {
    const read = { object: participant.id, key };
    if (this.#reads.length === 0) this.#reads = [read];
    else if (!this.#isRead(read.object, key)) this.#reads.push(read);
    if (key === undefined) this.#readsWhole = true;
    if (this.#changes.length > 0) this.#applyAll(participant);
  }

  /**
   * Records a change, which does not count as a read. Throws ERR_ENTRY_TOO_LARGE or ERR_TOO_MANY_STREAMS as
   * soon as the changes no longer fit in one commit.
   */
  change(participant: Participant, update: Update, operation: unknown): void {
    this.#add(participant, update, this.#isStale || participant.hasEffect(update, operation));
    if (this.trials?.has(participant)) this.#applyLast(participant, update);
  }

  /**
   * Records a change and returns its result. The result depends on the current state, so the change also
   * counts as a read. A change without an effect counts only as a read.
   */
  changeAndRead(participant: Participant, update: Update, operation: unknown): unknown {
    if (update.keys.length === 0) this.read(participant, undefined);
    for (const key of update.keys) this.read(participant, key);
    if (!this.#isStale && !participant.hasEffect(update, operation))
      return participant.make(update);
    this.#add(participant, update, true);
    const result = this.#applyLast(participant, update);
    // The object has rejected the operation and changed nothing.
    if (result instanceof TangoError) this.#discardFrom(this.#changes.length - 1);
    return result;
  }

  /** Starts a nested transaction. */
  beginPart(): void {
    this.#parts = [...this.#parts, this.#changes.length];
  }

  /** Ends the innermost nested transaction, and retains or rolls back its changes. Its reads remain. */
  endPart(shouldRetain: boolean): void {
    const part = this.#parts.length;
    const first = this.#parts.pop() ?? 0;
    if (shouldRetain) return this.trials?.merge(part);
    const changed = this.#discardFrom(first);
    this.trials?.undo(part, changed);
  }

  /**
   * Returns the commit record, or undefined if no change has an effect. Each change was tested against the
   * view at the time it was made, which equals the snapshot as long as no earlier change had an effect.
   */
  commit(): Commit | undefined {
    if (this.#lastSteps !== undefined) for (const task of this.#lastSteps) task();
    if (this.#firstEffect >= this.#changes.length) return undefined;
    const reads = this.#readsWhole ? this.#uncoveredReads() : this.#reads;
    return { kind: RecordKind.COMMIT, snapshot: this.snapshot, reads, updates: this.#changes };
  }

  /**
   * Returns the durability of the result: `asked` if given, or else that of the changed objects. The result
   * of a transaction without an effect also depends on the objects that it has read.
   */
  durability(asked: Durability | undefined, hasEffect: boolean): Durability | undefined {
    if (this.partWaits) return 'commit';
    if (asked !== undefined) return asked;
    const { changesWait, readsWait } = this;
    const waits = hasEffect
      ? (changesWait ?? readsWait)
      : changesWait || (readsWait ?? changesWait);
    if (waits === undefined) return undefined;
    return waits ? 'commit' : 'later';
  }

  /** Returns the reads, except for key reads that a read of the whole object covers. */
  #uncoveredReads(): readonly Read[] {
    const whole = new Set<ObjectId>();
    for (const { object, key } of this.#reads) if (key === undefined) whole.add(object);
    return this.#reads.filter(({ object, key }) => key === undefined || !whole.has(object));
  }

  #isRead(object: ObjectId, key: ObjectKey | undefined): boolean {
    const reads = this.#reads;
    if (reads.length >= LINEAR_SEARCH_MAX)
      return !(this.#byObject ??= new ReadKeys(reads)).add(object, key);
    return reads.some((one) => one.object === object && one.key === key);
  }

  #add(participant: Participant, update: Update, hasEffect: boolean): void {
    const bytes = this.#bytes + 1 + update.end - update.head;
    if (bytes > this.#bytesMax) {
      const text = `a transaction may change at most ${this.#bytesMax} bytes: divide it into several`;
      throw new TangoError('ERR_ENTRY_TOO_LARGE', text);
    }
    const first = this.#changes.length;
    if (first === 0) {
      this.#firsts = FIRST_ONLY;
      this.#changes = [update];
      this.#owners = [participant];
    } else {
      if (!this.#isChanged(participant)) this.#addObject();
      this.#changes.push(update);
      this.#owners.push(participant);
    }
    if (hasEffect && first < this.#firstEffect) this.#firstEffect = first;
    this.#bytes = bytes;
  }

  #addObject(): void {
    if (this.#firsts.length === STREAMS_PER_ENTRY_MAX) {
      const text = `a transaction may change at most ${STREAMS_PER_ENTRY_MAX} objects`;
      throw new TangoError('ERR_TOO_MANY_STREAMS', text);
    }
    this.#firsts = [...this.#firsts, this.#changes.length];
  }

  /** Discards the changes from index `first` on. Returns the objects that they belong to. */
  #discardFrom(first: number): Set<Participant> {
    for (const update of this.#changes.splice(first)) this.#bytes -= recordBytes(update);
    this.#firsts = this.#firsts.filter((one) => one < first);
    if (this.#firstEffect >= first) this.#firstEffect = NO_EFFECT;
    return new Set(this.#owners.splice(first));
  }

  #isChanged(participant: Participant): boolean {
    return this.#firsts.some((first) => this.#owners[first] === participant);
  }

  /** Applies the last change speculatively. If it throws, it is discarded: it would fail in every thread. */
  #applyLast(participant: Participant, update: Update): unknown {
    try {
      this.trials ??= new UndoScopes();
      return this.trials.applySpeculatively(participant, update, this.#parts.length);
    } catch (error) {
      this.#discardFrom(this.#changes.length - 1);
      // The change may have been partly applied.
      this.trials?.rollBack(participant);
      throw error;
    }
  }

  /** Applies all changes of an object to its view speculatively, unless that has been done already. */
  #applyAll(participant: Participant): void {
    if (!this.#isChanged(participant) || this.trials?.has(participant)) return;
    const trials = (this.trials ??= new UndoScopes());
    let part = 0;
    for (const [index, one] of this.#changes.entries()) {
      while (this.#parts[part] <= index) part++;
      if (this.#owners[index] === participant) trials.applySpeculatively(participant, one, part);
    }
  }
}
