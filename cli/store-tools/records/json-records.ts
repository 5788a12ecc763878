/** Reads the records of a JSON array or object, which may be nested, or of a sequence such as JSON Lines. */
import type { Token } from 'stream-json/core/parser.js';
import { show } from '../../../common/arguments.ts';
import type { TangoError } from '../../../common/tango-error.ts';
import { FieldConverter } from './field-types.ts';
import { jsonTokenizer, ValueBuilder } from './json-values.ts';
import { JsonWrapper } from './json-wrapper.ts';
import {
  atLine,
  type Fields,
  type InputRecord,
  inputError,
  listFields,
  type Note,
  RECORD_BYTES_MAX,
  type RecordBatches,
  type RecordOptions,
  tooLargeError,
} from './record.ts';
import { isObject } from './record-fields.ts';
import { RecordKeys } from './record-keys.ts';

/**
 * Tokens have no positions. The parser therefore gets pieces that end wherever a line or a record may end, or
 * a record may start, so that each token belongs to a known line, and each byte to a known record.
 */
const PIECES = /\r\n?|\n|\{[^\r\n{}]*\}?|[^\r\n{}]+\}?|\}/g;
/** Python writes these words for numbers that are not finite. */
const NOT_FINITE = /(?:^|[:,[]) *-?(NaN|Infinity) *(?:$|[,\]}])/;
const OBJECTS_ONLY = 'a record must be a JSON object, such as {"id":1}';

export async function* jsonRecords(
  chunks: AsyncIterable<string>,
  options: RecordOptions,
  note: Note,
): RecordBatches {
  const reader = new JsonReader(options, note);
  for await (const chunk of chunks) {
    const records = reader.read(chunk);
    if (records.length > 0) yield records;
  }
  const rest = reader.end();
  if (rest.length > 0) yield rest;
}

class JsonReader {
  readonly #options: RecordOptions;
  readonly #tokenize = jsonTokenizer(true);
  readonly #builder: ValueBuilder;
  readonly #converter: FieldConverter;
  /** Sees the tokens around the records. Without `--records` or `--entries`, it sees the first object. */
  readonly #wrapper: JsonWrapper;
  readonly #completed: InputRecord[] = [];
  #count = 0;
  /** Whether an array of records, or the object of `--entries`, is open. */
  #isInContainer = false;
  /** Whether the input is so far a single object, and no flag says how to read it. */
  #isSingleObject = false;
  /** With `--entries`, the name of the current property. */
  #name: string | undefined;
  #line = 1;
  /** The lines on which the current record and the previous record start. */
  #startLine = 0;
  #previousLine = 0;
  /** The size of the current record so far, or of the text since the previous record. */
  #bytes = 0;

  constructor(options: RecordOptions, note: Note) {
    this.#converter = new FieldConverter(options, note);
    this.#wrapper = new JsonWrapper(options);
    this.#options = options;
    this.#builder = new ValueBuilder(options);
  }

  /** Returns the records that `chunk` completes. */
  read(chunk: string): InputRecord[] {
    for (const piece of chunk.match(PIECES) ?? []) {
      this.#readPiece(piece);
      if (piece[0] === '\n' || piece[0] === '\r') this.#line++;
    }
    // A single object may hold the records. A second object disproves that.
    return this.#isSingleObject ? [] : this.#completed.splice(0);
  }

  /** Returns the last records. Throws if the input is incomplete, or if `--type` names a missing field. */
  end(): InputRecord[] {
    if (!this.#builder.done || this.#isInContainer || this.#wrapper.isOpen) {
      const isArray = this.#isInContainer && !this.#options.entries;
      const outer = isArray ? 'the array' : 'the object around the records';
      const open = this.#builder.done ? outer : 'this record';
      throw this.#located(
        inputError(`the input ends inside ${open}; it is truncated or malformed`),
      );
    }
    this.#readPiece(undefined);
    const { remedy } = this.#wrapper;
    if (this.#isSingleObject && remedy !== undefined) {
      const text = 'the input is a single object that may contain the records';
      throw inputError(`${text}; ${remedy}, or --json-lines to import it as one record`);
    }
    this.#converter.end();
    return this.#completed;
  }

  get #isOutsideRecords(): boolean {
    return this.#wrapper.hasPath && !this.#isInContainer;
  }

  /** The remedy for a first record that is really the object around the records. */
  get #wrapperRemedy(): string | undefined {
    const remedy = this.#count === 0 && !this.#wrapper.hasPath ? this.#wrapper.remedy : undefined;
    return remedy && `if this object holds the records, ${remedy}`;
  }

  #tooLargeError(): TangoError {
    if (this.#isOutsideRecords)
      return tooLargeError('the limit also applies to a string outside the records');
    const remedy = 'check for a missing quote or bracket';
    if (this.#count > 0 || this.#isInContainer || this.#builder.done) return tooLargeError(remedy);
    // The builder attaches an inner object only when the object ends.
    while (!this.#builder.done) this.#builder.endObject();
    this.#wrapper.findMap(this.#builder.current as Fields);
    const other = `${remedy}, or use --entries if each property is a record`;
    return tooLargeError(this.#wrapperRemedy ?? other);
  }

  #readPiece(piece: string | undefined): void {
    try {
      const bytes = Buffer.byteLength(piece ?? '');
      this.#bytes += bytes;
      if (this.#bytes > RECORD_BYTES_MAX) throw this.#tooLargeError();
      for (const token of this.#tokensOf(piece)) this.#readToken(token, bytes);
    } catch (error) {
      throw this.#located(error);
    }
  }

  #tokensOf(piece: string | undefined): readonly Token[] {
    // Concatenated files may each start with a byte-order mark.
    if (piece === '\ufeff' && this.#builder.done && !this.#wrapper.isOpen) return [];
    // The parser would report a word such as `total` only several lines later.
    const isBetweenRecords = this.#builder.done && !this.#wrapper.hasPath;
    if (isBetweenRecords && piece !== undefined && /^[\s,[\]]*[^\s,[\]{]/.test(piece))
      throw inputError(`${OBJECTS_ONLY}: found ${show(piece.trim())}`);
    try {
      return this.#tokenize(piece);
    } catch (error) {
      const near = piece?.trim() ? `, near ${show(piece.trim())}` : '';
      const isLater = !this.#builder.done && this.#startLine < this.#line;
      const text = (error as TangoError).message + near + (isLater ? ` on line ${this.#line}` : '');
      const word = NOT_FINITE.exec(piece ?? '')?.[1];
      throw inputError(word ? `${text}; JSON has no ${word}, so write null or a string` : text);
    }
  }

  #readToken(token: Token, pieceBytes: number): void {
    if (this.#isOutsideRecords) {
      this.#isInContainer = this.#wrapper.consume(token);
      this.#bytes = 0;
      return;
    }
    const builder = this.#builder;
    if (builder.done) {
      if (!this.#startsRecord(token)) return;
      this.#startLine = this.#line;
      this.#bytes = pieceBytes;
    }
    if (this.#count === 0 && !this.#isInContainer) this.#wrapper.consume(token);
    if (builder.consume(token).done) this.#complete(builder.current);
  }

  /** Consumes a token between two records, unless it is the first token of a record. */
  #startsRecord(token: Token): boolean {
    const { entries } = this.#options;
    const bracket = this.#isInContainer ? 'endArray' : 'startArray';
    if (token.name === (entries ? 'endObject' : bracket))
      this.#isInContainer = !this.#isInContainer;
    else if (token.name === 'keyValue') this.#name = token.value;
    else if (entries || token.name === 'startObject') return true;
    else throw inputError(OBJECTS_ONLY);
    return false;
  }

  #complete(value: unknown): void {
    const [line, name, fields] = [this.#startLine, this.#name, isObject(value) ? value : {}];
    const { key, jsonLines } = this.#options;
    this.#isSingleObject = this.#count === 0 && !this.#isInContainer && !key && !jsonLines;
    if (this.#count === 0) this.#checkFirstRecord(fields);
    this.#converter.convert(fields);
    const property = name === undefined ? undefined : { name, value };
    this.#completed.push(property ? { line, fields, property } : { line, fields });
    this.#count++;
    this.#previousLine = this.#startLine;
    this.#startLine = 0;
    this.#bytes = 0;
  }

  /** Throws a more specific error than a missing key if the input is not a list of records at all. */
  #checkFirstRecord(fields: Fields): void {
    const { key } = this.#options;
    if (this.#isInContainer || (key !== undefined && new RecordKeys(key, fields).areIn(fields)))
      return;
    if (typeof fields.tangolog === 'number')
      throw inputError('the input is an export of a store; import it without --map and --key');
    this.#wrapper.findMap(fields);
    if (key === undefined || this.#wrapperRemedy === undefined) return;
    const text = `the record has no key ${show(key)}: ${listFields(key, Object.keys(fields))}`;
    throw inputError(`${text}; ${this.#wrapperRemedy}`);
  }

  #located(error: unknown): unknown {
    const line = this.#startLine || this.#line;
    return atLine(line, error, line === this.#previousLine ? this.#count + 1 : undefined);
  }
}
