/** Tests expiry while threads are killed, for maps in memory, on disk and over etcd, on both links. */

import * as assert from 'uvu/assert';
import type { Random } from '../../../actors/simulation/random.ts';
import { withEtcd } from '../../../runtime/cluster/testing/etcd-cluster.ts';
import { amount, inLongRun, SEED } from '../../../shared-memory/testing/amounts.ts';
import { freeze, unfreeze } from '../../../shared-memory/testing/freeze.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import type { MapChange } from '../../base/change-types.ts';
import { TangoMap } from '../../map/tango-map.ts';
import { atLocation, LOCATIONS, LogLocations } from '../contract/places.ts';
import { moduleUrl } from '../processes/peer.ts';
import type { PeerScope } from '../processes/peer-worker.ts';
import { changesOf, MAP_KINDS, openMap } from '../support/map-kinds.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const KILLS = amount('KILLS', { short: 0, long: 2 });

const logs = new OpenedLogs({ logBytes: 2 ** 26, actorThreads: 1, link: 'direct' });
const stress = logs.suite('expiry stress');
const places = new LogLocations();

stress.after(() => places.close());

/** Increments counters that expire after a few milliseconds, and reports once it has made 150 calls. */
async function countExpiring({ tango, load, report }: PeerScope, urls: string[], seed: number) {
  const { MAP_KINDS, openMap } = await load<typeof import('../support/map-kinds.ts')>(urls[0]);
  const random = new (await load<{ Random: typeof Random }>(urls[1])).Random(seed);
  const maps = await Promise.all(MAP_KINDS.map((kind) => openMap(tango, kind)));
  for (let calls = 0; ; calls++) {
    if (calls === 150) report();
    const [map, key, ttlMs] = [random.pick(maps), random.below(8), 1 + random.below(40)];
    await random.pick<() => unknown>([
      () => map.update(key, (n = 0) => Number(n) + 1, { ttlMs }),
      () => map.updateSync(key, (n = 0) => Number(n) + 1, { ttlMs }),
      () => map.touch(key, ttlMs),
      () => map.get(key),
      () => [...map.range({ index: 'value' })],
    ])();
  }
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

for (const place of LOCATIONS.filter((place) => place !== 'in a shared directory')) {
  atLocation(place, inLongRun(stress))(
    `each entry expires once while threads are killed, ${place}, SEED=${SEED}`,
    async () => {
      const clients = await places.twoClients(logs, place);
      const maps = await Promise.all(
        clients.flatMap((one) => MAP_KINDS.map((kind) => openMap(one, kind))),
      );
      const seats = clients.map(async (client, seat) => {
        for (let i = 0; i < KILLS; i++) {
          const peer = await logs.attachThread(client, { link: seat === 0 ? 'direct' : 'mailbox' });
          const urls = ['support/map-kinds', '../../actors/simulation/random'].map(moduleUrl);
          peer.start(countExpiring, urls, 1000 * SEED + 2 * i + seat);
          await peer.reported();
          await peer.kill();
        }
      });
      await Promise.all(seats);
      // These changes are ordered after anything that the dead threads had sent to a gateway.
      for (const map of maps) await map.update('last', (n = 0) => Number(n) + 1, { ttlMs: 1 });
      await until('all entries are swept', () =>
        maps.every((map) => TangoMap.storedCountOf(map) === 0),
      );
      for (const kind of MAP_KINDS) checkWindows(await changesOf(clients[0], kind));
    },
  );
}

withEtcd(inLongRun(stress))('reading an expired entry does not wait for etcd', async () => {
  const [tango, other] = await places.twoClients(logs, 'over etcd');
  const [map, same] = [await openMap(tango, 'map'), await openMap(other, 'map')];
  await map.set('a', 1, { ttlMs: 3_600_000 });
  await other.sync();
  const { now } = Date;
  await freeze(places.etcd!.members[0].pid);
  try {
    Date.now = () => now() + 3_600_000;
    assert.is(map.get('a'), undefined);
    Date.now = now;
    assert.equal([map.get('a'), map.size], [undefined, 1]);
  } finally {
    Date.now = now;
    unfreeze(places.etcd!.members[0].pid);
  }
  await until('the fastest clock has decided', () => !same.has('a'));
});

stress.run();
