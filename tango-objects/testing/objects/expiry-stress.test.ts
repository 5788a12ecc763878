/** Tests expiry while threads are killed, for maps in memory, on disk and over etcd, on both links. */

import { once } from 'node:events';
import { extname, join } from 'node:path';
import { Worker } from 'node:worker_threads';
import * as assert from 'uvu/assert';
import { ETCD_VERSION, EtcdCluster } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { amount, inLongRun, SEED } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { MapChange } from '../../base/change-types.ts';
import { attach, type Tango } from '../../tango.ts';
import { changesOf, MAP_KINDS, openMap } from '../support/map-kinds.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const KILLS = amount('KILLS', { short: 0, long: 2 });
const WORKER = new URL(`./expiry-worker${extname(import.meta.url)}`, import.meta.url);
const PLACES = ['in memory', 'on disk', ...(ETCD_VERSION === undefined ? [] : ['over etcd'])];

const logs = new OpenedLogs({ logBytes: 2 ** 26, actorThreads: 1, link: 'direct' });
const stress = logs.suite('expiry stress');
const folder = temporaryDirectory();
let etcd: EtcdCluster | undefined;
let opened = 0;

stress.after(async () => {
  await etcd?.stop();
});

/**
 * Opens one client on each link. Over etcd the clients have separate owners, as if they were in two
 * processes.
 */
async function twoClients(place: string): Promise<Tango[]> {
  const prefix = `log${++opened}`;
  if (place === 'over etcd') {
    etcd ??= await EtcdCluster.start();
    const options = { etcd: { endpoints: etcd.endpoints, prefix } };
    return [
      await logs.openWithThreads(options),
      await logs.openWithThreads({ ...options, link: 'mailbox' }),
    ];
  }
  const tango = await logs.openWithThreads(
    place === 'on disk' ? { directory: join(folder, prefix) } : {},
  );
  return [tango, logs.add(await attach(tango.handle, { link: 'mailbox' }))];
}

/** Checks that each count starts at 1, keeps its deadline unless it is touched, and expires exactly once. */
function checkWindows(changes: readonly MapChange[]): void {
  const live = new Map<unknown, [count: number, deadline: number | undefined]>();
  for (const change of changes) {
    if ('set' in change) {
      const [count, deadline] = live.get(change.set) ?? [0, change.expiresAt];
      assert.equal([change.value, change.expiresAt], [count + 1, deadline]);
      live.set(change.set, [count + 1, deadline]);
    } else if ('touch' in change) live.get(change.touch)?.splice(1, 1, change.expiresAt);
    else assert.ok('delete' in change && change.expired && live.delete(change.delete));
  }
  assert.equal([live.size, changes.length > 0], [0, true]);
}

for (const place of PLACES) {
  inLongRun(stress)(
    `each entry expires once while threads are killed, ${place}, SEED=${SEED}`,
    async () => {
      const clients = await twoClients(place);
      const maps = await Promise.all(
        clients.flatMap((one) => MAP_KINDS.map((kind) => openMap(one, kind))),
      );
      const seats = clients.map(async ({ handle }, seat) => {
        for (let i = 0; i < KILLS; i++) {
          const workerData = {
            handle,
            link: ['direct', 'mailbox'][seat],
            seed: 1000 * SEED + 2 * i + seat,
          };
          const worker = new Worker(WORKER, { workerData });
          await within(60_000, 'its calls', once(worker, 'message')).finally(() =>
            worker.terminate(),
          );
        }
      });
      await Promise.all(seats);
      // These changes are ordered after anything that the dead threads had sent to a gateway.
      for (const map of maps) await map.update('last', (n = 0) => Number(n) + 1, { ttlMs: 1 });
      await until('all entries are swept', () => maps.every(({ size }) => size === 0));
      for (const kind of MAP_KINDS) checkWindows(await changesOf(clients[0], kind));
    },
  );
}

if (ETCD_VERSION !== undefined) {
  inLongRun(stress)('reading an expired entry does not wait for etcd', async () => {
    const [tango, other] = await twoClients('over etcd');
    const [map, same] = [await openMap(tango, 'map'), await openMap(other, 'map')];
    await map.set('a', 1, { ttlMs: 3_600_000 });
    await other.sync();
    const { now } = Date;
    etcd?.members[0].pause();
    try {
      Date.now = () => now() + 3_600_000;
      assert.is(map.get('a'), undefined);
      Date.now = now;
      assert.equal([map.get('a'), map.size], [undefined, 1]);
    } finally {
      Date.now = now;
      etcd?.members[0].resume();
    }
    await until('the fastest clock has decided', () => !same.has('a'));
  });
}

stress.run();
