/** A transaction records a limited number of keys (docs/reference/objects.md#size-of-a-transaction). */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ compaction: false });
const test = logs.suite('many reads');

/** Such keys reach the limit after about 2,000 reads. */
const keyOf = (i: number): string => `${i}`.padEnd(16_000, '.');
const KEYS = 5000;

for (const link of ['direct', 'mailbox'] as const) {
  test(`beyond the limit, a transaction conflicts with every change of that object: ${link}`, async () => {
    const tango = await logs.open({ link });
    const other = await logs.attach(tango);
    const [map, small] = [await tango.map('map'), await tango.map('small')];
    const [sameMap, sameSmall] = [await other.map('map'), await other.map('small')];
    const run = (meanwhile: () => void): Promise<unknown[]> =>
      tango.transact(
        () => {
          small.get('read');
          map.setSync('own', 1);
          for (let i = 0; i < KEYS; i++) map.has(keyOf(i));
          const reads = viewsOf(tango).transactions.current!.readsAndChangedKeys();
          ok(reads.length < 20, `the keys are not retained: reads=${reads.length}`);
          meanwhile();
          return [map.get('own'), map.size];
        },
        { retries: 0 },
      );
    deepEqual(await run(() => sameSmall.setSync('unread', 1)), [1, 1]);
    equal(await codeOf(run(() => sameSmall.setSync('read', 1))), 'ERR_CONFLICT');
    const withoutSize = (key: string) =>
      tango.transact(
        () => {
          for (let i = 0; i < KEYS; i++) map.has(keyOf(i));
          small.setSync('done', 1);
          sameMap.setSync(key, 1);
        },
        { retries: 0 },
      );
    for (const key of [keyOf(0), keyOf(KEYS - 1)])
      equal(await codeOf(withoutSize(key)), 'ERR_CONFLICT');
  });
}

test.run();
