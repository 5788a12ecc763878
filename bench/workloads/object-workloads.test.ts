/** Runs tiny trials of the workloads on objects. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun, someOf } from '../../shared-memory/testing/amounts.ts';
import { NODE_CALLS } from '../stores/node-calls.ts';
import { BLOCKING_STORES } from '../stores/store.ts';
import { ENTRIES } from './clients/view-client.ts';
import { namespace } from './namespace.ts';
import { checkSum, objects, processes, startup, transactions, views } from './object-workloads.ts';
import { runTiny, withStore } from './testing/tiny-trial.ts';

const workload = suite('workloads on objects');
const logBytes = 2 ** 27;

for (const store of ['tangolog', 'postMessage', 'lmdb', 'sqlite', 'level']) {
  withStore(
    store,
    workload,
    workload,
  )(`${store}: reads and writes an object`, async () => {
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

workload('uses ledgers, and a map with string keys', async () => {
  await runTiny(objects, { object: 'ledgers', window: 8 });
  await runTiny(objects, { distribution: 'strings', keys: 100 });
});

workload('counts attempts and retries', async () => {
  const { figures, seconds } = await runTiny(transactions, {
    keys: 6,
    clients: 2,
    distribution: 'zipf',
  });
  const { attempts_per_s, aborted, aborted_percent, retried, retried_percent } = figures;
  assert.ok(Math.abs(attempts_per_s * seconds - figures.count - aborted) < 1e-6, 'all are counted');
  assert.ok(retried <= aborted && retried <= figures.count);
  assert.ok(Math.abs(aborted_percent - (100 * aborted) / (aborted + figures.count)) < 1e-6);
  assert.ok(Math.abs(retried_percent - (100 * retried) / figures.count) < 1e-6);
});

workload('uses one map per client and a common map', async () => {
  const knobs = { keys: 100, clients: 2, objects: 'own', sharePercent: 50, window: 4 };
  const { notes } = await runTiny(transactions, knobs);
  assert.match(notes[0], /^Measured: async/);
});

inLongRun(workload)('increments separate keys in one map without aborts', async () => {
  const update = { reads: 0, writes: 0, updates: 1, keys: 1 };
  const { figures } = await runTiny(transactions, { ...update, clients: 2, objects: 'own-keys' });
  assert.is(figures.aborted, 0);
});

inLongRun(workload)('commits to disk', async () => {
  await runTiny(transactions, { keys: 100, durability: 'disk' });
});

for (const store of ['lmdb', 'sqlite']) {
  withStore(
    store,
    workload,
    workload,
  )(`${store}: runs transactions, and times its first calls`, async () => {
    const { notes } = await runTiny(transactions, { store, keys: 100, updates: 1 });
    assert.match(notes[1], /never aborts one/);
    // The trial fails unless the sum of both clients' keys equals the number of transactions.
    const update = { store, reads: 0, writes: 0, updates: 1, keys: 1 };
    await runTiny(transactions, { ...update, clients: 2, objects: 'own-keys' });
    assert.ok((await runTiny(startup, { store, calls: 1000 })).figures.first_1000_ms > 0);
  });
}

for (const [fresh, operation] of [
  ['process', 'transaction'],
  ['thread', 'set'],
]) {
  workload(`times the first calls of a ${fresh}: ${operation}`, async () => {
    const { figures } = await runTiny(startup, { fresh, operation, calls: 10_000 });
    assert.ok(figures.first_1000_ms > 0 && figures.first_1000_ms < figures.first_10000_ms);
    assert.is(figures.first_100000_ms, undefined);
    assert.is(figures.count, 10_000);
  });
}

workload('makes only the scheduled calls of a new thread at a target rate', async () => {
  const { figures, seconds } = await runTiny(startup, { fresh: 'thread' }, { rate: 100 });
  assert.ok(figures.count <= 100 * seconds + 1, `count=${figures.count}`);
  assert.ok(figures.service_max_us > 0);
});

for (const entry of someOf(ENTRIES, 1)) {
  workload(`plays entries of a ${entry}, in an old view and in new ones`, async () => {
    for (const view of ['old', 'new']) {
      await runTiny(views, { entry, view, keys: 10, changes: 100, logBytes: 2 ** 26 });
    }
  });
}

for (const operation of someOf(NODE_CALLS, 1)) {
  workload(`two clients repeat ${operation}`, async () => {
    await runTiny(namespace, { operation, clients: 2, logBytes });
  });
}

workload('measures the time from a set to its watch event', async () => {
  const { histograms } = await runTiny(namespace, { operation: 'watch', logBytes });
  assert.ok('event' in histograms);
});

for (const store of BLOCKING_STORES) {
  withStore(
    store,
    workload,
    inLongRun(workload),
  )(`${store}: verifies the updates of two processes`, async () => {
    const { figures } = await runTiny(processes, { store, processes: 2, window: 8, keys: 10 });
    assert.ok(figures.verified_updates >= figures.count);
    assert.ok(figures.rss_bytes > 0);
  });
}

workload('detects a sum that differs from the acknowledged updates', () => {
  checkSum({ get: (key) => key }, 4, 6);
  assert.throws(() => checkSum({ get: (key) => key }, 4, 7), /: sum=6, updates=7$/);
});

workload.run();
