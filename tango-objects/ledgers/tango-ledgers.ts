/**
 * Single-writer ledgers, as in BookKeeper (TangoBK; Tango, section 6). In this file, "entry" means an entry
 * of a ledger, not of the log. The view stores only each entry's location in the log. Before that location
 * is trimmed, a RELOCATE operation appends the entry's bytes again.
 */

import { types } from 'node:util';
import {
  abortedError,
  checkInteger,
  checkKeys,
  checkSignal,
  invalid,
} from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { checkStoredArray, checkStoredNumber, unknownFormat } from '../../common/unknown-format.ts';
import { yieldToEventLoop } from '../../runtime/log/abort.ts';
import { isSliceOver } from '../../runtime/log/tick-slices.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { OperationTable } from '../../runtime/objects/base/operation-table.ts';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
import { CONDITION_KEYS, CONDITION_OF } from '../../runtime/objects/base/replicated-object.ts';
import { checkCalls } from '../../runtime/objects/base/signatures.ts';
import { SlicedObject } from '../../runtime/objects/base/sliced-object.ts';
import {
  ALWAYS_ALLOWED,
  ELEMENT_COUNT,
  elementSize,
  FREES_UNKNOWN,
  GROWTH_OF,
  logValueSize,
  TYPICAL_POSITION,
} from '../../runtime/objects/base/state-growth.ts';
import { nestable, type Undo } from '../../runtime/objects/base/undo-scopes.ts';
import { isSameLocation } from '../../runtime/objects/records/log-reference.ts';
import { frozenState, stateRestorer } from '../base/state-slices.ts';
import { CountedTree } from '../collections/counted-tree.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { mapCursor } from '../collections/versioned-entries.ts';

/** Operation codes, as stored in the log. */
const CREATE = 0;
const APPEND = 1;
const SEAL = 2;
const DELETE = 3;
const RELOCATE = 4;
/** The array length of each operation. */
const OPERATIONS = new OperationTable('ledgers', {
  [CREATE]: 2,
  [APPEND]: 4,
  [SEAL]: 2,
  [DELETE]: 2,
  [RELOCATE]: 4,
});
/** @internal The key of the ledger count. It is a symbol to keep the count out of the public API. */
export const LEDGER_COUNT: unique symbol = Symbol('ledger count');
/** The maximum array length of a SavedElement. */
export const SAVED_LEDGER_LENGTH = 5;

type Operation =
  | readonly [typeof CREATE, writer: number]
  | readonly [typeof APPEND, ledger: number, writer: number, bytes: Uint8Array]
  | readonly [typeof SEAL | typeof DELETE, ledger: number]
  | readonly [typeof RELOCATE, ledger: number, entry: number, bytes: Uint8Array];

/** Options for {@link TangoLedgers.entries}. */
export interface LedgerEntriesOptions {
  /**
   * The number of the first entry to read.
   * @default `0`
   */
  readonly from?: number | undefined;
  /**
   * The number of the entry at which to stop, exclusive.
   * @default The length of the ledger when the iteration starts.
   */
  readonly to?: number | undefined;
  /** Cancels the iteration, which then rejects with `ERR_ABORTED`. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * All empty ledgers share this tree: `tangolog bench structures`, row "empty ledgers, memory". Its
 * generation matches no view, so it is never modified.
 */
const EMPTY = { entries: new CountedTree<ApplyContext>(), generation: -1 };

/**
 * The result of APPEND or SEAL: the number of the ledger's last entry. Undefined if the ledger is deleted,
 * or if APPEND finds that it is sealed or has another writer.
 */
type EntryNumber = number | undefined;

/** The conflict key for the list of ledgers. The conflict key of a ledger is its number. */
const LIST_KEY = 'ledgers';

/** The conflict key of the changes after which a ledger rejects appends. */
function fenceKey(ledger: number): string {
  return `fence ${ledger}`;
}
const ENTRIES_MAX = 2 ** 32 - 1;
/** The value of ReplicatedObject.writer in a read-only view, such as a view in a snapshot. */
const NO_WRITER = 0;

/**
 * A collection of ledgers, as in BookKeeper. Open it with {@link Tango.ledgers}.
 *
 * A ledger is a sequence of byte entries, numbered from 0 without gaps. It has one writer: the thread that
 * created it. Once that thread has exited or closed the log, no thread can append to the ledger. Any thread
 * may read or seal it. After the seal nothing can be appended, not even by a writer wrongly presumed dead.
 * To take over from a writer, seal its ledgers, read them to the end, and create new ledgers.
 *
 * The bytes are stored only in the log, and count toward its data limit (docs/operations/memory.md) until
 * the ledger is deleted. In transactions, calls on different ledgers do not conflict, except that `create`
 * and `delete` conflict with each other and with `list`. {@link TangoObject} lists the errors that every
 * object can throw. In addition, every call that takes a ledger number can throw these:
 *
 * @throws `ERR_INVALID_ARGUMENT` if no ledger with that number was ever created.
 * @throws `ERR_TRIMMED` if the ledger has been deleted.
 * @example
 * ```js
 * const ledgers = await tango.ledgers('journal');
 * const ledger = await ledgers.create();
 * await ledgers.append(ledger, Buffer.from('hello'));
 * console.log(await ledgers.seal(ledger)); // 0
 * console.log(Buffer.from(ledgers.read(ledger)[0]).toString()); // hello
 * ```
 */
export class TangoLedgers extends SlicedObject<Operation> {
  static readonly typeName: string = 'ledgers';

  /** Converts a stored operation into the form that change feeds report. */
  static describe(operation: unknown): unknown {
    OPERATIONS.check(operation);
    const [kind, ledger, , bytes] = operation as Operation;
    if (kind === CREATE) return { create: true };
    if (kind === APPEND) return { append: ledger, bytes };
    return kind === SEAL ? { seal: ledger } : { delete: ledger };
  }

  /** The ledgers by number, in ascending order. */
  #ledgers = new KeyedMap<number, Ledger>();
  #created = 0;
  /** The number of entries in all ledgers. */
  #entryCount = 0;
  /**
   * Copy-on-write generation. Ledgers of an earlier generation may be shared with a checkpoint or a
   * rollback.
   */
  #generation = 0;

  /**
   * Returns the numbers of the existing ledgers in ascending order. In a transaction, the call conflicts
   * only with `create` and `delete`.
   */
  list(): number[] {
    this.ready(LIST_KEY);
    return Array.from(this.#snapshotLedgers(), ([ledger]) => ledger);
  }

  /** @internal The number of existing ledgers. */
  get [LEDGER_COUNT](): number {
    this.ready(LIST_KEY);
    return this.#ledgers.size;
  }

  /** @internal The number of ledgers ever created, which is also the number of the next ledger. */
  get created(): number {
    this.ready(LIST_KEY);
    return this.#created;
  }

  /** Returns the number of the ledger's last entry, or -1 if the ledger is empty. */
  last(ledger: number): number {
    return this.#getLedger(ledger).entries.length - 1;
  }

  /** Returns true if the ledger is sealed. */
  isSealed(ledger: number): boolean {
    return this.#getLedger(ledger).writer === undefined;
  }

  /**
   * Reads the entries from `from` up to but not including `to`, by default all entries. It blocks while it
   * reads them from the log.
   *
   * @throws `ERR_UNWRITTEN` if the range extends beyond the last entry.
   * @throws `ERR_INVALID_ARGUMENT` if `from` or `to` is not a non-negative integer, or `to` is below
   *   `from`.
   */
  read(ledger: number, from = 0, to = this.last(ledger) + 1): Uint8Array[] {
    checkInteger('from', from, 0, ENTRIES_MAX);
    checkInteger('to', to, from, ENTRIES_MAX);
    // Validate the ledger even if the range is empty.
    this.#getLedger(ledger);
    const found: Uint8Array[] = [];
    for (let entry = from; entry < to; entry++) found.push(this.#readEntry(ledger, entry));
    return found;
  }

  /**
   * Iterates over a ledger's entries. Unlike {@link read}, it holds one entry in memory at a time, and
   * regularly yields to the event loop.
   *
   * @throws `ERR_UNWRITTEN` if the range extends beyond the last entry.
   * @throws `ERR_ABORTED` if `signal` is aborted.
   * @throws `ERR_INVALID_ARGUMENT` if an option is invalid, or `to` is below `from`.
   */
  async *entries(ledger: number, options: LedgerEntriesOptions = {}): AsyncGenerator<Uint8Array> {
    if (isSliceOver()) await yieldToEventLoop();
    checkKeys('entries', options, ['from', 'to', 'signal']);
    const { from = 0, to = this.last(ledger) + 1 } = options;
    checkInteger('from', from, 0, ENTRIES_MAX);
    checkInteger('to', to, from, ENTRIES_MAX);
    const signal = checkSignal(options.signal);
    this.#getLedger(ledger);
    for (let entry = from; entry < to; entry++) {
      if (signal?.aborted) throw abortedError(signal);
      yield this.#readEntry(ledger, entry);
      if (isSliceOver()) await yieldToEventLoop();
    }
  }

  /** Creates a ledger with this thread as its writer, and resolves to its number. Numbers start at 0. */
  create(): Promise<number> {
    return this.change<number>([CREATE, this.writer], [LIST_KEY]);
  }

  /** Creates a ledger, blocks until that is in the log, and returns its number. See {@link create}. */
  createSync(): number {
    return this.changeSync<number>([CREATE, this.writer], [LIST_KEY]);
  }

  /**
   * Appends an entry, and resolves to its number once it is in the log. Entries are numbered in call order.
   *
   * @throws `ERR_SEALED` if the ledger is sealed or has another writer. The entry is not appended.
   * @throws `ERR_INVALID_ARGUMENT` if `bytes` is not a `Uint8Array`.
   */
  append(ledger: number, bytes: Uint8Array): Promise<number> {
    const appended = this.change<EntryNumber>([APPEND, ledger, this.writer, bytes], [ledger]);
    return appended.then((entry) => this.#entryOrThrow(ledger, entry));
  }

  /** Appends an entry, blocks until it is in the log, and returns its number. See {@link append}. */
  appendSync(ledger: number, bytes: Uint8Array): number {
    const operation = [APPEND, ledger, this.writer, bytes] as const;
    return this.#entryOrThrow(ledger, this.changeSync<EntryNumber>(operation, [ledger]));
  }

  /**
   * Seals a ledger, so that nothing more can be appended. Any thread may do this, and sealing again gives
   * the same result. Resolves to the number of the last entry, or -1 if the ledger is empty.
   */
  seal(ledger: number): Promise<number> {
    return this.change<EntryNumber>([SEAL, ledger], [ledger, fenceKey(ledger)]).then((last) =>
      this.#entryOrThrow(ledger, last),
    );
  }

  /** Seals a ledger, blocks until that is in the log, and returns its last entry number. See {@link seal}. */
  sealSync(ledger: number): number {
    return this.#entryOrThrow(
      ledger,
      this.changeSync<EntryNumber>([SEAL, ledger], [ledger, fenceKey(ledger)]),
    );
  }

  /**
   * Deletes a ledger, sealed or not, and frees the space of its entries. Resolves to true, or to false if a
   * concurrent call deleted it first.
   */
  delete(ledger: number): Promise<boolean> {
    return this.change<boolean>([DELETE, ledger], [ledger, LIST_KEY, fenceKey(ledger)]);
  }

  /** Deletes a ledger and blocks until the change is in the log. See {@link delete}. */
  deleteSync(ledger: number): boolean {
    return this.changeSync<boolean>([DELETE, ledger], [ledger, LIST_KEY, fenceKey(ledger)]);
  }

  protected override check(operation: Operation): void {
    if (operation[0] === CREATE || operation[0] === RELOCATE) return;
    const { writer } = this.#getLedger(operation[1]);
    if (operation[0] !== APPEND) return;
    // Skip this check in a read-only view, which rejects the change later with ERR_UNSUPPORTED.
    if (this.writer !== NO_WRITER && writer !== this.writer)
      throw sealedError(this.name, operation[1]);
    const bytes = operation[3];
    if (!types.isUint8Array(bytes)) throw invalid('bytes', bytes, 'a Uint8Array');
  }

  /** @internal */
  protected override [CONDITION_OF](operation: Operation): Operation | undefined {
    return operation[0] === APPEND ? operation : undefined;
  }

  /** @internal */
  protected override [CONDITION_KEYS](operation: Operation): readonly unknown[] {
    return [fenceKey(operation[1])];
  }

  protected override hasEffect(operation: Operation): boolean {
    const [kind, number, writer] = operation;
    if (kind === CREATE || kind === RELOCATE) return true;
    const ledger = this.#ledgers.get(number);
    if (ledger === undefined || kind === DELETE) return ledger !== undefined;
    return kind === APPEND ? ledger.writer === writer : ledger.writer !== undefined;
  }

  protected apply(operation: Operation, at: ApplyContext): number | boolean | undefined {
    OPERATIONS.check(operation);
    if (operation[0] === CREATE) return this.#create(operation[1]);
    const number = operation[1];
    const ledger = this.#ledgers.get(number);
    if (ledger === undefined) return operation[0] === DELETE ? false : undefined;
    switch (operation[0]) {
      case APPEND:
        if (operation[2] !== ledger.writer) return undefined;
        this.#entryCount++;
        return this.#writable(number, ledger).entries.push(at) - 1;
      case SEAL:
        this.#ledgers.set(number, { ...ledger, writer: undefined });
        return ledger.entries.length - 1;
      case DELETE:
        this.#entryCount -= ledger.entries.length;
        return this.#ledgers.delete(number);
      case RELOCATE:
        // Entries are immutable, so any copy in the log is valid.
        this.#writable(number, ledger).entries.set(operation[2], at);
        return undefined;
    }
  }

  /** @internal */
  protected [GROWTH_OF](operation: Operation): number {
    OPERATIONS.check(operation);
    switch (operation[0]) {
      case CREATE:
        return elementSize([this.#created, operation[1]]);
      case APPEND: {
        if (!this.hasEffect(operation)) return 0;
        const saved: SavedElement = [operation[1], TYPICAL_POSITION, 0, 0, TYPICAL_POSITION];
        return elementSize(saved) + logValueSize(operation[1], operation);
      }
      case SEAL:
        return ALWAYS_ALLOWED;
      case DELETE:
        return this.#ledgers.has(operation[1]) ? FREES_UNKNOWN : ALWAYS_ALLOWED;
      case RELOCATE:
        return 0;
    }
  }

  /** @internal */
  protected [ELEMENT_COUNT](): number {
    return this.#entryCount;
  }

  protected freeze(): FrozenState {
    this.#generation++;
    const { slices } = frozenState([this.#created], savedElementsOf(this.#snapshotLedgers()));
    return { slices, references: locationsOf(this.#snapshotLedgers()) };
  }

  protected restoring(_version?: number): Restoring {
    const ledgers = new KeyedMap<number, Ledger>();
    let entryCount = 0;
    const take = (saved: SavedElement): void => {
      checkStoredArray('state', 'ledgers', saved, SAVED_LEDGER_LENGTH);
      if (saved.length === 2) return ledgers.set(saved[0], { writer: saved[1], ...EMPTY });
      if (saved.length !== SAVED_LEDGER_LENGTH) throw unknownFormat('state', 'type=ledgers');
      const [number, position, index, update, from] = saved;
      const { entries } = this.#writable(number, ledgers.get(number) as Ledger, ledgers);
      entries.push({ position, index, update, from });
      entryCount++;
    };
    return stateRestorer('ledgers', 1, take, (created: number) => {
      checkStoredNumber('state', 'ledgers', created);
      this.#created = created;
      this.#ledgers = ledgers;
      this.#entryCount = entryCount;
    });
  }

  protected override *references(): Iterable<EntryLocation> {
    for (const location of locationsOf(this.#snapshotLedgers()))
      if (location !== undefined) yield location;
  }

  protected override relocation(operation: Operation, at: ApplyContext): Operation | undefined {
    const { ledger, entry } = at as EntryLocation;
    const current = this.#ledgers.get(ledger)?.entries.at(entry);
    if (current === undefined || !isSameLocation(current, at)) return undefined;
    return [RELOCATE, ledger, entry, bytesOf(operation)];
  }

  protected override tryOut(): Undo {
    const created = this.#created;
    const entryCount = this.#entryCount;
    const undo = this.#ledgers.tryOut();
    this.#generation++;
    return nestable(() => {
      undo();
      this.#entryCount = entryCount;
      this.#created = created;
      // The speculative trees share nodes with the restored trees, so start a new generation.
      this.#generation++;
    }, undo.keep);
  }

  /** Iterates over a snapshot of the ledgers. */
  #snapshotLedgers(): Iterable<[number, Ledger]> {
    return mapCursor(this.#ledgers.cursor(), ({ key, value }) => [key, value]);
  }

  #create(writer: number): number {
    const ledger = this.#created++;
    this.#ledgers.set(ledger, { writer, ...EMPTY });
    return ledger;
  }

  /** Returns a version of the ledger that may be modified in place. Forks its tree if that is shared. */
  #writable(number: number, ledger: Ledger, ledgers = this.#ledgers): Ledger {
    if (ledger.generation === this.#generation) return ledger;
    const copy = { ...ledger, entries: ledger.entries.fork(), generation: this.#generation };
    ledgers.set(number, copy);
    return copy;
  }

  /** Returns the entry number. If it is undefined, throws ERR_TRIMMED (deleted) or ERR_SEALED. */
  #entryOrThrow(ledger: number, entry: EntryNumber): number {
    if (entry !== undefined) return entry;
    this.#getLedger(ledger);
    throw sealedError(this.name, ledger);
  }

  /** Brings the view up to date and returns the ledger. Throws if it is deleted or never existed. */
  #getLedger(ledger: number): Ledger {
    checkInteger('ledger', ledger, 0, Number.MAX_SAFE_INTEGER);
    this.ready(ledger);
    // Creating a ledger does not change the ledger's own key. This call may make a new ledger visible.
    if (!this.#ledgers.has(ledger)) this.ready(LIST_KEY);
    const known = this.#ledgers.get(ledger);
    if (known !== undefined) return known;
    if (ledger >= this.#created)
      throw invalid('ledger', ledger, 'the number of an existing ledger');
    const text = `the ledger has been deleted: ledger=${ledger}`;
    throw new TangoError('ERR_TRIMMED', text, { object: this.name, key: ledger });
  }

  #readEntry(ledger: number, entry: number): Uint8Array {
    const find = (): ApplyContext | undefined => {
      const { entries } = this.#getLedger(ledger);
      return entry < entries.length ? entries.at(entry) : undefined;
    };
    const operation = this.operationAt(find, ledger);
    if (operation !== undefined) return bytesOf(operation);
    const text = `the ledger has no such entry: ledger=${ledger}, entry=${entry}`;
    throw new TangoError('ERR_UNWRITTEN', text, { object: this.name, key: ledger });
  }
}

checkCalls(TangoLedgers.prototype, 'ledgers', {
  sync: 'list() last(ledger) isSealed(ledger) read(ledger, from?, to?) entries(ledger, options?)',
  async: 'create() append(ledger, bytes) seal(ledger) delete(ledger)',
});

function bytesOf(operation: Operation): Uint8Array {
  if (operation[0] === APPEND || operation[0] === RELOCATE) return operation[3];
  throw new TangoError(
    'ERR_CORRUPT',
    'the log has no ledger entry at the location that the ledger refers to; restore a backup',
  );
}

function sealedError(object: string, ledger: number): TangoError {
  const text = `the ledger is sealed, or another thread is its writer: ledger=${ledger}; create a new ledger`;
  return new TangoError('ERR_SEALED', text, { object, key: ledger });
}

/** A ledger as a view stores it. */
interface Ledger {
  /**
   * The incarnation (ReplicatedObject.writer) of the thread that may append, or undefined if the ledger is
   * sealed.
   */
  readonly writer: number | undefined;
  /** The location of each entry in the log. */
  readonly entries: CountedTree<ApplyContext>;
  /** `entries` may be modified in place only while this equals the view's #generation. */
  readonly generation: number;
}

/** A checkpoint element: a ledger, or the location of one of its entries. The entries follow their ledger. */
type SavedElement =
  | readonly [ledger: number, writer: number | undefined]
  | readonly [ledger: number, position: number, index: number, update: number, from: number];

/** An entry's location in the log, with the ledger and entry numbers that relocation() needs. */
interface EntryLocation extends ApplyContext {
  readonly ledger: number;
  readonly entry: number;
}

function* savedElementsOf(ledgers: Iterable<[number, Ledger]>): Iterable<SavedElement> {
  for (const [ledger, { writer, entries }] of ledgers) {
    yield [ledger, writer];
    for (const at of entries.values()) yield [ledger, at.position, at.index, at.update, at.from];
  }
}

/**
 * Yields the location of every entry. It also yields undefined after each ledger, so that the caller can
 * pause during a long run of empty ledgers (see FrozenState.references).
 */
function* locationsOf(ledgers: Iterable<[number, Ledger]>): Iterable<EntryLocation | undefined> {
  for (const [ledger, { entries }] of ledgers) {
    let entry = 0;
    for (const { position, index, update, from } of entries.values()) {
      yield { position, index, update, from, ledger, entry: entry++ };
    }
    yield undefined;
  }
}
