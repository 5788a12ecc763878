/** Tests which points the workloads reject. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { isPeerInstalled } from '../stores/peer-packages.ts';
import { rejectionReason } from './testing/tiny-trial.ts';
import type { Knobs } from './workload.ts';
import { workloadNamed } from './workloads.ts';

const checks = suite('checks of the workloads');

/** Hide both servers BEFORE anything searches for them, because each search runs only once. */
process.env.TANGOLOG_ZOOKEEPER = '/no-such-folder';
process.env.TANGOLOG_REDIS = '/no-such-program';

/** A workload, a point that it rejects, and the values that the message must name. */
const REJECTED: readonly (readonly [workload: string, knobs: Knobs, named: string])[] = [
  ['append', { units: 3 }, 'units=3, replicas=2'],
  ['read', { units: 3 }, 'units=3, replicas=2'],
  ['fill', { units: 3 }, 'units=3, replicas=2'],
  ['playback', { units: 3 }, 'units=3, replicas=2'],
  ['append', { clients: 0 }, 'from 1 to 64: clients=0'],
  ['append', { link: 'wire' }, 'direct or mailbox: link=wire'],
  ['append', { keys: 1 }, 'no knob keys'],
  ['append', { entryBytes: 2 ** 20, logBytes: 2 ** 20 }, 'invalid log options'],
  ['read', { entries: 1e7, entryBytes: 4096 }, 'entries=10000000, entryBytes=4096'],
  ['playback', { entries: 3 }, 'entries=3, streams=16'],
  ['objects', { object: 'ledgers', store: 'postMessage' }, 'object=ledgers'],
  ['objects', { distribution: 'strings', object: 'list' }, 'store=tangolog, object=list'],
  ['objects', { store: 'zookeeper' }, '/no-such-folder'],
  ['objects', { store: 'redis' }, 'TANGOLOG_REDIS=/no-such-program'],
  ['objects', { store: 'postMessage', durability: 'disk' }, 'durability=disk'],
  ['objects', { store: 'postMessage', link: 'mailbox' }, 'link=mailbox'],
  ['objects', { writeRatio: 1.5 }, 'from 0 to 1: writeRatio=1.5'],
  ['transactions', { reads: 0, writes: 0 }, 'reads=0, writes=0, updates=0'],
  ['transactions', { keys: 5 }, '6: keys=5'],
  ['transactions', { store: 'lmdb', objects: 'own' }, 'use own-keys'],
  ['transactions', { keys: 1e7, clients: 64, objects: 'own' }, '2 GiB: keys=10000000'],
  ['transactions', { store: 'lmdb', window: 2 }, 'store=lmdb, window=2'],
  ['namespace', { operation: 'move', window: 2 }, 'store=tangolog, window=2'],
  ['namespace', { operation: 'watch', clients: 2 }, 'clients=2'],
  ['views', { changes: 150 }, 'changes=150'],
  ['failover', { kill: 'client', clients: 1 }, 'clients=1'],
  ['failover', { kill: 'unit', replicas: 1 }, 'replicas=1'],
  ['processes', { operation: 'read', window: 2 }, 'window=2'],
  ['ycsb', { store: 'zookeeper', mix: 'e' }, 'mix=e'],
  ['ycsb', { store: 'level', clientsAs: 'processes' }, 'clientsAs=processes'],
  ['ycsb', { clientsAs: 'processes' }, 'durability=memory'],
];

for (const [name, knobs, named] of REJECTED) {
  checks(`${name} rejects ${JSON.stringify(knobs)}`, () => {
    assert.match(rejectionReason(workloadNamed(name), knobs) ?? 'accepted', named);
  });
}

checks('a peer is rejected with instructions unless it is installed', () => {
  const reason = rejectionReason(workloadNamed('startup'), { store: 'lmdb' });
  assert.is(
    reason?.includes('npm ci --prefix bench/peers'),
    isPeerInstalled('lmdb') ? undefined : true,
  );
});

checks.run();
