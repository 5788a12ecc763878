/**
 * What the body of a transaction has read and changed so far. Everything it reads belongs to one snapshot:
 * the view does not move while a body runs. Its own changes are made in the view when it reads what it has
 * changed, and taken back when it ends.
 */
import { STREAMS_PER_ENTRY_MAX } from '../../../actors/config.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { type Participant, Trials } from '../base/trials.ts';
import type { Durability, Position } from '../records/log.ts';
import { ReadKeys, WALKED_MAX } from '../records/read-set.ts';
import {
  type Commit,
  type ObjectId,
  type Read,
  RecordKind,
  recordBytes,
  type Update,
} from '../records/record.ts';
import type { ObjectKey } from '../values/object-key.ts';

/** Above every index, and unlike Infinity a small integer, which needs no memory of its own. */
const NO_EFFECT = 2 ** 30 - 1;
const FIRST_ONLY = [0];

/** Replaced by a list of one: pushing to an empty array allocates room for seventeen. */
const NO_ELEMENTS: never[] = [];

export class Transaction {
  readonly snapshot: Position;
  readonly #bytesMax: number;
  readonly #isStale: boolean;
  #reads: Read[] = NO_ELEMENTS;
  /** Of some object, not of its keys alone. */
  #readsWhole = false;
  #byObject: ReadKeys | undefined;
  /** They take some 270 bytes each until the body ends. To pack them would take a third of its time. */
  #changes: Update[] = NO_ELEMENTS;
  /** The object of each change. */
  #owners: Participant[] = NO_ELEMENTS;
  /** The size of all changes. */
  #bytes = 0;
  /** The index of the first change that has an effect. */
  #firstEffect = NO_EFFECT;
  /** The index of each object's first change. */
  #firsts: readonly number[] = NO_ELEMENTS;
  /** undefined: nothing was changed in the views. */
  trials: Trials | undefined;
  /** For each part under way, the outermost first: how many changes there were when it began. */
  #parts: number[] = NO_ELEMENTS;
  /** Something that the body reads was trimmed: this attempt cannot succeed any more. */
  isLost = false;
  /** By Date.now(); undefined: no object has needed the time. */
  beganAt: number | undefined;
  /** See RunningBody.atEnd. */
  #lastSteps: (() => void)[] | undefined;
  /** Whether any object that it has read, or changed, waits for the disk; undefined: there is none. */
  readsWait: boolean | undefined;
  changesWait: boolean | undefined;
  /** A part has asked for the disk, which no body around it may take from it. */
  partWaits = false;

  /**
   * `bytesMax`: the size of everything that it changes. `isStale`: the snapshot may be long past. It does not
   * tell whether a change will have an effect, so all of them are committed.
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

  /**
   * The body reads `key`, or the whole object without one. After this call its own changes are in the view.
   */
  read(participant: Participant, key: ObjectKey | undefined): void {
    const read = { object: participant.id, key };
    if (this.#reads.length === 0) this.#reads = [read];
    else if (!this.#isRead(read.object, key)) this.#reads.push(read);
    if (key === undefined) this.#readsWhole = true;
    if (this.#changes.length > 0) this.#try(participant);
  }

  /**
   * The body changes something, which is not a read. Throws ERR_ENTRY_TOO_LARGE and ERR_TOO_MANY_STREAMS as
   * soon as the changes cannot be committed together.
   */
  change(participant: Participant, update: Update, operation: unknown): void {
    this.#add(participant, update, this.#isStale || participant.hasEffect(update, operation));
    if (this.trials?.has(participant)) this.#make(participant, update);
  }

  /**
   * As change, but returns the result. That depends on what is there, so it counts as a read, too; without an
   * effect it is nothing else.
   */
  changeAndRead(participant: Participant, update: Update, operation: unknown): unknown {
    if (update.keys.length === 0) this.read(participant, undefined);
    for (const key of update.keys) this.read(participant, key);
    if (!this.#isStale && !participant.hasEffect(update, operation))
      return participant.make(update);
    this.#add(participant, update, true);
    const result = this.#make(participant, update);
    // The object has refused the operation, and has changed nothing.
    if (result instanceof TangoError) this.#forget(this.#changes.length - 1);
    return result;
  }

  /** A part of the body begins, which may be taken back by itself. */
  beginPart(): void {
    this.#parts = [...this.#parts, this.#changes.length];
  }

  /** The innermost part has ended, and is kept or taken back. What it has read stays read. */
  endPart(isKept: boolean): void {
    const part = this.#parts.length;
    const first = this.#parts.pop() ?? 0;
    if (isKept) return this.trials?.keep(part);
    const changed = this.#forget(first);
    this.trials?.undo(part, changed);
  }

  /**
   * undefined: there is nothing to commit. Each change was asked for its effect on the view as it was then,
   * and that is the view of the snapshot if none before it had any. Without reads there can be no conflict.
   */
  commit(): Commit | undefined {
    if (this.#lastSteps !== undefined) for (const task of this.#lastSteps) task();
    if (this.#firstEffect >= this.#changes.length) return undefined;
    const reads = this.#readsWhole ? this.#uncoveredReads() : this.#reads;
    return { kind: RecordKind.COMMIT, snapshot: this.snapshot, reads, updates: this.#changes };
  }

  /** As `asked`, or by the objects that it changes. Otherwise its result tells only what it has seen. */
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

  /** A read of the whole object covers each of its keys. */
  #uncoveredReads(): readonly Read[] {
    const whole = new Set<ObjectId>();
    for (const { object, key } of this.#reads) if (key === undefined) whole.add(object);
    return this.#reads.filter(({ object, key }) => key === undefined || !whole.has(object));
  }

  #isRead(object: ObjectId, key: ObjectKey | undefined): boolean {
    const reads = this.#reads;
    if (reads.length >= WALKED_MAX)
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

  /** Forgets the changes from this one on. Returns the objects that they concern. */
  #forget(first: number): Set<Participant> {
    for (const update of this.#changes.splice(first)) this.#bytes -= recordBytes(update);
    this.#firsts = this.#firsts.filter((one) => one < first);
    if (this.#firstEffect >= first) this.#firstEffect = NO_EFFECT;
    return new Set(this.#owners.splice(first));
  }

  #isChanged(participant: Participant): boolean {
    return this.#firsts.some((first) => this.#owners[first] === participant);
  }

  /** Makes the last change. One that fails is no part of the transaction: it would fail in every thread. */
  #make(participant: Participant, update: Update): unknown {
    try {
      this.trials ??= new Trials();
      return this.trials.make(participant, update, this.#parts.length);
    } catch (error) {
      this.#forget(this.#changes.length - 1);
      // It may be half made.
      this.trials?.takeBack(participant);
      throw error;
    }
  }

  /** Makes all changes of the object in its view, unless they are there already. */
  #try(participant: Participant): void {
    if (!this.#isChanged(participant) || this.trials?.has(participant)) return;
    const trials = (this.trials ??= new Trials());
    let part = 0;
    for (const [index, one] of this.#changes.entries()) {
      while (this.#parts[part] <= index) part++;
      if (this.#owners[index] === participant) trials.make(participant, one, part);
    }
  }
}
