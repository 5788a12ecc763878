/** Uses the store of support/file-tables.ts in another thread or process. */
import { existsSync } from 'node:fs';
import { until } from '../../../shared-memory/testing/within.ts';
import type * as fixture from '../support/file-tables.ts';
import { moduleUrl, type Peer } from './peer.ts';

export const FIXTURE = moduleUrl('support/file-tables');

export function callIn(peer: Peer, name: 'check' | 'fill', round: number): Promise<void> {
  return peer.run(
    async ({ tango, load }, url, name, round) =>
      (await load<typeof fixture>(url))[name](tango, round),
    FIXTURE,
    name,
    round,
  );
}

/** Makes the peer block with an open iterator until `path` is deleted. It then reports three results. */
export async function blockWithIterator(peer: Peer, path: string): Promise<void> {
  peer.start(
    async ({ tango, load, report, blockOn, codeOf }, url, path) => {
      const map = await (await load<typeof fixture>(url)).itemsOf(tango);
      const iterator = map.values();
      blockOn(path);
      report([map.setIfAbsentSync(300, ''), map.get(500), await codeOf(() => [...iterator])]);
    },
    FIXTURE,
    path,
  );
  await until('the peer blocks', () => existsSync(path));
}
