/** Reads the records of a JSON array, or of a sequence of JSON objects such as JSON Lines. */
import type { Token } from 'stream-json/core/parser.js';
import { show } from '../../../common/arguments.ts';
import type { TangoError } from '../../../common/tango-error.ts';
import { convertFields } from './field-types.ts';
import { jsonTokenizer, ValueBuilder } from './json-values.ts';
import {
  atLine,
  type InputRecord,
  inputError,
  listFields,
  RECORD_BYTES_MAX,
  type RecordBatches,
  type RecordOptions,
  tooLargeError,
} from './record.ts';

/**
 * Tokens have no positions. The parser therefore gets pieces that end wherever a line or a record may end, or
 * a record may start, so that each token belongs to a known line, and each byte to a known record.
 */
const PIECES = /\r\n?|\n|\{[^\r\n{}]*\}?|[^\r\n{}]+\}?|\}/g;
const OBJECTS_ONLY = 'a record must be a JSON object, such as {"id":1}';

export async function* jsonRecords(
  chunks: AsyncIterable<string>,
  options: RecordOptions,
): RecordBatches {
  const reader = new JsonReader(options);
  for await (const chunk of chunks) {
    const records = reader.read(chunk);
    if (records.length > 0) yield records;
  }
  reader.end();
}

class JsonReader {
  readonly #options: RecordOptions;
  readonly #tokenize = jsonTokenizer(true);
  readonly #builder: ValueBuilder;
  /** The fields of `--type` that no record has had so far. */
  readonly #unseen: Set<string>;
  #firstNames: readonly string[] = [];
  #completed: InputRecord[] = [];
  #count = 0;
  #isInArray = false;
  #line = 1;
  /** The lines on which the current record and the previous record start. */
  #startLine = 0;
  #previousLine = 0;
  /** The size of the current record so far, or of the text since the previous record. */
  #bytes = 0;

  constructor(options: RecordOptions) {
    this.#options = options;
    this.#builder = new ValueBuilder(options);
    this.#unseen = new Set(options.type?.keys());
  }

  /** Returns the records that `chunk` completes. */
  read(chunk: string): InputRecord[] {
    this.#completed = [];
    for (const piece of chunk.match(PIECES) ?? []) {
      this.#readPiece(piece);
      if (piece[0] === '\n' || piece[0] === '\r') this.#line++;
    }
    return this.#completed;
  }

  /** Throws if the input is incomplete, or if `--type` names a field that does not exist. */
  end(): void {
    if (!this.#builder.done || this.#isInArray) {
      const open = this.#builder.done ? 'the array' : 'this record';
      throw this.#located(
        inputError(`the input ends inside ${open}; it is truncated or malformed`),
      );
    }
    this.#readPiece(undefined);
    const [name] = this.#unseen;
    if (name === undefined || this.#count === 0) return;
    const fields = `in the first record, ${listFields(name, this.#firstNames)}`;
    throw inputError(`no record has the field ${show(name)} for --type: ${fields}`);
  }

  #readPiece(piece: string | undefined): void {
    try {
      const bytes = Buffer.byteLength(piece ?? '');
      this.#bytes += bytes;
      if (this.#bytes > RECORD_BYTES_MAX)
        throw tooLargeError(`check for a missing quote or bracket, or ${extractRemedy('NAME')}`);
      for (const token of this.#tokensOf(piece)) this.#readToken(token, bytes);
    } catch (error) {
      throw this.#located(error);
    }
  }

  #tokensOf(piece: string | undefined): readonly Token[] {
    // Concatenated files may each start with a byte-order mark.
    if (piece === '\ufeff' && this.#builder.done) return [];
    // The parser would report a word such as `total` only several lines later.
    if (this.#builder.done && piece !== undefined && /^[\s,[\]]*[^\s,[\]{]/.test(piece))
      throw inputError(`${OBJECTS_ONLY}: found ${show(piece.trim())}`);
    try {
      return this.#tokenize(piece);
    } catch (error) {
      const near = piece?.trim() ? `, near ${show(piece.trim())}` : '';
      const isLater = !this.#builder.done && this.#startLine < this.#line;
      throw inputError(
        (error as TangoError).message + near + (isLater ? ` on line ${this.#line}` : ''),
      );
    }
  }

  #readToken(token: Token, pieceBytes: number): void {
    const builder = this.#builder;
    if (builder.done) {
      if (token.name === (this.#isInArray ? 'endArray' : 'startArray')) {
        this.#isInArray = !this.#isInArray;
        return;
      }
      if (token.name !== 'startObject') throw inputError(OBJECTS_ONLY);
      this.#startLine = this.#line;
      this.#bytes = pieceBytes;
    }
    if (builder.consume(token).done) this.#complete(builder.current as InputRecord['fields']);
  }

  #complete(fields: InputRecord['fields']): void {
    if (this.#count === 0) {
      checkFirstRecord(fields, this.#options.key);
      this.#firstNames = Object.keys(fields);
    }
    for (const name of this.#unseen) if (Object.hasOwn(fields, name)) this.#unseen.delete(name);
    convertFields(fields, this.#options);
    this.#completed.push({ line: this.#startLine, fields });
    this.#count++;
    this.#previousLine = this.#startLine;
    this.#startLine = 0;
    this.#bytes = 0;
  }

  #located(error: unknown): unknown {
    const line = this.#startLine || this.#line;
    return atLine(line, error, line === this.#previousLine ? this.#count + 1 : undefined);
  }
}

/** Throws a more specific error than a missing key if the input is not a list of records at all. */
function checkFirstRecord(fields: InputRecord['fields'], key: string): void {
  if (Object.hasOwn(fields, key)) return;
  if (Object.hasOwn(fields, 'tangolog'))
    throw inputError('the input is an export of a store; import it without --map and --key');
  for (const [name, value] of Object.entries(fields)) {
    if (!Array.isArray(value) || !Object.hasOwn(Object(value[0]), key)) continue;
    const text = `the record has no key ${show(key)}: ${listFields(key, Object.keys(fields))}`;
    throw inputError(`${text}; ${extractRemedy(show(name))}`);
  }
}

function extractRemedy(name: string): string {
  return `extract the records from the object around them, as with jq -c '.${name}[]'`;
}
