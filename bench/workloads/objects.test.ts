import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { isPeerInstalled } from '../stores/peer-packages.ts';
import { objects } from './objects.ts';
import { rejectionOf, runTiny } from './testing/tiny-trial.ts';

const workload = suite('workload of objects');

/** Hide both servers BEFORE anything searches for them, because the searches are memoized. */
process.env.TANGOLOG_ZOOKEEPER = '/no-such-folder';
process.env.TANGOLOG_REDIS = '/no-such-program';

const STORES = [
  ['tangolog', true],
  ['postMessage', true],
  ['lmdb', isPeerInstalled('lmdb')],
  ['sqlite', isPeerInstalled('better-sqlite3')],
  ['level', isPeerInstalled('classic-level')],
] as const;

for (const [store, isInstalled] of someOf(STORES, 2)) {
  workload(`${store}: reads and writes, or explains how to install the store`, async () => {
    if (!isInstalled) {
      const refusal = rejectionOf(objects, { store });
      assert.is(refusal, `${store} is not installed: run npm ci --prefix bench/peers`);
      return;
    }
    for (const object of someOf(['map', 'register'], 1)) {
      const { notes } = await runTiny(objects, { store, object, keys: 100, clients: 2 });
      assert.match(notes[1], new RegExp(`^${store}: `, 'i'));
    }
  });
}

workload('reads in bursts while another client writes at a target rate', async () => {
  const knobs = { writeRatio: 0, burst: 10, call: 'promise', writesPerSecond: 1000, keys: 100 };
  const { figures } = await runTiny(objects, knobs, { needs: ['writes_per_s'] });
  assert.ok(figures.writes_per_s > 0 && figures.writes_per_s <= 1100, `${figures.writes_per_s}`);
  const taken = await runTiny(objects, { ...knobs, object: 'queue' });
  assert.ok(taken.figures.taken_per_s >= 0);
});

workload('appends to ledgers and reads them', async () => {
  await runTiny(objects, { object: 'ledgers', window: 8 });
  assert.match(rejectionOf(objects, { object: 'ledgers', store: 'postMessage' }), /not support/);
});

workload('accepts string keys only for a map', async () => {
  await runTiny(objects, { distribution: 'strings', keys: 100 });
  assert.match(rejectionOf(objects, { distribution: 'strings', object: 'list' }), /^string keys/);
});

workload('rejects points that a store does not support', () => {
  assert.match(
    rejectionOf(objects, { store: 'zookeeper' }),
    /^zookeeper cannot be started: there is no/,
  );
  assert.is(
    rejectionOf(objects, { store: 'redis' }),
    'redis cannot be started: TANGOLOG_REDIS=/no-such-program is not a redis-server',
  );
  const disk = { store: 'postMessage', durability: 'disk' };
  assert.is(
    rejectionOf(objects, disk),
    'durability must be memory for postMessage: durability=disk',
  );
  const mailbox = { store: 'postMessage', link: 'mailbox' };
  assert.match(rejectionOf(objects, mailbox), /^link applies only to tangolog: /);
  assert.match(
    rejectionOf(objects, { writeRatio: 1.5 }),
    /^writeRatio must be a number from 0 to 1/,
  );
});

workload.run();
