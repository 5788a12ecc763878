import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { NODE_CALLS } from '../stores/node-calls.ts';
import { namespace } from './namespace.ts';
import { rejectionOf, runTiny } from './testing/tiny-trial.ts';

const workload = suite('workload of namespaces');
const logBytes = 2 ** 27;

for (const operation of someOf(NODE_CALLS, 1)) {
  workload(`two clients repeat ${operation}`, async () => {
    await runTiny(namespace, { operation, clients: 2, logBytes });
  });
}

workload('measures the time from a set to its watch event', async () => {
  const { histograms } = await runTiny(namespace, { operation: 'watch', logBytes });
  assert.ok('event' in histograms);
});

workload('rejects concurrent moves and concurrent sets of the watched node', () => {
  assert.match(rejectionOf(namespace, { operation: 'move', window: 2 }), /^move needs .*window=2$/);
  assert.match(
    rejectionOf(namespace, { operation: 'watch', clients: 2 }),
    /^watch needs clients, window and burst/,
  );
});

workload.run();
