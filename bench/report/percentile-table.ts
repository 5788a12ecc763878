/**
 * Parses the percentile output of an HdrHistogram:
 *
 *        Value     Percentile TotalCount 1/(1-Percentile)
 *
 *       85.000 0.500000000000        512           2.00
 */

/** A percentile is unreliable if fewer values than this lie above it. */
const VALUES_ABOVE_MIN = 10;

export interface PercentileTable {
  /** The number of recorded values. */
  readonly count: number;
  /** Ascending percentiles from 0 to 1, each with its value. */
  readonly rows: readonly (readonly [percentile: number, value: number])[];
}

/** Returns undefined if the text has no rows. */
export function parsePercentiles(text: string): PercentileTable | undefined {
  const rows: [number, number][] = [];
  let count = 0;
  for (const line of text.split('\n')) {
    if (!/^\s*\d/.test(line)) continue;
    const [value, percentile, total] = line
      .trim()
      .split(/[\s,]+/)
      .map(Number);
    if (!Number.isFinite(value) || !Number.isFinite(percentile)) continue;
    rows.push([percentile, value]);
    count = Math.max(count, total);
  }
  return rows.length === 0 ? undefined : { count, rows };
}

/**
 * Returns the value at a percentile (0 to 1), interpolated linearly between rows. Returns undefined if too
 * few values lie above that percentile.
 */
export function valueAt({ rows, count }: PercentileTable, quantile: number): number | undefined {
  // Allow for rounding: in floating point, (1 - 0.9999) * 100,000 is slightly less than 10.
  if ((1 - quantile) * count < VALUES_ABOVE_MIN * (1 - 1e-6)) return undefined;
  const next = rows.findIndex(([percentile]) => percentile >= quantile - 1e-9);
  if (next < 1) return rows[next]?.[1];
  const [[below, low], [above, high]] = [rows[next - 1], rows[next]];
  return above === below ? high : low + ((high - low) * (quantile - below)) / (above - below);
}
