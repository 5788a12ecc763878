/** Very short trials that check that a workload works. Their metrics are not meaningful. */

import * as assert from 'uvu/assert';
import { UsageError } from '../../../common/text/option-values.ts';
import { forLongEnough, within } from '../../../shared-memory/testing/within.ts';
import type { Point, Trial, TrialResult } from '../../sweep/trial.ts';
import { objects } from '../object-workloads.ts';
import { type Knobs, pointOf, type Workload } from '../workload.ts';

const WARM_UP_MS = 5;
const TRIAL_MS_MAX = 90_000;

interface TinyOptions extends Partial<Pick<Trial, 'rate' | 'seconds'>>, Pick<Point, 'properties'> {
  /** The trial is repeated for longer until these metrics, the count and the rate are positive. */
  readonly needs?: readonly string[];
}

/** A trial's result, with the duration that was finally used. */
export type TinyResult = TrialResult & Pick<Trial, 'seconds'>;

/** Runs a trial and checks the invariants of all workloads. Retries with longer trials on a busy machine. */
export function runTiny(
  workload: Workload,
  given: Knobs = {},
  { seconds = 0.1, needs = [], properties = {}, ...pace }: TinyOptions = {},
): Promise<TinyResult> {
  const point = pointOf(workload, given, { properties });
  return forLongEnough(
    seconds,
    (time) => runChecked(workload, { point, repeat: 1, seconds: time, ...pace }),
    ({ figures }) => ['count', 'rate_per_s', ...needs].every((name) => figures[name] > 0),
  );
}

async function runChecked(workload: Workload, trial: Trial): Promise<TinyResult> {
  const ran = workload.run(trial, WARM_UP_MS);
  const result = await within(TRIAL_MS_MAX, `a trial of ${workload.name}`, ran);
  const { figures, histograms, tenths } = result;
  if (figures.count === 0) return { ...result, seconds: trial.seconds };
  assert.ok(Object.values(figures).every(Number.isFinite), JSON.stringify(figures));
  assert.is(tenths.length, Math.ceil(trial.seconds * 10));
  const sum = tenths.reduce((total, count) => total + count, 0);
  assert.ok(
    figures.failed || Math.abs(sum / trial.seconds - figures.rate_per_s) < 1e-6 * sum + 1e-6,
  );
  const names = trial.rate === undefined ? ['latency'] : ['latency', 'service'];
  assert.equal(Object.keys(histograms).slice(0, names.length), names);
  return { ...result, seconds: trial.seconds };
}

type Define = (name: string, body: () => Promise<void>) => void;

/** Returns `define`, or the suite's `skip` if the store is not installed. */
export function withStore(store: string, { skip }: { skip: Define }, define: Define): Define {
  return rejectionReason(objects, { store }) === undefined ? define : skip;
}

/** Returns the message with which the workload rejects a point, or undefined if it accepts the point. */
export function rejectionReason(workload: Workload, given: Knobs): string | undefined {
  try {
    workload.check(pointOf(workload, given));
    return undefined;
  } catch (error) {
    assert.instance(error, UsageError);
    return (error as Error).message;
  }
}
