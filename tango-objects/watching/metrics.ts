/** `tango.metrics()`: figures in the text format of Prometheus, version 0.0.4 (docs/metrics.md). */
import { typeNameOf } from '../../runtime/objects/base/object-type.ts';
import type { PastWorld } from '../../runtime/objects/history/history.ts';
import { askForStates } from '../../runtime/stats/object-figures.ts';
import type { TangoStats } from '../../runtime/stats/tango-stats.ts';
import { TangoJobs } from '../jobs/tango-jobs.ts';
import { elementsOf, unlessGone } from './object-info.ts';

/** Each object is a series that Prometheus has to keep. */
const OBJECTS_MAX = 100;

interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

export function metricsText(world: PastWorld, { memory, all, attached, disk }: TangoStats): string {
  world.gate.check();
  const { jobs, elements } = objectSamples(world);
  // For the next call. If it fails, the figure stays that of the last checkpoint.
  world.run(askForStates(world)).catch(() => {});
  return [
    family('memory_used_bytes', 'Bytes of all objects at the last checkpoint.', memory.used),
    family('memory_limit_bytes', 'Bytes of objects for which the log has room.', memory.limit),
    family('appends_total', 'Entries that this process has appended.', all.appends),
    family('conflicts_total', 'Attempts of transactions that have lost.', all.conflicts),
    family('threads', 'Threads that are attached.', attached),
    family('disk_behind', 'Positions that the disk does not have yet.', disk?.behind ?? 0),
    family('jobs', 'Jobs by their state.', jobs),
    family('object_elements', 'Elements of the largest open objects.', elements),
  ].join('');
}

function objectSamples({ hosted }: PastWorld): Record<'jobs' | 'elements', Sample[]> {
  const jobs: Sample[] = [];
  const elements: Sample[] = [];
  for (const { object: view, name: object, type } of hosted.byId.values()) {
    unlessGone(() => {
      const value = elementsOf(view);
      if (value === undefined) return;
      elements.push({ labels: { object, class: typeNameOf(type) }, value });
      if (!(view instanceof TangoJobs)) return;
      const stats = view.stats();
      for (const state of ['waiting', 'running', 'failed'] as const) {
        jobs.push({ labels: { object, state }, value: stats[state] });
      }
    });
  }
  return { jobs, elements: elements.sort((a, b) => b.value - a.value).slice(0, OBJECTS_MAX) };
}

function family(suffix: string, help: string, values: number | readonly Sample[]): string {
  const name = `tangolog_${suffix}`;
  const type = name.endsWith('_total') ? 'counter' : 'gauge';
  const lines =
    typeof values === 'number'
      ? [`${name} ${values}\n`]
      : values.map(({ labels, value }) => `${name}{${labelsText(labels)}} ${value}\n`);
  return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join('')}`;
}

function labelsText(labels: Sample['labels']): string {
  const escaped = (text: string): string => text.replace(/["\\]/g, '\\$&').replace(/\n/g, '\\n');
  return Object.entries(labels)
    .map(([name, text]) => `${name}="${escaped(text)}"`)
    .join(',');
}
