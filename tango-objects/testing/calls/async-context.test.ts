/** Application callbacks must run in the async context (`AsyncLocalStorage`) of the call that passed them. */

import { AsyncLocalStorage } from 'node:async_hooks';
import * as assert from 'uvu/assert';
import { within } from '../../../shared-memory/testing/within.ts';
import { expireSession, LINKS, OpenedLogs } from '../support/opened-logs.ts';

const TIMEOUT_MS = 20_000;
const REQUESTS = 40;
/** Enough conflicts to include a backoff, which starts with the third conflict. */
const CONFLICTS = 4;

const logs = new OpenedLogs({ logBytes: 2 ** 22 });
const context = logs.suite('async context');
const requests = new AsyncLocalStorage<number>();

for (const link of LINKS) {
  context(`every attempt of a transaction runs in the context of its caller: ${link}`, async () => {
    const tango = await logs.open({ link });
    const map = await tango.map<string, number>('m');
    const otherMap = await (await logs.attach(tango)).map<string, number>('m');
    const seen: (number | undefined)[][] = Array.from({ length: REQUESTS }, () => []);
    const request = (i: number): Promise<void> =>
      tango.transact(() => {
        seen[i].push(requests.getStore());
        map.get('contended');
        if (seen[i].length <= CONFLICTS) otherMap.setSync('contended', i);
        map.setSync('own', i);
      });
    const all = seen.map((_, i) => requests.run(i, request, i));
    // The synchronous call drives all earlier calls to completion.
    requests.run(-1, () => map.setSync('blocking', 1));
    await within(TIMEOUT_MS, 'all requests', Promise.all(all));
    assert.equal(
      seen,
      seen.map((_, i) => Array.from({ length: CONFLICTS + 1 }, () => i)),
    );
  });
}

context('until() runs its callback in the context of its caller', async () => {
  const tango = await logs.open();
  const map = await tango.map<string, number>('m');
  const seen = new Set<number | undefined>();
  const found = requests.run(1, () =>
    tango.until(() => {
      seen.add(requests.getStore());
      return map.get('found');
    }),
  );
  for (let i = 0; i < 10; i++) await requests.run(2, () => map.set('other', i));
  await requests.run(3, () => map.set('found', 1));
  await within(TIMEOUT_MS, 'it', found);
  assert.equal([...seen], [1]);
});

context('the signal of a lost lock fires in the context that requested the signal', async () => {
  const tango = await logs.open();
  const hold = await (await tango.lock('l')).acquire();
  const heard = requests.run(1, () => {
    const { signal } = hold;
    return new Promise((resolve) => {
      signal.addEventListener('abort', () => resolve(requests.getStore()));
    });
  });
  expireSession(tango);
  assert.is(
    requests.run(2, () => hold.isHeld),
    false,
  );
  assert.is(await within(TIMEOUT_MS, 'the signal', heard), 1);
});

context.run();
