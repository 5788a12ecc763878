import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { isPeerInstalled } from '../stores/peer-packages.ts';
import { startup } from './startup.ts';
import { rejectionOf, runTiny } from './testing/tiny-trial.ts';

const workload = suite('workload of the first second');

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

for (const [store, name] of [['lmdb', 'lmdb'] as const, ['sqlite', 'better-sqlite3'] as const]) {
  workload(`times the first calls of ${store} if it is installed`, async () => {
    if (!isPeerInstalled(name)) {
      assert.match(rejectionOf(startup, { store }), /^.* is not installed/);
      return;
    }
    const { figures } = await runTiny(startup, { store, calls: 1000 });
    assert.ok(figures.first_1000_ms > 0);
  });
}

workload.run();
