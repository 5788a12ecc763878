import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { SHARED_STORES } from '../stores/shared-counters.ts';
import { checkSum, processes } from './processes.ts';
import { rejectionOf, rejectionReason, runTiny } from './testing/tiny-trial.ts';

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
}

workload('detects a sum that differs from the acknowledged updates', () => {
  checkSum({ get: (key) => key }, 4, 6);
  assert.throws(() => checkSum({ get: (key) => key }, 4, 7), /: sum=6, updates=7$/);
});

workload('rejects reads with a window above 1', () => {
  assert.match(rejectionOf(processes, { operation: 'read', window: 2 }), /^read needs .*window=2$/);
});

workload.run();
