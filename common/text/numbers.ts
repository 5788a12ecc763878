/** Formats numbers for people: `2.31 M/s`, `1.70 µs`, `12.3 MB`, `1,204 objects`. */

/** The units of a quantity. Each is a thousand times the previous unit. */
const PREFIXES = ['', 'K', 'M', 'G'];
const TIMES = ['ns', 'µs', 'ms', 's'];
const SIZES = ['B', 'kB', 'MB', 'GB'];

/** Rounds to an integer and groups the digits: `1,234,567`. */
export function grouped(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

/** Formats a count with its noun: `1 object`, `1,204 objects`. */
export function count(number: number, singular: string, plural = `${singular}s`): string {
  return `${grouped(number)} ${number === 1 ? singular : plural}`;
}

/**
 * Formats a value with three significant digits and its unit. Use `ns` for times, `bytes` for sizes, and a
 * unit that ends in `/s` for rates. A value that is not finite yields a dash.
 */
export function humanise(value: number, unit = ''): string {
  if (!Number.isFinite(value)) return '-';
  if (unit === 'ns') return scaled(value, TIMES);
  if (unit === 'bytes') return scaled(value, SIZES);
  if (unit === '%') return `${threeDigits(value)} %`;
  if (unit.endsWith('/s')) return `${scaled(value, PREFIXES)}/s`;
  return `${scaled(value, PREFIXES).trimEnd()} ${unit}`.trimEnd();
}

/** Formats a fraction as `43 %`. Only 0 and 1 yield `0 %` and `100 %`. */
export function percent(share: number): string {
  const value = 100 * share;
  if (value > 0 && value < 1) return '< 1 %';
  return value < 100 && value > 99 ? '> 99 %' : `${Math.round(value)} %`;
}

/**
 * Formats a number with three significant digits, but at most three decimals. A smaller number gets one
 * significant digit, so that it does not look like 0. Integers are not rounded.
 */
export function threeDigits(value: number): string {
  if (Number.isInteger(value)) return String(value);
  // Round first, so that 0.999999 is formatted as 1.00.
  const magnitude = Math.floor(Math.log10(Math.abs(Number(value.toPrecision(3)))));
  if (magnitude < -3) return value.toPrecision(1);
  return value.toFixed(Math.min(Math.max(2 - magnitude, 0), 3));
}

function scaled(value: number, units: readonly string[]): string {
  // Use the larger unit for a value that would round to 1000.
  const power = [3, 2, 1].find((n) => Math.abs(value) >= 0.9995 * 1000 ** n) ?? 0;
  return `${threeDigits(value / 1000 ** power)} ${units[power]}`;
}
