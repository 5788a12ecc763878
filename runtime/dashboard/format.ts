/** The statistics that the page and `tangolog top` display, and their number formatting. */
import type { ThreadCounter } from '../../actors/thread-counters.ts';
import { humanise, percent } from '../../common/text/numbers.ts';
import type { Rates } from './dashboard-stats.ts';
import type { LogSize } from './log-size.ts';

interface ShownRate {
  readonly title: string;
  readonly name: keyof Rates;
  readonly show: (value: number) => string;
}

/** The charts, in display order. "Appends" counts granted positions, including any that become junk. */
export const RATES: readonly ShownRate[] = [
  { title: 'Appends', name: 'positions', show: (value) => `${humanise(value)}/s` },
  { title: 'Append time', name: 'appendNs', show: shortTime },
  { title: 'Log reads', name: 'reads', show: (value) => `${humanise(value)}/s` },
  { title: 'Bytes added', name: 'appendedBytes', show: (value) => `${humanise(value, 'bytes')}/s` },
  { title: 'Trimmed', name: 'trimmed', show: (value) => `${humanise(value)}/s` },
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

/** Formats a duration like `1.23 µs`. Zero means no measurement, and yields a dash. */
export function shortTime(nanoseconds: number): string {
  return nanoseconds === 0 ? '–' : humanise(nanoseconds, 'ns');
}

/** Formats an age like `5 s ago`, `3 min ago` or `2 h ago`. An unknown age yields `earlier`. */
export function formatAge(seconds: number | undefined): string {
  if (seconds === undefined) return 'earlier';
  if (seconds < 60) return `${Math.floor(seconds)} s ago`;
  const [unitSeconds, unit] = seconds < 3600 ? [60, 'min'] : [3600, 'h'];
  return `${Math.floor(seconds / unitSeconds)} ${unit} ago`;
}

/** Formats a log's size like `12 MB, 4 % of 268 MB` or `12 MB on disk, no limit set`. */
export function describeSize({ bytes, limit, hasWindow }: LogSize): string {
  const used = `${humanise(bytes, 'bytes')}${hasWindow ? ' on disk' : ''}`;
  if (limit === undefined) return `${used}, no limit set`;
  return `${used}, ${percent(bytes / limit)} of ${humanise(limit, 'bytes')}`;
}
