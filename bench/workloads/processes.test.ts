import { tmpdir } from 'node:os';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { openCounters, SHARED_STORES } from '../stores/shared-counters.ts';
import { ClientProcesses } from './client-processes.ts';
import { processes, verifySum } from './processes.ts';
import { rejectionOf, rejectionReason, runTiny } from './testing/tiny-trial.ts';
import { TrialFolder } from './trial-log.ts';

const workload = suite('processes workload');

const KEYS = 10;
const INSTALLED = SHARED_STORES.filter(
  (store) => rejectionReason(processes, { store }) === undefined,
);

for (const store of INSTALLED) {
  inLongRun(workload)(`${store}: verifies the updates of two processes`, async () => {
    const { figures } = await runTiny(processes, { store, processes: 2, window: 8, keys: KEYS });
    assert.ok(figures.verified_updates >= figures.count);
    assert.ok(figures.rss_bytes > 0);
  });

  workload(`${store}: detects a sum that differs from the acknowledged updates`, async () => {
    using folder = new TrialFolder(tmpdir());
    const location = { store, directory: folder.path, isSynced: false };
    {
      await using counters = await openCounters(location);
      await counters.create(KEYS);
      counters.incrementSync(1);
      await Promise.all([1, 1, 2].map((key) => counters.increment(key)));
    }
    await verifySum(location, KEYS, 4);
    const failure = await verifySum(location, KEYS, 5).catch(String);
    assert.match(String(failure), /: sum=4, updates=5$/);
  });
}

inLongRun(workload)('rejects with the error of a client process', async () => {
  using folder = new TrialFolder(tmpdir());
  const location = { store: 'tangolog', directory: folder.path, isSynced: false } as const;
  await using group = await ClientProcesses.start([
    { location, operation: 'read', keys: 1, seed: 0 },
  ]);
  const failure = await group.run(() => ({ ms: 10_000, intervalMs: 100, window: 1 })).catch(String);
  assert.match(String(failure), /a client process failed: .*a key is missing: key=0$/);
});

workload('rejects reads with a window above 1', () => {
  assert.match(rejectionOf(processes, { operation: 'read', window: 2 }), /^read needs .*window=2$/);
});

workload.run();
