/** The core workload of the Yahoo! Cloud Serving Benchmark (Cooper et al., SoCC 2010). */

import { totalmem } from 'node:os';
import { join } from 'node:path';
import type { StandardKnobs } from '../../define-workload.ts';
import { memoryFolder } from '../../stores/memory-folder.ts';
import { startStore, storeSettings } from '../../stores/start-store.ts';
import type { StoreName } from '../../stores/store.ts';
import type { Point } from '../../sweep/trial.ts';
import { choice, LOG_KNOBS, range } from '../knobs.ts';
import { STORES } from '../object-workloads.ts';
import { TrialFolder } from '../trial-log.ts';
import { builtIn, type Workload } from '../workload.ts';
import { applyProperties, RECORD_BYTES_MAX, RECORDS } from './apply-properties.ts';
import {
  type CoreProperties,
  DEFAULTS,
  hotRecordsOf,
  MIXES,
  mixOf,
  PROPORTIONS,
  sharesOf,
} from './core-properties.ts';
import { fieldNamesOf } from './record-values.ts';

/** A trial fails if its mix is more than this many standard deviations from the definition. */
const DEVIATIONS_MAX = 6;
/** The data limit of a log in memory: 45 % of 2 GiB. */
const CHAIN_DATA_BYTES_MAX = 0.45 * 2 ** 31;
/** The usual length of a key. */
const KEY_BYTES = 23;
const LOADING_MS_MAX = 24 * 3600 * 1000;

type YcsbKnobs = StandardKnobs &
  CoreProperties & { readonly store: StoreName; readonly mix: string };

const workload = builtIn('ycsb', {
  name: 'ycsb',
  summary: "YCSB's core workloads A to F or a workload file, in tangolog or in another store",
  knobs: {
    mix: choice(
      'the core workload; custom, the default with -P or -p, follows the properties',
      Object.keys(MIXES),
    ),
    store: choice('the store that holds the records', STORES),
    records: range(
      'records before the load starts',
      DEFAULTS.recordcount,
      RECORDS.min,
      RECORDS.max,
    ),
    clients: 1,
    clientsAs: ['threads', 'processes'],
    window: 1,
    durability: ['memory', 'disk', 'later'],
    warmUpMs: range('fixed duration of the warm-up; 0: until the rate stops rising', 0, 0, 60_000),
    ...LOG_KNOBS,
  },
  check(knobs) {
    const all = withProperties(knobs);
    return checkProperties(all) ?? checkStore(all) ?? checkSize(all);
  },
  settings(knobs) {
    const kinds = sharesOf(withProperties(knobs)).map(({ kind }) => kind);
    return {
      ...storeSettings(knobs.store),
      attach: true,
      kinds,
      warmUpMs: knobs.warmUpMs || undefined,
    };
  },
  async setUp(context) {
    const { knobs, use } = context;
    const insertsPath = join(use(new TrialFolder(memoryFolder())).path, 'inserts');
    const fieldNames = fieldNamesOf(withProperties(knobs));
    const next = knobs.store === 'tangolog' ? undefined : await startStore(context);
    return (client: number) => ({ ...knobs, ...next?.(), fieldNames, client, insertsPath });
  },
  verify({ knobs, allCounts, operations }) {
    for (const { kind, share } of sharesOf(withProperties(knobs))) {
      const deviation = Math.sqrt(operations * share * (1 - share) + 1);
      if (Math.abs(allCounts[kind] - share * operations) <= DEVIATIONS_MAX * deviation) continue;
      throw new Error(`the mix is wrong: ${kind}=${allCounts[kind]}, operations=${operations}`);
    }
  },
});

export const ycsb: Workload = { ...workload, normalize, applyProperties, loadingMs };

/** Gives types to the point's properties, which `workloadOf` has added to the knobs. */
function withProperties<K>(knobs: K): K & CoreProperties {
  return knobs as K & CoreProperties;
}

/** A file that describes a core workload gets its letter, so `compare` matches it with that `--mix`. */
function normalize(point: Point): Point {
  const knobs = { ...point.knobs };
  const properties = {
    ...DEFAULTS,
    ...point.properties,
    ...MIXES[knobs.mix],
    recordcount: Number(knobs.records),
    threadcount: Number(knobs.clients),
    target: point.rate ?? 0,
  };
  if (knobs.mix === 'custom') knobs.mix = mixOf(properties);
  if (knobs.store !== 'tangolog')
    for (const name of [...Object.keys(LOG_KNOBS), 'chains']) delete knobs[name];
  return { ...point, knobs, properties: { ...properties, ...MIXES[knobs.mix] } };
}

/** Allows 1 ms per record and kilobyte for each client, because every client verifies all records. */
function loadingMs({ properties }: Point): number {
  const { recordcount, fieldcount, fieldlength, threadcount } = properties as CoreProperties;
  const kilobytes = Math.ceil((fieldcount * fieldlength) / 1000);
  return Math.min(LOADING_MS_MAX, recordcount * kilobytes * threadcount);
}

function checkProperties(properties: CoreProperties): string | undefined {
  const { recordcount, fieldcount, fieldlength, hotspotdatafraction, hotspotopnfraction } =
    properties;
  if (sharesOf(properties).length === 0) {
    const zeros = Object.values(PROPORTIONS).map((name) => `${name}=0`);
    return `at least one proportion must be above 0: ${zeros.join(', ')}`;
  }
  if (fieldcount * fieldlength > RECORD_BYTES_MAX)
    return `a record has at most 1 MiB: fieldcount=${fieldcount}, fieldlength=${fieldlength}`;
  if (properties.requestdistribution !== 'hotspot') return undefined;
  const hot = hotRecordsOf(properties);
  const given = `recordcount=${recordcount}, hotspotdatafraction=${hotspotdatafraction}`;
  if (hot === 0 && hotspotopnfraction > 0)
    return `the hot set has operations but no records: ${given}`;
  if (hot < recordcount || hotspotopnfraction === 1) return undefined;
  return `the cold set has operations but no records: ${given}`;
}

function checkStore(knobs: YcsbKnobs): string | undefined {
  const { store, mix, scanproportion, clientsAs, durability } = knobs;
  if (store === 'zookeeper' && scanproportion > 0)
    return `zookeeper cannot scan a range of keys: mix=${mix}, scanproportion=${scanproportion}`;
  if (store === 'postMessage' && durability !== 'memory')
    return `postMessage has no disk: durability=${durability}`;
  if (clientsAs === 'threads') return undefined;
  if (store === 'level' || store === 'postMessage')
    return `${store} can be used by only one process: clientsAs=processes`;
  if (store !== 'tangolog' || durability !== 'memory') return undefined;
  return 'processes cannot share a log in memory: durability=memory; use disk or later';
}

/** Rejects the records that cannot fit even without any overhead, because loading them takes minutes. */
function checkSize(knobs: YcsbKnobs): string | undefined {
  const { store, durability, units, replicas, recordcount, fieldcount, fieldlength } = knobs;
  if (durability !== 'memory') return undefined;
  const bytes = recordcount * (KEY_BYTES + fieldcount * fieldlength);
  const given = `recordcount=${recordcount}, fieldcount=${fieldcount}, fieldlength=${fieldlength}`;
  const remedy = 'reduce --records, or use --durability later';
  if (bytes > totalmem()) return `the records exceed the machine's memory: ${given}; ${remedy}`;
  if (store !== 'tangolog' || bytes <= CHAIN_DATA_BYTES_MAX * Math.ceil(units / replicas))
    return undefined;
  return `a log in memory holds 0.9 GiB of records per chain: ${given}; ${remedy}`;
}
