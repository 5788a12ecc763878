/** The storage locations of a log, and the options that open a new log in each. */

import { EtcdCluster, withEtcd } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import type { Define } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { attach, type Tango } from '../../tango.ts';
import type { OpenedLogs } from '../support/opened-logs.ts';

export const LOCATIONS = ['in memory', 'on disk', 'in a shared directory', 'over etcd'];

/** Defines a test for one location. The test is skipped if the location needs etcd and etcd is missing. */
export function atLocation<Suite extends Define>(place: string, tests: Suite): Suite {
  return place === 'over etcd' ? withEtcd(tests) : tests;
}

export class LogLocations {
  etcd: EtcdCluster | undefined;
  #logs = 0;

  async newLog(place: string): Promise<OpenOptions> {
    if (place === 'in memory') return {};
    if (place === 'on disk') return { directory: temporaryDirectory() };
    if (place === 'in a shared directory')
      return { directory: temporaryDirectory(), processes: true };
    this.etcd ??= await EtcdCluster.start();
    return { etcd: { endpoints: this.etcd.endpoints, prefix: `log${++this.#logs}` } };
  }

  /**
   * Opens a new log, with one client on each link. Over etcd and in a shared directory, the clients have
   * separate owners, as if they were in two processes.
   */
  async twoClients(logs: OpenedLogs, place: string): Promise<[Tango, Tango]> {
    const options = await this.newLog(place);
    const tango = await logs.openWithThreads(options);
    const hasOneOwner = options.etcd === undefined && options.processes !== true;
    const link = 'mailbox';
    return [
      tango,
      hasOneOwner
        ? logs.add(await attach(tango.handle, { link }))
        : await logs.openWithThreads({ ...options, link }),
    ];
  }

  newDirectory(): string {
    return temporaryDirectory();
  }

  /** Call this AFTER the logs are closed. */
  async close(): Promise<void> {
    await this.etcd?.stop();
  }
}
