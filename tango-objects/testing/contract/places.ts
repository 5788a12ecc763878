/** The storage locations of a log, and the options that open a new log in each. */

import { ETCD_VERSION, EtcdCluster } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';

export const LOCATIONS = [
  'in memory',
  'on disk',
  'in a shared directory',
  ...(ETCD_VERSION === undefined ? [] : ['over etcd']),
];

export class LogLocations {
  #etcd: EtcdCluster | undefined;
  #logs = 0;

  async newLog(place: string): Promise<OpenOptions> {
    if (place === 'in memory') return {};
    if (place === 'on disk') return { directory: temporaryDirectory() };
    if (place === 'in a shared directory')
      return { directory: temporaryDirectory(), processes: true };
    this.#etcd ??= await EtcdCluster.start();
    return { etcd: { endpoints: this.#etcd.endpoints, prefix: `log${++this.#logs}` } };
  }

  newDirectory(): string {
    return temporaryDirectory();
  }

  /** Call this AFTER the logs are closed. */
  async close(): Promise<void> {
    await this.#etcd?.stop();
  }
}
