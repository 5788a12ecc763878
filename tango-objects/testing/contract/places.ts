/** The storage locations of a log, and the options that open a new log in each. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ETCD_VERSION, EtcdCluster } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';

export const LOCATIONS = [
  'in memory',
  'on disk',
  'in a shared directory',
  ...(ETCD_VERSION === undefined ? [] : ['over etcd']),
];

export class LogLocations {
  #folder: string | undefined;
  #etcd: EtcdCluster | undefined;
  #logs = 0;

  async newLog(place: string): Promise<OpenOptions> {
    if (place === 'in memory') return {};
    if (place === 'on disk') return { directory: this.newDirectory() };
    if (place === 'in a shared directory')
      return { directory: this.newDirectory(), processes: true };
    this.#etcd ??= await EtcdCluster.start();
    return { etcd: { endpoints: this.#etcd.endpoints, prefix: `log${++this.#logs}` } };
  }

  newDirectory(): string {
    this.#folder ??= mkdtempSync(join(tmpdir(), 'tangolog-places-'));
    return join(this.#folder, `log${++this.#logs}`);
  }

  /** Call this AFTER the logs are closed. */
  async close(): Promise<void> {
    await this.#etcd?.stop();
    if (this.#folder !== undefined) rmSync(this.#folder, { recursive: true });
  }
}
