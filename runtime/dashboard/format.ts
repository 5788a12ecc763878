/** The statistics that the page and `tangolog top` display, and their number formatting. */
import type { ThreadCounter } from '../../actors/thread-counters.ts';
import type { Rates } from './dashboard-stats.ts';
import type { LogSize } from './log-size.ts';

interface ShownRate {
  readonly title: string;
  readonly name: keyof Rates;
  readonly show: (value: number) => string;
}

/** The charts, in display order. "Appends" counts granted positions, including any that become junk. */
export const RATES: readonly ShownRate[] = [
  { title: 'Appends', name: 'positions', show: (value) => `${formatShort(value)}/s` },
  { title: 'Append time', name: 'appendNs', show: shortTime },
  { title: 'Log reads', name: 'reads', show: (value) => `${formatShort(value)}/s` },
  { title: 'Bytes added', name: 'appendedBytes', show: (value) => `${shortBytes(value)}/s` },
  { title: 'Trimmed', name: 'trimmed', show: (value) => `${formatShort(value)}/s` },
];

/** The counters to display, most important first. */
export const COUNTS: readonly (readonly [name: ThreadCounter, title: string])[] = [
  ['reconfigurations', 'reconfigurations'],
  ['checkpoints', 'checkpoints'],
  ['repairs', 'entries repaired'],
  ['fills', 'holes filled'],
  ['disturbedAppends', 'appends retried'],
  ['conflicts', 'transaction conflicts'],
];

const THREE_DIGITS = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const WHOLE = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });

/** Formats a number like `1.23 M`. */
export function formatShort(value: number): string {
  return scaled(value, ['', ' K', ' M', ' G']);
}

/** Formats a number like `1,234,567`. */
export function formatInteger(value: number): string {
  return WHOLE.format(value);
}

/** Formats a count like `1 stream` or `2,000 streams`. */
export function formatCount(value: number, noun: string): string {
  return `${formatInteger(value)} ${noun}${value === 1 ? '' : 's'}`;
}

/** Formats a size like `12.3 MB`. */
export function shortBytes(bytes: number): string {
  return scaled(bytes, [' B', ' kB', ' MB', ' GB']);
}

/** Formats a duration like `1.23 µs`. Zero means no measurement, and yields a dash. */
export function shortTime(nanoseconds: number): string {
  return nanoseconds === 0 ? '–' : scaled(nanoseconds, [' ns', ' µs', ' ms', ' s']);
}

/** Formats an age like `5 s ago`, `3 min ago` or `2 h ago`. An unknown age yields `earlier`. */
export function formatAge(seconds: number | undefined): string {
  if (seconds === undefined) return 'earlier';
  if (seconds < 60) return `${Math.floor(seconds)} s ago`;
  const [unitSeconds, unit] = seconds < 3600 ? [60, 'min'] : [3600, 'h'];
  return `${Math.floor(seconds / unitSeconds)} ${unit} ago`;
}

/** Formats a fraction like `43 %`. */
export function percent(share: number): string {
  const value = 100 * share;
  if (value > 0 && value < 1) return '< 1 %';
  return value < 100 && value > 99 ? '> 99 %' : `${Math.round(value)} %`;
}

/** Formats a log's size like `12 MB, 4 % of 268 MB` or `12 MB on disk, no limit set`. */
export function describeSize({ bytes, limit, hasWindow }: LogSize): string {
  const used = `${shortBytes(bytes)}${hasWindow ? ' on disk' : ''}`;
  if (limit === undefined) return `${used}, no limit set`;
  return `${used}, ${percent(bytes / limit)} of ${shortBytes(limit)}`;
}

/**
 * Formats a value with three significant digits. Each of the `units` is a thousand times the previous unit.
 */
function scaled(value: number, units: readonly string[]): string {
  // Values below ten get at most one decimal place.
  const rounded = value < 10 ? Math.round(value * 10) / 10 : Number(value.toPrecision(3));
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, rounded)) / 3));
  return `${THREE_DIGITS.format(rounded / 1000 ** power)}${units[power]}`;
}
