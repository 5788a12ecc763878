/** Parsers for command-line options. Their errors state the allowed values and the given value. */

/** A usage error, which results in exit code 2. The message is one sentence. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

export interface Bounds {
  readonly min: number;
  readonly max: number;
}

/** Returns a commander parser for integers from `min` to `max`. */
export function integerOption(name: string, { min, max }: Bounds): (text: string) => number {
  return (text) => {
    const value = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN;
    if (value >= min && value <= max) return value;
    throw new UsageError(`${name} must be an integer from ${min} to ${max}: ${name}=${text}`);
  };
}

/** Returns a parser for decimal numbers from `min` to `max`. */
export function numberOption(name: string, { min, max }: Bounds): (text: string) => number {
  return (text) => {
    const value = /^[+-]?\d*\.?\d+$/.test(text) ? Number(text) : Number.NaN;
    if (value >= min && value <= max) return value;
    throw new UsageError(`${name} must be a number from ${min} to ${max}: ${name}=${text}`);
  };
}

/** Returns a parser that accepts one of `words`. */
export function wordOption<W extends string>(
  name: string,
  words: readonly W[],
): (text: string) => W {
  return (text) => {
    const word = words.find((allowed) => allowed === text);
    if (word !== undefined) return word;
    throw new UsageError(`${name} must be ${words.join(' or ')}: ${name}=${text}`);
  };
}

const UNITS = ['', 'KiB', 'MiB', 'GiB'];

/** Returns a parser for byte sizes, such as 65536, 64KiB, 256MiB or 1GiB. */
export function bytesOption(name: string, { min, max }: Bounds): (text: string) => number {
  return (text) => {
    const [, digits, unit = 'b'] = /^(\d+) ?(?:b|([kmg])(?:ib)?)?$/i.exec(text) ?? [];
    const value = Number(digits) * 1024 ** 'bkmg'.indexOf(unit.toLowerCase());
    if (value >= min && value <= max) return value;
    const range = `from ${showBytes(min)} to ${showBytes(max)}`;
    throw new UsageError(`${name} must be a size ${range}, such as 256MiB: ${name}=${text}`);
  };
}

/** Formats a size in the largest unit that divides it evenly, such as 64KiB. */
export function showBytes(bytes: number): string {
  const power = [3, 2, 1].find((n) => bytes > 0 && bytes % 1024 ** n === 0) ?? 0;
  return `${bytes / 1024 ** power}${UNITS[power]}`;
}

/** Converts an option name to its flag: `entryBytes` becomes `--entry-bytes`. */
export function flagOf(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}
