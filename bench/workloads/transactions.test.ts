import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { isPeerInstalled } from '../stores/peer-packages.ts';
import { rejectionOf, runTiny } from './testing/tiny-trial.ts';
import { transactions } from './transactions.ts';

const workload = suite('workload of transactions');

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

for (const [store, name] of [['lmdb', 'lmdb'] as const, ['sqlite', 'better-sqlite3'] as const]) {
  workload(`runs transactions in ${store}, and rejects unsupported knobs`, async () => {
    if (!isPeerInstalled(name)) return;
    const { notes } = await runTiny(transactions, { store, keys: 100, updates: 1 });
    assert.match(notes[1], /never aborts one/);
    assert.match(
      rejectionOf(transactions, { store, window: 2 }),
      /^window applies only to tangolog/,
    );
  });
}

inLongRun(workload)('commits to disk', async () => {
  await runTiny(transactions, { keys: 100, durability: 'disk' });
});

workload('rejects empty transactions, too few keys and too many keys', () => {
  assert.match(
    rejectionOf(transactions, { reads: 0, writes: 0 }),
    /^a transaction must read or write/,
  );
  assert.match(
    rejectionOf(transactions, { keys: 5 }),
    /^keys must be at least .*, which is 6: keys=5$/,
  );
  const many = { keys: 10_000_000, clients: 64, objects: 'own' };
  assert.match(
    rejectionOf(transactions, many),
    /^the keys need a log of more than 2 GiB: keys=10000000/,
  );
});

workload.run();
