/** The registry of the workloads that a sweep can run. */
import { failover } from './failover.ts';
import { append, fill, playback, read } from './log-workloads.ts';
import { namespace } from './namespace.ts';
import { objects, processes, startup, transactions, views } from './object-workloads.ts';
import type { Workload } from './workload.ts';
import { ycsb } from './ycsb/ycsb.ts';

export type { KnobDefinition, Workload } from './workload.ts';

export const workloads: readonly Workload[] = [
  append,
  read,
  fill,
  playback,
  transactions,
  objects,
  namespace,
  views,
  startup,
  failover,
  processes,
  ycsb,
];

export function workloadNamed(name: string): Workload {
  const workload = workloads.find((one) => one.name === name);
  if (workload === undefined) throw new Error(`there is no such workload: workload=${name}`);
  return workload;
}
