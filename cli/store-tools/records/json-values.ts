/** Builds values from JSON text with stream-json. Unlike JSON.parse, it rejects what it would lose. */
import { getManyValues, none } from 'stream-chain/core';
import { Assembler } from 'stream-json/core/assembler.js';
import { jsonParser, type Token } from 'stream-json/core/parser.js';
import { show } from '../../../common/arguments.ts';
import { isLosslessNumber } from '../../../tango-objects/export/json-lines.ts';
import { pathOf } from '../../../tango-objects/indexes/field-paths.ts';
import { inputError, type RecordOptions } from './record.ts';

/** Returns the tokens that `text` completes. A call without text ends the input. */
export type Tokenize = (text?: string) => readonly Token[];

/** @param isSequence Whether the input may have several values, as in JSON Lines. */
export function jsonTokenizer(isSequence: boolean): Tokenize {
  const parse = jsonParser({ streamValues: false, jsonStreaming: isSequence });
  return (text) => {
    try {
      // The parser accepts `none` as the end of the input, although its type does not say so.
      const tokens = parse((text ?? none) as string);
      return tokens === none ? [] : getManyValues(tokens);
    } catch (error) {
      const reason = (error as Error).message
        .replace(/^parser(?: cannot parse input:| has|:) /i, '')
        .replace(/unexpected token ('[\]}]')/, 'a trailing comma or a missing value before $1')
        .replace(
          'escaped characters',
          'a string is not closed, or has a control character or an invalid escape',
        );
      throw inputError(`invalid JSON: ${reason}`);
    }
  };
}

/** Consumes tokens. Whenever `done` is true, `current` is a complete value. */
export class ValueBuilder extends Assembler {
  readonly #bigIntegers: RecordOptions['bigIntegers'];
  readonly #types: RecordOptions['type'];
  readonly #nulls: RecordOptions['null'];

  constructor({ bigIntegers, type, null: nulls }: RecordOptions) {
    super();
    this.#nulls = nulls;
    this.#types = type;
    this.#bigIntegers = bigIntegers;
  }

  override keyValue(name: string): void {
    if (Object.hasOwn(this.current as object, name))
      throw inputError(`the property ${show(name)} occurs twice`);
    super.keyValue(name);
  }

  override numberValue(text: string): void {
    // stringValue() stores its argument unchanged, whatever its type.
    this.stringValue(this.#numberOf(text) as string);
  }

  get #numberPath(): string {
    const last = this.key ?? (this.current as unknown[] | null)?.length;
    return this.depth > 1 ? pathOf([...this.path, last].map(String)) : '';
  }

  #numberOf(text: string): number | bigint | string | null {
    const isField = this.depth === 1 && this.key !== null;
    // These types are converted from the digits as they are written.
    const type = this.#types?.get(isField ? (this.key as string) : this.#numberPath);
    if ((isField || type) && this.#nulls?.includes(text)) return null;
    // As text, the point could be taken for a thousands separator.
    if (type === 'bigint' && !isInteger(text))
      throw inputError(
        `the field ${show(this.key)} cannot be read as bigint: value=${text}; write an integer`,
      );
    if (type === 'string' || type === 'bigint') return text;
    if (this.#bigIntegers !== undefined && isInteger(text) && !Number.isSafeInteger(Number(text)))
      return this.#bigIntegers === 'bigint' ? BigInt(text) : text;
    const number = exactNumber(text);
    if (number !== undefined) return number;
    const remedy = isInteger(text)
      ? 'use --big-integers bigint or --big-integers string'
      : 'write it as a string';
    throw inputError(`a JavaScript number cannot represent ${show(text)}; ${remedy}`);
  }
}

/** Parses the text of one JSON value. */
export function parseJson(text: string, { bigIntegers }: RecordOptions): unknown {
  const tokenize = jsonTokenizer(false);
  const builder = new ValueBuilder({ bigIntegers });
  for (const token of [...tokenize(text), ...tokenize()]) builder.consume(token);
  return builder.current;
}

/**
 * Converts a decimal number. Returns undefined if the number is out of range, or if a digit before the
 * decimal point would change. A fraction is rounded to the nearest double.
 */
export function exactNumber(text: string): number | undefined {
  const number = Number(text);
  if (number === 0) return /^[^e]*[1-9]/i.test(text) ? undefined : number;
  if (Math.abs(number) <= Number.MAX_SAFE_INTEGER) return number;
  if (!Number.isFinite(number)) return undefined;
  const isExact = isInteger(text)
    ? BigInt(text) === BigInt(number)
    : isLosslessNumber(text.replace(/^\+/, ''), number, false);
  return isExact ? number : undefined;
}

export function isInteger(text: string): boolean {
  return /^[+-]?\d+$/.test(text);
}
