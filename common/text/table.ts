/**
 * Formats numbers for people (2.31 M/s rather than 2310482.6) and aligns them in tables:
 *
 *     name                 value       limit   ratio   parameters
 *     mailbox           2.31 M/s    9.80 M/s    24 %   batch=16
 *     round trip p99     1.70 µs
 */

const TIMES = [
  ['s', 1e9],
  ['ms', 1e6],
  ['µs', 1e3],
] as const;
const COUNTS = [
  ['G', 1e9],
  ['M', 1e6],
  ['K', 1e3],
] as const;

/** Formats a value with its unit. Use `ns` for times, and a unit that ends in `/s` for rates. */
export function humanise(value: number, unit: string): string {
  if (!Number.isFinite(value)) return '-';
  if (unit === 'ns') return scale(value, TIMES, 'ns', '');
  if (unit === '%') return `${threeDigits(value)} %`;
  if (unit.endsWith('/s')) return scale(value, COUNTS, '', '/s');
  return scale(value, COUNTS, '', '') + (unit === '' ? '' : ` ${unit}`);
}

type Scale = readonly (readonly [prefix: string, size: number])[];

function scale(value: number, sizes: Scale, smallest: string, suffix: string): string {
  for (const [prefix, size] of sizes) {
    // Use the larger prefix for values that would round to 1000.
    if (Math.abs(value) >= size * 0.9995) return `${threeDigits(value / size)} ${prefix}${suffix}`;
  }
  const unit = smallest + suffix;
  return unit === '' ? threeDigits(value) : `${threeDigits(value)} ${unit}`;
}

/** Formats a number with three significant digits, but at most three decimals. Integers are not rounded. */
function threeDigits(value: number): string {
  if (Number.isInteger(value)) return String(value);
  // Round first, so that 0.999999 is formatted as 1.00.
  const magnitude = Math.floor(Math.log10(Math.abs(Number(value.toPrecision(3)))));
  return value.toFixed(Math.min(Math.max(2 - magnitude, 0), 3));
}

/**
 * Formats a table. Numeric columns are right-aligned, and other columns left-aligned. Lines have no
 * trailing spaces.
 */
export function textTable(heads: readonly string[], rows: readonly (readonly string[])[]): string {
  const isNumeric = heads.map((_head, column) => {
    const filled = rows.map((row) => row[column] ?? '').filter((cell) => cell !== '');
    return filled.length > 0 && filled.every((cell) => /^-?\d/.test(cell) || cell === '-');
  });
  const lines = [heads, ...rows];
  const widths = heads.map((_head, column) =>
    Math.max(...lines.map((line) => (line[column] ?? '').length)),
  );
  return lines
    .map((line) =>
      widths
        .map((width, column) => {
          const cell = line[column] ?? '';
          return isNumeric[column] ? cell.padStart(width) : cell.padEnd(width);
        })
        .join('   ')
        .trimEnd(),
    )
    .join('\n');
}
