/** What `console.log` shows of the built-in collections. Each function reads only the elements it shows. */
import { firstOf, type Preview } from '../../runtime/objects/base/inspection.ts';
import type { TangoJobs } from '../jobs/tango-jobs.ts';
import type { TangoLedgers } from '../ledgers/tango-ledgers.ts';
import type { ReplicatedMap } from '../map/replicated-map.ts';
import type { TangoNamespace } from '../namespace/tango-namespace.ts';
import type { TangoSet } from '../set/tango-set.ts';

export function previewMap(map: ReplicatedMap<unknown, unknown>, count: number): Preview {
  const keys = firstOf(map.keys(), count);
  const values = map.getMany(keys);
  return { value: new Map(keys.map((key, i) => [key, values[i]])), size: map.size };
}

export function previewSet(set: TangoSet, count: number): Preview {
  return { value: new Set(firstOf(set, count)), size: set.size };
}

export function previewSequence(
  sequence: Iterable<unknown> & { readonly length: number },
  count: number,
): Preview {
  return { value: firstOf(sequence, count), size: sequence.length };
}

export function previewJobs(jobs: TangoJobs, count: number): Preview {
  function* entries(): Iterable<[string, unknown]> {
    for (const state of ['running', 'waiting', 'failed'] as const) {
      for (const { key, data } of jobs.iterate(state)) yield [key, { state, data }];
    }
  }
  const { running, waiting, failed } = jobs.stats();
  return { value: new Map(firstOf(entries(), count)), size: running + waiting + failed };
}

export function previewLedgers(ledgers: TangoLedgers, count: number): Preview {
  const all = ledgers.list();
  const entryOf = (ledger: number): [number, unknown] => [
    ledger,
    { last: ledgers.last(ledger), isSealed: ledgers.isSealed(ledger) },
  ];
  return { value: new Map(all.slice(0, count).map(entryOf)), size: all.length };
}

export function previewNamespace(namespace: TangoNamespace, count: number): Preview {
  function* entries(path: string): Iterable<[string, unknown]> {
    yield [path, namespace.get(path).data];
    for (const name of namespace.children(path))
      yield* entries(`${path === '/' ? '' : path}/${name}`);
  }
  return { value: new Map(firstOf(entries('/'), count)), size: namespace.nodeCount };
}
