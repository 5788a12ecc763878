/** A workload that measures how fast a view plays the changes of an object. */
import { UsageError } from '../../cli/text/option-values.ts';
import type { OpenOptions } from '../../index.ts';
import type { LinkKind } from '../../runtime/log/client-options.ts';
import type { Point } from '../sweep/trial.ts';
import { ENTRIES, type ViewTask } from './clients/view-client.ts';
import * as knob from './knobs.ts';
import { numberOf, wordOf } from './knobs.ts';
import { measureLoad } from './measure-load.ts';
import { checkLogOptions, logOptions, openTrialLog } from './trial-log.ts';
import { resultOf } from './trial-result.ts';
import type { KnobDefinition, Workload } from './workload.ts';

const KNOBS: readonly KnobDefinition[] = [
  knob.clients,
  knob.keys,
  {
    name: 'changes',
    description: 'changes per playback; must be a multiple of 100',
    defaultValue: 10_000,
    values: { min: 100, max: 1_000_000 },
  },
  {
    name: 'entry',
    description: 'what each log entry contains',
    defaultValue: 'change',
    values: ENTRIES,
  },
  {
    name: 'view',
    description:
      'old: an open view plays new changes; new: a new view plays the log from its start',
    defaultValue: 'old',
    values: ['old', 'new'],
  },
  knob.link,
  { ...knob.logBytes, defaultValue: 1024 * 2 ** 20 },
];

export const views: Workload = {
  name: 'views',
  summary: 'play the changes of a map; the rate counts changes',
  knobs: KNOBS,
  check(point) {
    knob.checkKnobs(point, KNOBS);
    const changes = numberOf(point, 'changes');
    if (changes % 100 !== 0) {
      throw new UsageError(`changes must be a multiple of 100: changes=${changes}`);
    }
    checkLogOptions(point, optionsOf(point));
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    views.check(point);
    await using bench = await openTrialLog(optionsOf(point));
    const { handle } = bench.tango;
    const tasks = Array.from(
      { length: numberOf(point, 'clients') },
      (_, client): ViewTask => ({
        kind: 'view',
        handle,
        link: wordOf<LinkKind>(point, 'link'),
        client,
        keys: numberOf(point, 'keys'),
        changes: numberOf(point, 'changes'),
        entry: wordOf<ViewTask['entry']>(point, 'entry'),
        opensNewView: wordOf(point, 'view') === 'new',
      }),
    );
    const measured = await measureLoad({ trial, tasks, window: 1, warmUpMs });
    const notes = ['The rate counts changes, and the latency is for a whole playback.'];
    return resultOf(trial, measured, { operations: 'changes', notes });
  },
};

/** Returns the options of `open()`. `view=new` disables compaction, so no checkpoint shortens playback. */
function optionsOf(point: Point): OpenOptions {
  return logOptions(point, { compaction: wordOf(point, 'view') === 'old' });
}
