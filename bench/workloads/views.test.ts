import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { ENTRIES } from './clients/view-client.ts';
import { rejectionOf, runTiny } from './testing/tiny-trial.ts';
import { views } from './views.ts';

const workload = suite('workload of views');

for (const entry of someOf(ENTRIES, 1)) {
  workload(`plays entries of a ${entry}, in an old view and in new ones`, async () => {
    for (const view of ['old', 'new']) {
      await runTiny(views, { entry, view, keys: 10, changes: 100, logBytes: 2 ** 26 });
    }
  });
}

workload('rejects a number of changes that is not a multiple of 100', () => {
  assert.is(rejectionOf(views, { changes: 150 }), 'changes must be a multiple of 100: changes=150');
});

workload.run();
