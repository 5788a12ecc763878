/** Makes a store from the lines of an export (docs/operations/store-tools.md): all of it, or nothing. */
import { rmdirSync, rmSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { LogMemory } from '../../actors/log-memory.ts';
import { show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { lockDirectory } from '../../runtime/journal/directory-lock.ts';
import { DiskFolder, makeFolder } from '../../runtime/journal/disk-folder.ts';
import { hasStore } from '../../runtime/journal/store-directory.ts';
import { STORE_NAME } from '../../runtime/journal/store-file.ts';
import type { OpenOptions } from '../../runtime/options/open-options.ts';
import { UNIT_BYTES_MAX } from '../../shared-memory/unit-memory.ts';
import {
  EXPIRED,
  type Fields,
  LineError,
  type NewObject,
} from '../../tango-objects/export/class-lines.ts';
import { classOfLine } from '../../tango-objects/export/classes.ts';
import { ExportMarks, isMark } from '../../tango-objects/export/export-marks.ts';
import { fieldsOf, NoJson } from '../../tango-objects/export/json-lines.ts';
import { findWrongUnit } from '../../tango-objects/export/time-units.ts';
import { open, type Tango } from '../../tango-objects/tango.ts';
import { count } from '../text/counted-words.ts';
import type { ReportProgress } from '../text/delayed-progress.ts';
import { unzipped } from './export-source.ts';
import { textLines } from './text-lines.ts';

/** A folder in the directory, where the store is made. The next import removes what a killed one has left. */
const UNFINISHED = 'import.unfinished';
/** Changes under way at once, and the length of their lines. */
const PENDING_MAX = 1024;
const PENDING_LENGTH_MAX = 4 * 1024 * 1024;

export interface ImportOptions {
  /** Overrides the size in the first line, and is never exceeded: see OpenOptions. */
  readonly logBytes?: number | undefined;
  /** Takes an export whose end is missing, too, but for what is not whole there. */
  readonly isPartial?: boolean | undefined;
  /** Stops the import between two lines, with ERR_ABORTED. */
  readonly signal?: AbortSignal | undefined;
  readonly report?: ReportProgress | undefined;
}

export interface Imported {
  readonly objects: number;
  /** What is missing, or may be, a sentence each. */
  readonly notes: readonly string[];
}

/**
 * Rejects with ERR_INVALID_ARGUMENT if the directory has a store, or a line is wrong, which the message
 * names; ERR_LOCKED, ERR_LOG_FULL, ERR_DISK_FULL, and what `source` throws. The directory is as it was then.
 */
export async function importStore(
  directory: string,
  source: AsyncIterable<Uint8Array>,
  options: ImportOptions = {},
): Promise<Imported> {
  const path = resolve(directory);
  checkEmpty(path);
  const made = makeDirectory(path);
  try {
    const lock = await lockDirectory(path, 'import');
    const unfinished = join(path, UNFINISHED);
    try {
      // Another import may have been faster.
      checkEmpty(path);
      rmSync(unfinished, { recursive: true, force: true });
      const imported = await fillStore(unfinished, source, options);
      const folder = new DiskFolder(path);
      folder.rename(join(UNFINISHED, STORE_NAME), STORE_NAME);
      folder.sync();
      return imported;
    } finally {
      rmSync(unfinished, { recursive: true, force: true });
      await lock.release();
    }
  } catch (error) {
    removeDirectory(path, made);
    throw error;
  }
}

function checkEmpty(path: string): void {
  if (!hasStore(path)) return;
  const text = 'the directory has a store already, and an import makes a new one';
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: directory=${path}`);
}

/** Returns the outermost directory that was made, if any. */
function makeDirectory(path: string): string | undefined {
  try {
    return makeFolder(path);
  } catch (cause) {
    const text = `the directory cannot be made: directory=${path}: ${(cause as Error).message}`;
    throw new TangoError('ERR_INVALID_ARGUMENT', text, { cause });
  }
}

function removeDirectory(path: string, outermost: string | undefined): void {
  if (outermost === undefined) return;
  try {
    for (let one = path; one.length >= outermost.length; one = dirname(one)) rmdirSync(one);
  } catch {
    // There is something in it by now.
  }
}

/**
 * The objects of a full store may exceed the limit in its export: they are laid out differently in a new log.
 * So that limit is raised afterwards if necessary. A limit that the user chose is enforced instead.
 */
async function fillStore(
  directory: string,
  source: AsyncIterable<Uint8Array>,
  options: ImportOptions,
): Promise<Imported> {
  const { neededLogBytes: logBytes, ...imported } = await writeObjects(directory, source, options);
  if (logBytes === undefined) return imported;
  options.report?.(() => 'raising the limit of the store');
  await (await open({ directory, logBytes })).close();
  const size = Number.isFinite(logBytes) ? `logBytes=${logBytes}` : 'no limit';
  const note = `the objects needed a larger log: the new store has ${size}`;
  return { ...imported, notes: [...imported.notes, note] };
}

/** `neededLogBytes` is undefined if the objects fit the limit that the store was created with. */
async function writeObjects(
  directory: string,
  source: AsyncIterable<Uint8Array>,
  { logBytes: chosen, isPartial = false, signal, report }: ImportOptions,
): Promise<Imported & { readonly neededLogBytes: number | undefined }> {
  const lines = readLines(source, isPartial);
  const first = await lines.next();
  if (first.done) throw new TangoError('ERR_INVALID_ARGUMENT', 'there are no lines to import');
  const { number, fields } = first.value;
  const marks = new ExportMarks();
  const sizes = isMark(fields) ? inLine(number, () => marks.take(fields)) : undefined;
  const logBytes = chosen ?? sizes?.logBytes;
  const options: OpenOptions = { ...sizes, logBytes, directory, durability: 'later' };
  await using tango = await open(options).catch((error) => {
    throw sizes === undefined ? error : wrongLine(number, error as Error);
  });
  const mayExceed = logBytes !== undefined && chosen === undefined && marks.isOwn;
  const dataBytesMax = tango.stats().memory.limit;
  const { usage } = new LogMemory(tango.handle.buffers);
  if (mayExceed) usage.setLimit(Number.POSITIVE_INFINITY);
  const objects = new NewObjects(tango, marks);
  const describe = (): string => `imported ${count(objects.lines, 'line')}`;
  if (sizes === undefined) await objects.take(first.value);
  for await (const line of lines) {
    if (signal?.aborted) throw new TangoError('ERR_ABORTED', 'the import was interrupted');
    if (isMark(line.fields)) inLine(line.number, () => marks.take(line.fields));
    else await objects.take(line);
    report?.(describe);
  }
  const notes = marks.check(objects.lines, isPartial);
  notes.push(...(await objects.end(isPartial)));
  report?.(() => `${describe()}, writing a checkpoint`);
  // What is in no entry of the log is in the checkpoint, and what was before is not needed.
  await tango.forget(await tango.checkpoint());
  await tango.flush();
  // The checkpoint has measured the data.
  const share = usage.data().bytes / dataBytesMax;
  const neededLogBytes = mayExceed ? raisedLimit(logBytes, share) : undefined;
  return { objects: objects.size, notes, neededLogBytes };
}

/** Doubles `logBytes` until the data fit. `share`: how much they take of what it allows. */
function raisedLimit(logBytes: number, share: number): number | undefined {
  if (share <= 1) return undefined;
  const raised = logBytes * 2 ** Math.ceil(Math.log2(share));
  return raised <= UNIT_BYTES_MAX ? raised : Number.POSITIVE_INFINITY;
}

interface ReadLine {
  /** From 1. */
  readonly number: number;
  /** In characters. */
  readonly length: number;
  readonly fields: Fields;
}

/** `isPartial`: if the last line was cut, it is left out. */
async function* readLines(
  source: AsyncIterable<Uint8Array>,
  isPartial: boolean,
): AsyncGenerator<ReadLine> {
  let wrong: TangoError | undefined;
  for await (const { number, text } of textLines(unzipped(source, isPartial), wrongLine)) {
    if (wrong !== undefined) throw wrong;
    try {
      yield { number, length: text.length, fields: fieldsOf(text) };
    } catch (error) {
      wrong = wrongLine(number, error as Error);
      if (!(error instanceof NoJson)) throw wrong;
    }
  }
  if (wrong === undefined || isPartial) return;
  const text = 'it is the last line: if the export was cut there';
  throw new TangoError(wrong.code, `${wrong.message}; ${text}, --partial leaves it out`);
}

interface Begun {
  readonly className: string;
  readonly object: NewObject;
  /** Where it was seen last. */
  line: number;
}

class NewObjects {
  readonly #tango: Tango;
  readonly #marks: ExportMarks;
  readonly #begun = new Map<string, Begun>();
  #pending: Promise<unknown>[] = [];
  #pendingLength = 0;
  /** Entries that were left out because their deadlines have passed. */
  #expired = 0;
  /** Lines of our own export whose times seem to have another unit, and the first such finding. */
  #doubtful: { lines: number; readonly first: string } | undefined;
  /** How many were taken. */
  lines = 0;

  constructor(tango: Tango, marks: ExportMarks) {
    this.#tango = tango;
    this.#marks = marks;
  }

  get size(): number {
    return this.#begun.size;
  }

  /** Waits if too much is under way. */
  async take({ number: line, length, fields: all }: ReadLine): Promise<void> {
    const { object: name, class: className, ...fields } = all;
    const refuse = (error: Error) => Promise.reject(wrongLine(line, error));
    const begun = await this.#objectOf(line, name, className, fields).catch(refuse);
    begun.line = line;
    this.lines++;
    if (Object.keys(fields).length === 0) return;
    const take = async (): Promise<unknown> => {
      this.#checkUnits(line, fields);
      const result = begun.object.take(fields, Date.now());
      if (result === EXPIRED) this.#expired++;
      return result;
    };
    const taken = take().catch(refuse);
    // It is waited for later.
    taken.catch(() => {});
    this.#pending.push(taken);
    this.#pendingLength += length;
    const isFull = this.#pending.length >= PENDING_MAX || this.#pendingLength >= PENDING_LENGTH_MAX;
    if (isFull) await this.#settled();
  }

  /** Returns what was left out or is doubtful, a sentence each. `isPartial`: objects may be incomplete. */
  async end(isPartial: boolean): Promise<string[]> {
    await this.#settled();
    const notes: string[] = [];
    if (this.#expired > 0) {
      notes.push(`left out ${count(this.#expired, 'entry', 'entries')} that had expired`);
    }
    if (this.#doubtful !== undefined) {
      const { lines, first } = this.#doubtful;
      notes.push(`the times in ${count(lines, 'line')} were read as milliseconds; ${first}`);
    }
    for (const [name, { object, line }] of this.#begun) {
      try {
        inLine(line, () => object.end?.());
      } catch (error) {
        if (!isPartial) throw error;
        notes.push(`${show(name)} is not whole, and left out`);
        this.#begun.delete(name);
        await this.#tango.drop(name);
      }
    }
    return notes;
  }

  /** Our own export is never refused: it has such times after a fake clock or an enormous `ttlMs`. */
  #checkUnits(line: number, fields: Fields): void {
    const finding = findWrongUnit(fields);
    if (finding === undefined) return;
    if (!this.#marks.isOwn) throw new LineError(finding);
    this.#doubtful ??= { lines: 0, first: `line ${line}: ${finding}` };
    this.#doubtful.lines++;
  }

  async #settled(): Promise<void> {
    const pending = this.#pending;
    this.#pending = [];
    this.#pendingLength = 0;
    // In their order, so that the first line that is wrong is reported.
    for (const one of pending) await one;
  }

  async #objectOf(line: number, name: unknown, type: unknown, fields: Fields): Promise<Begun> {
    if (typeof name !== 'string' || typeof type !== 'string') {
      throw new LineError('a line has "object" and "class", both of them texts');
    }
    const known = this.#begun.get(name);
    if (known?.className === type) return known;
    if (known !== undefined) {
      throw new LineError(`${show(name)} is of class ${show(known.className)} in the lines before`);
    }
    const object = await classOfLine(type, fields).begin(this.#tango, name);
    const begun = { className: type, object, line };
    this.#begun.set(name, begun);
    return begun;
  }
}

function inLine<T>(line: number, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw wrongLine(line, error as Error);
  }
}

/** The code tells whether the line is wrong, or there is no room for it. */
function wrongLine(line: number, cause: Error): TangoError {
  const code = cause instanceof TangoError ? cause.code : 'ERR_INVALID_ARGUMENT';
  return new TangoError(code, `line ${line}: ${cause.message}`, { cause });
}
