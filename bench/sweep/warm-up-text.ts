/** Describes warm-ups in the same words for the terminal, the report and `compare`. */

import { count } from '../../common/text/numbers.ts';
import { spreadOf } from '../harness/measure.ts';
import { showMetric } from '../report/words.ts';
import { STEADY } from '../workloads/warm-up-rule.ts';
import type { MeasuredPoint } from './measured-run.ts';
import type { WarmUpRule } from './trial.ts';

export const SHORT_WARM_UP =
  'The warm-up was short, so the code may not have reached its full speed.';

export function describeRule(rule: WarmUpRule): string {
  if (rule === 'steady') return 'until the rate stops rising';
  if (rule === 'short') return 'short';
  return rule === 0 ? 'none' : `${rule} ms`;
}

export interface WarmUpSummary {
  /** The median duration, as a number and as text. */
  readonly ms: number;
  readonly duration: string;
  /** Why the point may not be warm, such as `still rising in 2 of 5`. Otherwise, it is empty. */
  readonly mark: string;
}

/** Returns undefined if no trial of the point has recorded a warm-up. */
export function summarizeWarmUp({ trials }: MeasuredPoint): WarmUpSummary | undefined {
  const all = trials.flatMap(({ warmUp }) => warmUp ?? []);
  if (all.length === 0) return undefined;
  const marks = Object.entries({
    'still rising': all.filter(({ isRising }) => isRising).length,
    short: all.filter(({ rule }) => rule === 'short').length,
  })
    .filter(([, marked]) => marked > 0)
    .map(([mark, marked]) =>
      marked < all.length ? `${mark} in ${marked} of ${all.length}` : mark,
    );
  const { median } = spreadOf(all.map(({ ms }) => ms));
  const duration = median === 0 ? 'none' : showMetric(median, 'warm_up_ms');
  return { ms: median, duration, mark: marks.join(', ') };
}

/** Returns a warning for each reason why some of the points may not be warm. */
export function warmUpWarnings(points: readonly MeasuredPoint[]): string[] {
  const warnings: string[] = [];
  const rising = points.filter(({ isRising }) => isRising).length;
  if (rising > 0) {
    warnings.push(
      `At ${rising} of ${count(points.length, 'point')}, the rate was still rising at the warm-up's limit ` +
        `of ${STEADY.msMax / 1000} s. Set a longer warm-up with --warm-up-ms.`,
    );
  }
  if (points.some(({ trials }) => trials.some(({ warmUp }) => warmUp?.rule === 'short')))
    warnings.push(`${SHORT_WARM_UP} --warm-up-ms sets its duration.`);
  return warnings;
}
