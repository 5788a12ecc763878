/** Kills a runner in the middle of a step that renames an object, in every storage location. */

import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { withEtcd } from '../../runtime/cluster/testing/etcd-cluster.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../shared-memory/testing/fixtures.ts';
import { within } from '../../shared-memory/testing/within.ts';
import type { Tango, UpgradeStep } from '../tango.ts';
import { atLocation, LOCATIONS, LogLocations } from '../testing/contract/places.ts';
import { Peer } from '../testing/processes/peer.ts';
import { withCaseFilter } from '../testing/support/case-filter.ts';
import { numbered } from '../testing/support/numbered-steps.ts';
import { OpenedLogs } from '../testing/support/opened-logs.ts';

const WAIT_MS_MAX = 60_000;

const all = withCaseFilter(suite('upgrades in every location'));
const logs = new OpenedLogs();
const places = new LogLocations();
const peers: Peer[] = [];
all.after.each(async () => {
  for (const peer of peers.splice(0)) await peer.kill();
  await logs.close();
});
all.after(() => places.close());

const STEPS: UpgradeStep[] = [
  () => assert.unreachable('the first step is complete'),
  async (tango) => {
    assert.is(await codeOf(() => tango.rename('old', 'new')), 'ERR_NO_OBJECT');
    await (await tango.list('new')).push('second');
  },
];

/** Resolves once the peer has completed the first step, and is stuck in the second after its rename. */
function startRunner(peer: Peer): Promise<void> {
  return peer.run(
    ({ tango }) =>
      new Promise<void>((resolve, reject) => {
        const first = async () => (await tango.list('old')).push('first');
        const second = async () => {
          await tango.rename('old', 'new');
          await new Promise(() => resolve());
        };
        tango.upgrade({ step1: first, step2: second }).catch(reject);
      }),
  );
}

async function expectUpgraded(tango: Tango): Promise<void> {
  await within(WAIT_MS_MAX, 'the upgrade', tango.upgrade(numbered(STEPS)));
  assert.equal([...(await tango.list('new'))], ['first', 'second']);
  assert.is(await codeOf(() => tango.upgrade(numbered(STEPS.slice(1)))), 'ERR_OLD_VERSION');
}

for (const place of LOCATIONS) {
  const test = atLocation(place, place === 'in memory' ? all : inLongRun(all));
  test(`the step of a killed runner runs again ${place}`, async () => {
    const options = await places.newLog(place);
    const peer = place === 'in memory' ? Peer.inThread() : Peer.inProcess();
    peers.push(peer);
    if (place === 'on disk') {
      await startRunner(await peer.open(options));
      await peer.kill();
      return expectUpgraded(await logs.openWithThreads(options));
    }
    const tango = await logs.openWithThreads(options);
    const list = await tango.list('old');
    if (place === 'in memory') {
      await peer.run(async (scope, handle) => {
        scope.tango = await scope.library.attach(handle);
      }, tango.handle);
    } else await peer.open({ ...options, sessionTimeoutMs: 2000 });
    await startRunner(peer);
    await Promise.all([expectUpgraded(tango), peer.kill()]);
    assert.equal([list.name, list.length], ['new', 2]);
    const directory = places.newDirectory();
    await tango.backup(directory);
    await expectUpgraded(await logs.openWithThreads({ directory }));
  });
}

withEtcd(inLongRun(all))(
  "a completed step with durability: 'later' survives a kill and a migration",
  async () => {
    const directory = places.newDirectory();
    const peer = Peer.inProcess();
    peers.push(peer);
    await peer.open({ directory, durability: 'later' });
    const killed = peer.run(async ({ tango }) => {
      const list = await tango.list('old');
      await tango.upgrade({
        step1: () => tango.rename('old', 'new'),
        step2: () => list.push('first', 'second'),
      });
      process.kill(process.pid, 'SIGKILL');
    });
    assert.is(await killed.catch(({ code }) => code), 'EXITED');
    const tango = await logs.openWithThreads({ directory });
    await expectUpgraded(tango);
    const { etcd } = await places.newLog('over etcd');
    await expectUpgraded(logs.add(await tango.migrate({ etcd: etcd! })));
  },
);

all.run();
