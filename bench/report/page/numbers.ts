/**
 * Formats numbers for both the text and the plots. This code also runs in the browser, so the restrictions
 * in axes.ts apply.
 */

/** Rounds to three significant digits. Integers below 1000 are printed unchanged. */
export function threeDigits(value: number): string {
  if (value === 0) return '0';
  if (Number.isInteger(value) && Math.abs(value) < 1000) return String(value);
  const rounded = Number(value.toPrecision(3));
  const decimals = 2 - Math.floor(Math.log10(Math.abs(rounded)));
  return rounded.toFixed(Math.min(Math.max(decimals, 0), 6));
}

/** Formats a count as 1.93 M, 12.5 K or 640, with a non-breaking space. */
export function showCount(value: number): string {
  // Multiply by 1.0005 so that a value that rounds up gets the next unit: 999,700 is 1.00 M, not 1000 K.
  const size = Math.abs(value) * 1.0005;
  if (size >= 1e9) return `${threeDigits(value / 1e9)}\u00a0G`;
  if (size >= 1e6) return `${threeDigits(value / 1e6)}\u00a0M`;
  if (size >= 1e3) return `${threeDigits(value / 1e3)}\u00a0K`;
  return threeDigits(value);
}

export function showNanoseconds(value: number): string {
  const size = Math.abs(value) * 1.0005;
  if (size >= 1e9) return `${threeDigits(value / 1e9)}\u00a0s`;
  if (size >= 1e6) return `${threeDigits(value / 1e6)}\u00a0ms`;
  if (size >= 1e3) return `${threeDigits(value / 1e3)}\u00a0µs`;
  return value === 0 ? '0' : `${threeDigits(value)}\u00a0ns`;
}

export function showBytes(value: number): string {
  if (value >= 2 ** 30) return `${threeDigits(value / 2 ** 30)}\u00a0GiB`;
  if (value >= 2 ** 20) return `${threeDigits(value / 2 ** 20)}\u00a0MiB`;
  if (value >= 2 ** 10) return `${threeDigits(value / 2 ** 10)}\u00a0KiB`;
  return `${threeDigits(value)}\u00a0B`;
}

/**
 * Formats a value with its unit. `unit` is the suffix of a metric's name: `ns`, `us`, `ms`, `s`, `per_s`,
 * `bytes` or `percent`. With any other unit, the value is formatted as a plain number.
 */
export function showValue(value: number, unit: string): string {
  if (!Number.isFinite(value)) return '–';
  const power = ['ns', 'us', 'ms', 's'].indexOf(unit);
  if (power >= 0) return showNanoseconds(value * 1000 ** power);
  switch (unit) {
    case 'per_s':
      return `${showCount(value)}/s`;
    case 'bytes':
      return showBytes(value);
    case 'percent':
      return `${threeDigits(value)}\u00a0%`;
    default:
      return Number.isInteger(value) && Math.abs(value) < 1e6
        ? value.toLocaleString('en')
        : showCount(value);
  }
}
