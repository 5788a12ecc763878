/** The text that a sweep prints to standard output before it starts and after it finishes. */

import { describeMachine } from '../../common/text/machine.ts';
import { count } from '../../common/text/numbers.ts';
import { listParameters } from '../harness/result-table.ts';
import { SHARE_MIN } from '../run/other-load.ts';
import { isCoreToCore } from './core-to-core.ts';
import { varyingKnobs } from './points.ts';
import type { RunFile } from './run-file.ts';
import { sweepTable } from './sweep-table.ts';
import { mergeNotes } from './trial-notes.ts';

/** Describes the machine, the size of the sweep, and the knobs that all points share. */
export function formatSweepPlan(run: RunFile, seed: number): string {
  const { points, repeats, seconds, rate, coreToCoreNs, machine } = run;
  const workloads = [...new Set(points.map(({ workload }) => workload))].join(', ');
  const varying = varyingKnobs(points);
  const fixed = Object.entries(points[0].knobs).filter(([name]) => !varying.includes(name));
  const load = rate === undefined ? 'at full speed' : `at ${rate} operations/s`;
  const trials = points.length * repeats;
  const lines = [
    describeMachine(machine),
    isCoreToCore(coreToCoreNs)
      ? `The core-to-core latency is ${coreToCoreNs} ns.`
      : 'The core-to-core latency is unknown, because the threads that measure it shared a core.',
    '',
    `${workloads}: ${count(points.length, 'point')} × ${count(repeats, 'repeat')} = ` +
      `${count(trials, 'trial')} of ${seconds} s, ${load}; --seed ${seed} reproduces their order`,
  ];
  const clients = Math.max(...points.map(({ knobs }) => Number(knobs.clients ?? 1)));
  if (clients > machine.cores) {
    lines.push(`Up to ${clients} clients compete for ${count(machine.cores, 'core')}.`);
  }
  if (fixed.length > 0) lines.push(listParameters(Object.fromEntries(fixed)));
  return lines.join('\n');
}

/** Returns the table of all points, followed by warnings and notes. */
export function formatSweepResults(run: RunFile, width: number): string {
  const { points, trials, repeats } = run;
  const planned = points.length * repeats;
  if (trials.length === 0) return '\nInterrupted before the first trial finished.';
  const lines = ['', sweepTable(points, trials, width), ''];
  if (trials.some(({ repeat }) => repeat > 1)) {
    lines.push('Values are medians of the repeats, with their range in parentheses.');
  }
  if (trials.length < planned) {
    lines.push(`Interrupted: ${trials.length} of ${planned} trials were run.`);
  }
  const busy = trials.filter(({ otherLoad }) => otherLoad > SHARE_MIN).length;
  if (busy > 0) {
    const share = `more than ${Math.round(100 * SHARE_MIN)} % of the CPU`;
    lines.push(`Other processes used ${share} in ${busy} of ${count(trials.length, 'trial')}.`);
  }
  lines.push(...mergeNotes(trials));
  return lines.join('\n').trimEnd();
}
