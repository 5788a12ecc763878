/** Ledgers with one writer each, like those of BookKeeper (TangoBK; Tango, section 6). */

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
import { nextTurn } from '../../runtime/log/abort.ts';
import { isTurnOver } from '../../runtime/log/turns.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { OperationTable } from '../../runtime/objects/base/operation-table.ts';
import type { ApplyContext } from '../../runtime/objects/base/player.ts';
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
import { nestable, type Undo } from '../../runtime/objects/base/trials.ts';
import { isSamePlace } from '../../runtime/objects/records/log-reference.ts';
import { frozenState, restoringState } from '../base/state-slices.ts';
import { CountedTree } from '../collections/counted-tree.ts';
import { KeyedMap } from '../collections/keyed-map.ts';
import { allOf } from '../map/versioned-entries.ts';

/** What a change does, as stored in the log. */
const CREATE = 0;
const APPEND = 1;
const SEAL = 2;
const DELETE = 3;
const RELOCATE = 4;
const OPERATIONS = new OperationTable('ledgers', {
  [CREATE]: 2,
  [APPEND]: 4,
  [SEAL]: 2,
  [DELETE]: 2,
  [RELOCATE]: 4,
});
/** @internal A symbol, so that the count is no part of the public interface. */
export const LEDGER_COUNT: unique symbol = Symbol('ledger count');
/** The most elements that a Saved has. */
export const SAVED_LEDGER_LENGTH = 5;

type Operation =
  | readonly [typeof CREATE, writer: number]
  | readonly [typeof APPEND, ledger: number, writer: number, bytes: Uint8Array]
  | readonly [typeof SEAL | typeof DELETE, ledger: number]
  | readonly [typeof RELOCATE, ledger: number, entry: number, bytes: Uint8Array];

export interface LedgerEntriesOptions {
  /** First entry, inclusive; default: 0. */
  readonly from?: number | undefined;
  /** Last entry, exclusive; default: the length of the ledger when the iteration begins. */
  readonly to?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

interface Ledger {
  /** undefined: the ledger is sealed. */
  readonly writer: number | undefined;
  /** Where each entry is in the log. */
  readonly entries: CountedTree<ApplyContext>;
  /** The entries may be changed in place while this is the epoch of the view. */
  readonly epoch: number;
}

/** Ledgers without entries share one tree, which no view may change. */
const EMPTY = { entries: new CountedTree<ApplyContext>(), epoch: -1 };

/** A checkpoint has how many ledgers were ever created, then each ledger with the places of its entries. */
type Saved =
  | readonly [ledger: number, writer: number | undefined]
  | readonly [ledger: number, position: number, index: number, update: number, from: number];

/** The number of an entry; undefined: the ledger is sealed, written by another thread, or deleted. */
type EntryNumber = number | undefined;

/** What the relocation of an entry has to know. */
interface PlacedEntry extends ApplyContext {
  readonly ledger: number;
  readonly entry: number;
}

/** The key for the list of ledgers; each ledger's key is its number. */
const LIST = 'ledgers';
const ENTRIES_MAX = 2 ** 32 - 1;
const NO_WRITER = 0;

/**
 * A ledger has entries of bytes, numbered from 0 without gaps, and one writer: the thread that created it.
 * Any thread may read it, and seal it. From that place in the log on nothing is appended to it, not even by
 * a writer that does not know yet, or that others wrongly presumed dead. A thread that takes over from a
 * writer seals its ledgers, reads them to the end, and creates new ones.
 *
 * Views keep the places of entries, not their bytes. Those stay in the log until the ledger is deleted, and
 * compaction moves them along, so they may take about a third of the log. Different ledgers do not conflict.
 *
 * Every call throws ERR_INVALID_ARGUMENT for a number that no ledger has, and ERR_TRIMMED for a deleted
 * ledger. Other errors: see TangoObject.
 */
export class TangoLedgers extends SlicedObject<Operation> {
  static readonly typeName: string = 'ledgers';

  /** For change feeds. */
  static describe(operation: unknown): unknown {
    OPERATIONS.check(operation);
    const [kind, ledger, , bytes] = operation as Operation;
    if (kind === CREATE) return { create: true };
    if (kind === APPEND) return { append: ledger, bytes };
    return kind === SEAL ? { seal: ledger } : { delete: ledger };
  }

  /** In the order of their numbers. */
  #ledgers = new KeyedMap<number, Ledger>();
  #created = 0;
  /** The number of entries in all ledgers. */
  #entryCount = 0;
  /** Ledgers of an earlier epoch are in a checkpoint or below a trial, and not changed in place. */
  #epoch = 0;

  /** The numbers of all ledgers that are not deleted, ascending. Conflicts only with create and delete. */
  list(): number[] {
    this.ready(LIST);
    return Array.from(this.#all(), ([ledger]) => ledger);
  }

  /** @internal How many ledgers there are. */
  get [LEDGER_COUNT](): number {
    this.ready(LIST);
    return this.#ledgers.size;
  }

  /** @internal How many ledgers were ever created: the number of the next one. */
  get created(): number {
    this.ready(LIST);
    return this.#created;
  }

  /** The number of the last entry; -1: there is none. */
  last(ledger: number): number {
    return this.#known(ledger).entries.length - 1;
  }

  /** Whether the ledger is sealed. */
  isSealed(ledger: number): boolean {
    return this.#known(ledger).writer === undefined;
  }

  /**
   * The bytes of the entries in [from, to), by default all, read from the log. Blocks only for an entry of
   * the log that its writer has not finished. Throws ERR_UNWRITTEN beyond the last entry.
   */
  read(ledger: number, from = 0, to = this.last(ledger) + 1): Uint8Array[] {
    checkInteger('from', from, 0, ENTRIES_MAX);
    checkInteger('to', to, from, ENTRIES_MAX);
    // Checked even if no entries are asked for.
    this.#known(ledger);
    const found: Uint8Array[] = [];
    for (let entry = from; entry < to; entry++) found.push(this.#bytes(ledger, entry));
    return found;
  }

  /**
   * As read, but entry by entry, so that they need not all be in memory. Other work of the thread gets a
   * turn in between. Also rejects with ERR_ABORTED.
   */
  async *entries(ledger: number, options: LedgerEntriesOptions = {}): AsyncGenerator<Uint8Array> {
    if (isTurnOver()) await nextTurn();
    checkKeys('entries', options, ['from', 'to', 'signal']);
    const { from = 0, to = this.last(ledger) + 1 } = options;
    checkInteger('from', from, 0, ENTRIES_MAX);
    checkInteger('to', to, from, ENTRIES_MAX);
    const signal = checkSignal(options.signal);
    this.#known(ledger);
    for (let entry = from; entry < to; entry++) {
      if (signal?.aborted) throw abortedError(signal);
      yield this.#bytes(ledger, entry);
      if (isTurnOver()) await nextTurn();
    }
  }

  /** Creates a ledger that this thread writes; resolves to its number. They are numbered from 0. */
  create(): Promise<number> {
    return this.change<number>([CREATE, this.writer], [LIST]);
  }

  /** As create; blocks. */
  createSync(): number {
    return this.changeSync<number>([CREATE, this.writer], [LIST]);
  }

  /**
   * Appends an entry; resolves to its number once it is in the log. Entries are in the order of the calls.
   * Rejects with ERR_SEALED if the ledger is sealed or another thread writes it; the entry is not in it then.
   */
  append(ledger: number, bytes: Uint8Array): Promise<number> {
    const appended = this.change<EntryNumber>([APPEND, ledger, this.writer, bytes], [ledger]);
    return appended.then((entry) => this.#numberOf(ledger, entry));
  }

  /** As append; blocks. */
  appendSync(ledger: number, bytes: Uint8Array): number {
    const operation = [APPEND, ledger, this.writer, bytes] as const;
    return this.#numberOf(ledger, this.changeSync<EntryNumber>(operation, [ledger]));
  }

  /**
   * Ends the ledger, which any thread may do. Resolves to the number of its last entry, or -1 if it has
   * none: no other entry will be appended. If the ledger is sealed already, the result is the same.
   */
  seal(ledger: number): Promise<number> {
    return this.change<EntryNumber>([SEAL, ledger], [ledger]).then((last) =>
      this.#numberOf(ledger, last),
    );
  }

  /** As seal; blocks. */
  sealSync(ledger: number): number {
    return this.#numberOf(ledger, this.changeSync<EntryNumber>([SEAL, ledger], [ledger]));
  }

  /** Deletes the ledger, sealed or not, and frees the room of its entries; resolves to whether it existed. */
  delete(ledger: number): Promise<boolean> {
    return this.change<boolean>([DELETE, ledger], [ledger, LIST]);
  }

  /** As delete; blocks. */
  deleteSync(ledger: number): boolean {
    return this.changeSync<boolean>([DELETE, ledger], [ledger, LIST]);
  }

  protected override check(operation: Operation): void {
    if (operation[0] === CREATE || operation[0] === RELOCATE) return;
    const { writer } = this.#known(operation[1]);
    if (operation[0] !== APPEND) return;
    // A read-only view has no writer, and refuses the change.
    if (this.writer !== NO_WRITER && writer !== this.writer)
      throw sealedError(this.name, operation[1]);
    const bytes = operation[3];
    if (!types.isUint8Array(bytes)) throw invalid('bytes', bytes, 'a Uint8Array');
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
        return this.#own(number, ledger).entries.push(at) - 1;
      case SEAL:
        this.#ledgers.set(number, { ...ledger, writer: undefined });
        return ledger.entries.length - 1;
      case DELETE:
        this.#entryCount -= ledger.entries.length;
        return this.#ledgers.delete(number);
      case RELOCATE:
        // An entry never changes, so one place is as good as another.
        this.#own(number, ledger).entries.set(operation[2], at);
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
        const saved: Saved = [operation[1], TYPICAL_POSITION, 0, 0, TYPICAL_POSITION];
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
    this.#epoch++;
    const { slices } = frozenState([this.#created], savedOf(this.#all()));
    return { slices, references: placesOf(this.#all()) };
  }

  protected restoring(): Restoring {
    const ledgers = new KeyedMap<number, Ledger>();
    let entryCount = 0;
    const take = (saved: Saved): void => {
      checkStoredArray('state', 'ledgers', saved, SAVED_LEDGER_LENGTH);
      if (saved.length === 2) return ledgers.set(saved[0], { writer: saved[1], ...EMPTY });
      if (saved.length !== SAVED_LEDGER_LENGTH) throw unknownFormat('state', 'type=ledgers');
      const [number, position, index, update, from] = saved;
      const { entries } = this.#own(number, ledgers.get(number) as Ledger, ledgers);
      entries.push({ position, index, update, from });
      entryCount++;
    };
    return restoringState('ledgers', 1, take, (created: number) => {
      checkStoredNumber('state', 'ledgers', created);
      this.#created = created;
      this.#ledgers = ledgers;
      this.#entryCount = entryCount;
    });
  }

  protected override *references(): Iterable<PlacedEntry> {
    for (const place of placesOf(this.#all())) if (place !== undefined) yield place;
  }

  protected override relocation(operation: Operation, at: ApplyContext): Operation | undefined {
    const { ledger, entry } = at as PlacedEntry;
    const now = this.#ledgers.get(ledger)?.entries.at(entry);
    if (now === undefined || !isSamePlace(now, at)) return undefined;
    return [RELOCATE, ledger, entry, bytesOf(operation)];
  }

  protected override tryOut(): Undo {
    const created = this.#created;
    const entryCount = this.#entryCount;
    const undo = this.#ledgers.tryOut();
    this.#epoch++;
    return nestable(() => {
      undo();
      this.#entryCount = entryCount;
      this.#created = created;
      // What was made on trial shares nodes with what was there before.
      this.#epoch++;
    }, undo.keep);
  }

  /** The ledgers as they are now. */
  #all(): Iterable<[number, Ledger]> {
    return allOf(this.#ledgers.cursor(), ({ key, value }) => [key, value]);
  }

  #create(writer: number): number {
    const ledger = this.#created++;
    this.#ledgers.set(ledger, { writer, ...EMPTY });
    return ledger;
  }

  /** The ledger, in a form that may be changed in place. */
  #own(number: number, ledger: Ledger, ledgers = this.#ledgers): Ledger {
    if (ledger.epoch === this.#epoch) return ledger;
    const own = { ...ledger, entries: ledger.entries.fork(), epoch: this.#epoch };
    ledgers.set(number, own);
    return own;
  }

  #numberOf(ledger: number, entry: EntryNumber): number {
    if (entry !== undefined) return entry;
    this.#known(ledger);
    throw sealedError(this.name, ledger);
  }

  /** The ledger as it is now. */
  #known(ledger: number): Ledger {
    checkInteger('ledger', ledger, 0, Number.MAX_SAFE_INTEGER);
    this.ready(ledger);
    const known = this.#ledgers.get(ledger);
    if (known !== undefined) return known;
    // Creating it would not count as a change to an existing ledger.
    this.ready(LIST);
    if (ledger >= this.#created) throw invalid('ledger', ledger, 'the number of a ledger');
    const text = `the ledger is deleted: ledger=${ledger}`;
    throw new TangoError('ERR_TRIMMED', text, { object: this.name, key: ledger });
  }

  #bytes(ledger: number, entry: number): Uint8Array {
    const find = (): ApplyContext | undefined => {
      const { entries } = this.#known(ledger);
      return entry < entries.length ? entries.at(entry) : undefined;
    };
    const operation = this.operationAt(find, ledger);
    if (operation !== undefined) return bytesOf(operation);
    const text = `the ledger has no such entry: ledger=${ledger}, entry=${entry}`;
    throw new TangoError('ERR_UNWRITTEN', text, { object: this.name, key: ledger });
  }
}

function* savedOf(ledgers: Iterable<[number, Ledger]>): Iterable<Saved> {
  for (const [ledger, { writer, entries }] of ledgers) {
    yield [ledger, writer];
    for (const at of entries.values()) yield [ledger, at.position, at.index, at.update, at.from];
  }
}

/** The places of all entries; undefined after each ledger. */
function* placesOf(ledgers: Iterable<[number, Ledger]>): Iterable<PlacedEntry | undefined> {
  for (const [ledger, { entries }] of ledgers) {
    let entry = 0;
    for (const { position, index, update, from } of entries.values()) {
      yield { position, index, update, from, ledger, entry: entry++ };
    }
    yield undefined;
  }
}

function bytesOf(operation: Operation): Uint8Array {
  if (operation[0] === APPEND || operation[0] === RELOCATE) return operation[3];
  throw new TangoError('ERR_CORRUPT', 'an entry of a ledger is no longer where it was');
}

function sealedError(object: string, ledger: number): TangoError {
  const text = `the ledger is sealed, or written by another thread: ledger=${ledger}`;
  return new TangoError('ERR_SEALED', text, { object, key: ledger });
}
