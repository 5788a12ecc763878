/** Reads the types `number` and `bigint`, with either decimal mark and with thousands separators. */
import { show } from '../../../common/arguments.ts';
import { exactNumber, isInteger } from './json-values.ts';
import { inputError, type RecordOptions } from './record.ts';

type Mark = '.' | ',';

const MARKS: readonly Mark[] = ['.', ','];
const PLAIN = {
  '.': /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i,
  ',': /^[+-]?(?:\d+(?:,\d*)?|,\d+)(?:e[+-]?\d+)?$/i,
};
/** Groups of three digits with one kind of separator, or the Indian `12,34,567`. */
const GROUPED = {
  '.': /^[+-]?[1-9](?:\d{0,2}([,'’\p{Zs}])\d{3}(?:\1\d{3})*|\d?(?:,\d\d)+,\d{3})(?:\.\d+)?$/u,
  ',': /^[+-]?[1-9]\d{0,2}([.'’\p{Zs}])\d{3}(?:\1\d{3})*(?:,\d+)?$/u,
};
const SEPARATORS = { '.': /[^\d.+-]/g, ',': /[^\d,+-]/g };
/** The only kind of text that has a different value with each decimal mark. */
const AMBIGUOUS = /^[+-]?[1-9]\d{0,2}[.,]\d{3}$/;
const CHOOSE_MARK = 'name the decimal mark, with --decimal . or --decimal ,';

export class NumberReader {
  readonly #options: RecordOptions;
  /** A cell such as `1.045` that was read as a fraction, and one such as `1.045,25` that contradicts it. */
  #assumedPoint: string | undefined;
  #provenComma: string | undefined;

  constructor(options: RecordOptions) {
    this.#options = options;
  }

  readNumber(text: string): number {
    const number = exactNumber(this.#plainOf(text));
    if (number !== undefined) return number;
    throw inputError('a JavaScript number cannot represent it, so use the type bigint or string');
  }

  readBigInt(text: string): bigint {
    const digits = this.#tryUngroup(text) ?? text;
    if (isInteger(digits)) return BigInt(digits);
    throw inputError('write an integer, such as -1234');
  }

  /** Returns the number in the notation of JavaScript. */
  #plainOf(text: string): string {
    const { decimal, delimiter } = this.#options;
    const mark = decimal ?? '.';
    if (PLAIN[mark].test(text)) {
      if (decimal === undefined && AMBIGUOUS.test(text)) {
        // Spreadsheets use semicolons in the countries where a point separates thousands.
        if (delimiter === ';') throw ambiguousError(text);
        this.#assumedPoint ??= text;
        this.#checkMarks();
      }
      return text.replace(',', '.');
    }
    const plain = this.#tryUngroup(text);
    if (plain !== undefined) return plain;
    const grouped = mark === '.' ? '1,234.5' : '1.234,5';
    const hint = PLAIN[','].test(text) ? '; only if this is a fraction, use --decimal ,' : '';
    throw inputError(`write it like 1234${mark}5 or ${grouped}, without a unit${hint}`);
  }

  /** Like #plainOf(), but returns undefined unless the text has well-formed thousands separators. */
  #tryUngroup(text: string): string | undefined {
    const { decimal } = this.#options;
    if (decimal === undefined && AMBIGUOUS.test(text)) throw ambiguousError(text);
    const mark = MARKS.find((tried) => tried === (decimal ?? tried) && GROUPED[tried].test(text));
    if (mark === ',') this.#provenComma ??= text;
    this.#checkMarks();
    return mark && text.replace(SEPARATORS[mark], '').replace(',', '.');
  }

  #checkMarks(): void {
    if (this.#assumedPoint === undefined || this.#provenComma === undefined) return;
    const text = `${show(this.#assumedPoint)} is ambiguous in a file that has ${show(this.#provenComma)}`;
    throw inputError(`${text}: ${CHOOSE_MARK}`);
  }
}

function ambiguousError(text: string): Error {
  const [name, mark, other] = text.includes(',') ? ['comma', ',', '.'] : ['point', '.', ','];
  return inputError(
    `use --decimal ${other} if the ${name} separates thousands, or --decimal ${mark} if this is a fraction`,
  );
}
