/** Loads the workloads lazily, because they import everything that they measure. */
import type { Workload } from '../workloads/workloads.ts';

interface WorkloadModule {
  readonly workloads: readonly Workload[];
}

/** Loads the workloads of the module at `url`, or the built-in workloads if `url` is undefined. */
export async function loadWorkloads(url?: string): Promise<readonly Workload[]> {
  const loadDefault = (): Promise<WorkloadModule> => import('../workloads/workloads.ts');
  const { workloads } =
    url === undefined ? await loadDefault() : ((await import(url)) as WorkloadModule);
  return workloads;
}
