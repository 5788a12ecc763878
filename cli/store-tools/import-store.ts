/** Creates a store from an export, atomically (docs/operations/store-tools.md). */

import { LogMemory } from '../../actors/log-memory.ts';
import { show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { count } from '../../common/text/numbers.ts';
import type { ReportProgress } from '../../common/text/progress.ts';
import { UPGRADES_NAME } from '../../runtime/objects/base/object-type.ts';
import { CHANGE_BYTES_MAX } from '../../runtime/objects/values/value-limits.ts';
import { AS_TOOL, type OpenOptions } from '../../runtime/options/open-options.ts';
import { markDirectoryAsCopy } from '../../runtime/store/restored-store.ts';
import { UNIT_BYTES_MAX } from '../../shared-memory/unit-memory.ts';
import {
  EXPIRED,
  type Fields,
  LineError,
  type ObjectImporter,
} from '../../tango-objects/export/class-lines.ts';
import { classOfLine } from '../../tango-objects/export/classes.ts';
import { ExportMarks, isMark } from '../../tango-objects/export/export-marks.ts';
import { InvalidJsonError, parseLine } from '../../tango-objects/export/json-lines.ts';
import { findWrongUnit } from '../../tango-objects/export/time-units.ts';
import { ReplicatedMap } from '../../tango-objects/map/replicated-map.ts';
import { open, Tango } from '../../tango-objects/tango.ts';
import { createStore, RECORDS_HINT } from './create-store.ts';
import { unzipped } from './export-source.ts';
import { textLines } from './text-lines.ts';

/** Limits on the changes in flight: their number, and the total length of their lines. */
const PENDING_MAX = 1024;
const PENDING_LENGTH_MAX = 4 * 1024 * 1024;

export interface ImportOptions {
  /**
   * The new store's size limit (see OpenOptions). The import fails if the objects do not fit. By default, the
   * limit comes from the export's first line, and is raised if necessary: see fillStore.
   */
  readonly logBytes?: number | undefined;
  /** Accepts an export that lacks lines, and skips an incomplete last line and incomplete objects. */
  readonly isPartial?: boolean | undefined;
  readonly file?: string | undefined;
  /** Aborting stops the import between two lines, with ERR_ABORTED. */
  readonly signal?: AbortSignal | undefined;
  readonly report?: ReportProgress | undefined;
}

export interface Imported {
  readonly objects: number;
  /** Messages about data that was skipped or may be missing. */
  readonly notes: readonly string[];
}

/**
 * Creates a store in `directory` from the lines in `source`. If it fails, no store is left behind.
 *
 * Rejects with ERR_INVALID_ARGUMENT if the directory already contains a store or a line is invalid; the
 * message names the line. Also rejects with ERR_LOCKED, ERR_LOG_FULL, ERR_DISK_FULL, or any error from
 * `source`.
 */
export function importStore(
  directory: string,
  source: AsyncIterable<Uint8Array>,
  options: ImportOptions = {},
): Promise<Imported> {
  return createStore(directory, options.file, (folder) => fillStore(folder, source, options));
}

/**
 * Writes the objects into a new store. If tangolog wrote the export and the caller chose no limit, the
 * objects may exceed the export's limit, which is then raised. Without this, the export of a full store might
 * not fit, because a new log lays the objects out differently.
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

/**
 * Creates the store, imports every line, and closes the store. `neededLogBytes` is the raised limit, or
 * undefined if the objects fit the limit that the store was created with.
 */
async function writeObjects(
  directory: string,
  source: AsyncIterable<Uint8Array>,
  { logBytes: chosen, isPartial = false, signal, report }: ImportOptions,
): Promise<Imported & { readonly neededLogBytes: number | undefined }> {
  const chunks = readLines(source, isPartial);
  const first = await chunks.next().catch((error: unknown) => {
    throw withRecordsHint(error);
  });
  if (first.done) throw new TangoError('ERR_INVALID_ARGUMENT', 'there are no lines to import');
  const [{ number, fields }] = first.value;
  // The marks are an export's first and last lines. The first line holds the sizes of the exported log.
  const marks = new ExportMarks();
  const sizes = isMark(fields) ? withLineNumber(number, () => marks.read(fields)) : undefined;
  const logBytes = chosen ?? sizes?.logBytes;
  // Without a limit, earlier checkpoints would only write the same data several times.
  const compaction = logBytes === undefined || logBytes === Infinity ? false : undefined;
  const options: OpenOptions = {
    ...AS_TOOL,
    ...sizes,
    logBytes,
    directory,
    durability: 'later',
    compaction,
  };
  const empty = await open(options).catch((error) => {
    throw sizes === undefined ? error : lineError(number, error as Error);
  });
  await empty.close();
  // The objects get their versions above every position that the exported log may have reached.
  markDirectoryAsCopy(directory, marks.originMs);
  await using tango = await open(options);
  const mayExceed = logBytes !== undefined && chosen === undefined && marks.isFromTangolog;
  // Reading the limit starts to measure the objects periodically.
  const dataBytesMax = mayExceed ? tango.stats().memory.limit : Infinity;
  const { usage } = new LogMemory(tango.handle.buffers);
  if (mayExceed) usage.setLimit(Number.POSITIVE_INFINITY);
  const objects = new NewObjects(tango, marks);
  const describe = (): string => `imported ${count(objects.lines, 'line')}`;
  const importLines = async (lines: readonly ReadLine[]): Promise<void> => {
    for (const line of lines) {
      if (signal?.aborted) throw new TangoError('ERR_ABORTED', 'the import was interrupted');
      if (isMark(line.fields)) withLineNumber(line.number, () => marks.read(line.fields));
      else if (!objects.tryImport(line)) await objects.importLine(line);
    }
    report?.(describe);
  };
  await importLines(first.value.slice(sizes === undefined ? 0 : 1)).catch((error: unknown) => {
    throw sizes === undefined && objects.lines === 0 ? withRecordsHint(error) : error;
  });
  for await (const lines of chunks) await importLines(lines);
  const notes = accepted(marks.losses(objects.lines), isPartial);
  if (marks.hasOldFormat)
    notes.push('this export is from an earlier version, so a missing end cannot be detected');
  notes.push(...(await objects.end(isPartial)));
  report?.(() => `${describe()}, writing a checkpoint`);
  await Tango.adopt(tango, marks.stored, objects.withCodec);
  // The imported state of custom classes has no log entries, so only this checkpoint stores it. The entries
  // before the checkpoint are not needed.
  await tango.forget(await tango.checkpoint());
  await tango.flush();
  // The checkpoint has measured the size of the data.
  const share = usage.data().bytes / dataBytesMax;
  const neededLogBytes = mayExceed ? raisedLimit(logBytes, share) : undefined;
  return { objects: objects.size, notes, neededLogBytes };
}

/** Returns the messages about losses as notes. Throws if there are any, unless `isPartial` accepts them. */
function accepted(losses: string[], isPartial: boolean): string[] {
  if (isPartial || losses.length === 0) return losses;
  throw new TangoError(
    'ERR_INVALID_ARGUMENT',
    `${losses.join('; ')}; --partial imports what is there`,
  );
}

/**
 * Doubles `logBytes` until the data fits. Returns undefined if it already fits, and Infinity (no limit) if
 * the result would exceed the largest possible limit.
 *
 * @param share The size of the data divided by the size that `logBytes` allows.
 */
function raisedLimit(logBytes: number, share: number): number | undefined {
  if (share <= 1) return undefined;
  const raised = logBytes * 2 ** Math.ceil(Math.log2(share));
  return raised <= UNIT_BYTES_MAX ? raised : Number.POSITIVE_INFINITY;
}

interface ReadLine {
  /** The line number, starting at 1. */
  readonly number: number;
  /** The length in characters. */
  readonly length: number;
  readonly fields: Fields;
}

/**
 * Parses the input lines, and yields one or more at a time. With `isPartial`, skips a truncated last line.
 */
async function* readLines(
  source: AsyncIterable<Uint8Array>,
  isPartial: boolean,
): AsyncGenerator<ReadLine[]> {
  // Invalid JSON is reported only when another line follows, because the last line may merely be truncated.
  let pendingError: TangoError | undefined;
  let isFirst = true;
  const check = (start: Buffer): boolean => !isFirst || checkFirstLine(start);
  for await (const texts of textLines(unzipped(source, isPartial), lineError, check)) {
    const lines: ReadLine[] = [];
    let isFinal = false;
    for (const { number, text } of texts) {
      isFinal ||= pendingError !== undefined;
      if (isFinal) break;
      try {
        lines.push({ number, length: text.length, fields: parseLine(text) });
      } catch (error) {
        pendingError = lineError(number, error as Error);
        isFinal = !(error instanceof InvalidJsonError);
      }
    }
    isFirst &&= lines.length === 0;
    if (lines.length > 0) yield lines;
    if (isFinal) throw pendingError;
  }
  if (pendingError === undefined || isPartial) return;
  const text = 'this is the last line: if the export is truncated';
  throw new TangoError(
    pendingError.code,
    `${pendingError.message}; ${text}, --partial leaves it out`,
  );
}

/**
 * Throws if the start of a line shows that the input is other JSON, which may be a single line of any size.
 * Returns true if the line may be part of an export, and false if that is not known yet.
 */
function checkFirstLine(start: Buffer): boolean {
  const text = start.toString('utf8', 0, 4096).trim();
  // This skips strings and numbers, but not a nested object or array.
  if (/^\{(?:[^[{"]|"(?:[^"\\]|\\.)*")*?"class"/.test(text)) return true;
  if (/^(?:\{|$)/.test(text) && start.length <= CHANGE_BYTES_MAX) return false;
  throw new LineError(`a line must be a JSON object with "class" near its start: ${show(text)}`);
}

interface StartedObject {
  readonly className: string;
  readonly codec: true | undefined;
  readonly object: ObjectImporter;
  /** The number of the object's most recent line. */
  line: number;
}

/** The objects being imported. It creates each object at its first line, and passes it its lines. */
class NewObjects {
  readonly #tango: Tango;
  readonly #marks: ExportMarks;
  readonly #started = new Map<string, StartedObject>();
  #pending: Promise<unknown>[] = [];
  #pendingLength = 0;
  /** The first line whose change has failed. */
  #failure: { readonly line: number; readonly error: unknown } | undefined;
  /** The number of map entries and finished jobs skipped because they had expired. */
  #expired = 0;
  /**
   * For an export written by tangolog: how many lines have times that do not look like milliseconds, and
   * the message about the first such line.
   */
  #suspectTimes: { lines: number; readonly first: string } | undefined;
  /** The number of lines imported. */
  lines = 0;

  constructor(tango: Tango, marks: ExportMarks) {
    this.#tango = tango;
    this.#marks = marks;
  }

  get size(): number {
    return this.#started.size - Number(this.#started.has(UPGRADES_NAME));
  }

  get withCodec(): string[] {
    return [...this.#started].flatMap(([name, { codec }]) => (codec ? [name] : []));
  }

  /** Imports one line. Returns false, and does nothing, if the line needs importLine(). */
  tryImport({ number: line, length, fields: all }: ReadLine): boolean {
    const { object: name, class: className, codec, ...fields } = all;
    const started = this.#started.get(name as string);
    const isFull = this.#pending.length >= PENDING_MAX || this.#pendingLength >= PENDING_LENGTH_MAX;
    if (
      started === undefined ||
      started.className !== className ||
      started.codec !== codec ||
      isFull
    )
      return false;
    started.line = line;
    this.lines++;
    if (Object.keys(fields).length === 0) return true;
    const onError = (error: unknown): void => {
      if (line < (this.#failure?.line ?? Infinity)) this.#failure = { line, error };
    };
    try {
      this.#checkUnits(line, fields);
      const result = started.object.importLine(fields, Date.now());
      if (result === EXPIRED) this.#expired++;
      this.#pending.push(Promise.resolve(result).catch(onError));
    } catch (error) {
      onError(error);
    }
    this.#pendingLength += length;
    return true;
  }

  /** Like tryImport(), but first waits for the changes in flight, or creates the line's object. */
  async importLine(read: ReadLine): Promise<void> {
    await this.#start(read.number, read.fields).catch((error) => {
      throw lineError(read.number, error);
    });
    while (!this.tryImport(read)) await this.#settled();
  }

  /**
   * Finishes all objects, and returns messages about skipped or suspect data.
   *
   * @param isPartial Whether incomplete objects are dropped instead of failing the import.
   */
  async end(isPartial: boolean): Promise<string[]> {
    await this.#settled();
    const notes: string[] = [];
    if (this.#expired > 0) {
      notes.push(`left out ${count(this.#expired, 'entry', 'entries')} that had expired`);
    }
    if (this.#suspectTimes !== undefined) {
      const { lines, first } = this.#suspectTimes;
      notes.push(`the times in ${count(lines, 'line')} were read as milliseconds; ${first}`);
    }
    for (const [name, { object, line }] of this.#started) {
      try {
        withLineNumber(line, () => object.end?.());
        const named = (texts: string[] = []) => texts.map((text) => `${show(name)}: ${text}`);
        notes.push(...named(object.notes?.()), ...accepted(named(object.losses?.()), isPartial));
      } catch (error) {
        if (!isPartial) throw error;
        notes.push(`${show(name)} is incomplete and was skipped`);
        this.#started.delete(name);
        await this.#tango.drop(name);
      }
    }
    return notes;
  }

  /**
   * Throws if a time does not look like milliseconds. An export written by tangolog gets a note instead,
   * because a fake clock or a huge `ttlMs` produces such times.
   */
  #checkUnits(line: number, fields: Fields): void {
    const finding = findWrongUnit(fields);
    if (finding === undefined) return;
    if (!this.#marks.isFromTangolog) throw new LineError(finding);
    this.#suspectTimes ??= { lines: 0, first: `line ${line}: ${finding}` };
    this.#suspectTimes.lines++;
  }

  async #settled(): Promise<void> {
    const pending = this.#pending;
    this.#pending = [];
    this.#pendingLength = 0;
    await Promise.all(pending);
    if (this.#failure !== undefined)
      throw lineError(this.#failure.line, this.#failure.error as Error);
  }

  async #start(line: number, all: Fields): Promise<void> {
    const { object: name, class: type, codec, ...fields } = all;
    if (typeof name !== 'string' || typeof type !== 'string') {
      throw new LineError('"object" and "class" are required, and must be strings');
    }
    const known = this.#started.get(name);
    if (known?.className === type) {
      if (known.codec === codec) return;
      throw new LineError(`"codec" must be the same in all lines of ${show(name)}`);
    }
    if (known !== undefined) {
      throw new LineError(`${show(name)} has class ${show(known.className)} in earlier lines`);
    }
    const lines = classOfLine(type, fields);
    if (
      codec !== undefined &&
      (codec !== true || !(lines.type?.prototype instanceof ReplicatedMap))
    )
      throw new LineError('"codec" must be true, and only a map can have it');
    const object = await lines.beginImport(this.#tango, name);
    this.#started.set(name, { className: type, codec, object, line });
  }
}

/** Extends an error about the first line, because the input may not be an export at all. */
function withRecordsHint(error: unknown): unknown {
  if (!(error instanceof TangoError) || error.code !== 'ERR_INVALID_ARGUMENT') return error;
  return new TangoError(error.code, `${error.message}; ${RECORDS_HINT}`, { cause: error });
}

function withLineNumber<T>(line: number, read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw lineError(line, error as Error);
  }
}

/**
 * Adds the line number to an error. The code is preserved, to distinguish an invalid line from a full log.
 */
function lineError(line: number, cause: Error): TangoError {
  const code = cause instanceof TangoError ? cause.code : 'ERR_INVALID_ARGUMENT';
  return new TangoError(code, `line ${line}: ${cause.message}`, { cause });
}
