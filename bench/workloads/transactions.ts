/**
 * A workload with the Tango paper's transactions: on one shared map, on one map per client, or on separate
 * keys of one map.
 */

import { UsageError } from '../../cli/text/option-values.ts';
import type { OpenOptions } from '../../index.ts';
import type { Distribution } from '../harness/random.ts';
import { checkInstalled, openLocations } from '../stores/open-locations.ts';
import type { Point } from '../sweep/trial.ts';
import type { TransactionLocation, TransactionTask } from './clients/transaction-client.ts';
import * as knob from './knobs.ts';
import { numberOf, wordOf } from './knobs.ts';
import { type Measured, measureLoad } from './measure-load.ts';
import { checkLogOptions, keysLogBytes, logOptions } from './trial-log.ts';
import { resultOf } from './trial-result.ts';
import type { KnobDefinition, Workload } from './workload.ts';

/** The note that is added to the results of each store. */
const NOTES = {
  tangolog: 'The rate counts committed transactions.',
  lmdb: 'lmdb runs one transaction at a time and never aborts one.',
  sqlite: 'SQLite runs one transaction at a time and never aborts one.',
} as const;

const KNOBS: readonly KnobDefinition[] = [
  knob.clients,
  knob.window,
  {
    name: 'reads',
    description: 'keys that a transaction reads',
    defaultValue: 3,
    values: { min: 0, max: 100 },
  },
  {
    name: 'writes',
    description: 'other keys that a transaction writes',
    defaultValue: 3,
    values: { min: 0, max: 100 },
  },
  knob.keys,
  knob.distribution,
  {
    name: 'objects',
    description:
      'shared: one map; own: one map per client; own-keys: one map, with --keys separate keys per client',
    defaultValue: 'shared',
    values: ['shared', 'own', 'own-keys'],
  },
  {
    name: 'sharePercent',
    description:
      'percentage of transactions whose last read and last write go to a second map, shared by all clients',
    defaultValue: 0,
    values: { min: 0, max: 100 },
  },
  knob.link,
  knob.durability,
  {
    name: 'updates',
    description: 'additional keys that a transaction reads and increments',
    defaultValue: 0,
    values: { min: 0, max: 100 },
  },
  {
    name: 'store',
    description: 'the store that holds the keys',
    defaultValue: 'tangolog',
    values: Object.keys(NOTES),
  },
];

/** The knobs that must have their defaults for other stores, which use one map and only blocking calls. */
const TANGOLOG_ONLY_KNOBS = ['window', 'objects', 'sharePercent', 'link'] as const;

export const transactions: Workload = {
  name: 'transactions',
  summary: 'read some keys of a map and write others, in one transaction',
  knobs: KNOBS,
  check(point) {
    knob.checkKnobs(point, KNOBS);
    const keysPerTransaction = ['reads', 'writes', 'updates']
      .map((name) => numberOf(point, name))
      .reduce((sum, count) => sum + count, 0);
    const keys = numberOf(point, 'keys');
    if (keysPerTransaction === 0)
      throw new UsageError('a transaction must read or write: reads=0, writes=0, updates=0');
    if (keysPerTransaction > keys) {
      throw new UsageError(
        `keys must be at least reads + writes + updates, which is ${keysPerTransaction}: keys=${keys}`,
      );
    }
    const store = wordOf<keyof typeof NOTES>(point, 'store');
    checkInstalled(store);
    if (store === 'tangolog') return checkLogOptions(point, optionsOf(point));
    for (const name of TANGOLOG_ONLY_KNOBS) {
      const value = point.knobs[name];
      if (value === KNOBS.find((definition) => definition.name === name)?.defaultValue) continue;
      throw new UsageError(`${name} applies only to tangolog: store=${store}, ${name}=${value}`);
    }
  },
  async run(trial, warmUpMs) {
    const { point } = trial;
    transactions.check(point);
    const store = wordOf<keyof typeof NOTES>(point, 'store');
    const options = store === 'tangolog' ? optionsOf(point) : {};
    await using locations = await openLocations(store, point, options);
    const tasks = Array.from({ length: numberOf(point, 'clients') }, (_, client) =>
      taskOf(point, locations.next() as TransactionLocation, client),
    );
    const window = numberOf(point, 'window');
    const measured = await measureLoad({ trial, tasks, window, warmUpMs });
    const tangologCall = measured.blocked ? 'transactSync, which blocks' : 'transact';
    const call = store === 'tangolog' ? tangologCall : 'blocking transactions';
    return resultOf(trial, measured, {
      operations: 'transactions',
      figures: attemptMetrics(measured, trial.seconds),
      notes: [`Measured: ${call}. ${NOTES[store]}`],
    });
  },
};

function taskOf(point: Point, location: TransactionLocation, client: number): TransactionTask {
  return {
    ...location,
    kind: 'transaction',
    client,
    reads: numberOf(point, 'reads'),
    writes: numberOf(point, 'writes'),
    keys: numberOf(point, 'keys'),
    distribution: wordOf<Distribution>(point, 'distribution'),
    updates: numberOf(point, 'updates'),
    own: OWN_BY_KNOB[wordOf<keyof typeof OWN_BY_KNOB>(point, 'objects')],
    sharePercent: numberOf(point, 'sharePercent'),
  };
}

/** Maps the knob `objects` to `TransactionTask.own`. */
const OWN_BY_KNOB = { shared: 'nothing', own: 'map', 'own-keys': 'keys' } as const;

/**
 * Computes the abort metrics. `aborted` counts aborted attempts, and `retried` counts the committed
 * transactions that needed more than one attempt.
 */
export function attemptMetrics({ counts }: Measured, seconds: number): Record<string, number> {
  const { attempts, committed, retried } = counts;
  const aborted = attempts - committed;
  const percent = (part: number, whole: number): number => (whole === 0 ? 0 : (100 * part) / whole);
  return {
    attempts_per_s: attempts / seconds,
    aborted,
    aborted_percent: percent(aborted, attempts),
    retried,
    retried_percent: percent(retried, committed),
  };
}

/** Returns the options of `open()`. Throws a UsageError if the keys do not fit (see keysLogBytes). */
function optionsOf(point: Point): OpenOptions {
  const common = numberOf(point, 'sharePercent') > 0 ? 1 : 0;
  const maps = wordOf(point, 'objects') === 'shared' ? 1 : numberOf(point, 'clients');
  return logOptions(point, { logBytes: keysLogBytes(point, maps + common, 1 + common) });
}
