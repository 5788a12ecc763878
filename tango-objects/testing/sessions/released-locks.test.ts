/** A vacuum forgets the released locks (protocol.md#vacuum). */
import * as assert from 'uvu/assert';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const test = logs.suite('released locks');

test('tokens still increase after a vacuum, and a feed reports no change', async () => {
  const tango = await logs.open();
  const lock = await tango.lock('lock');
  for (let i = 0; i < 3; i++) await (await lock.acquire()).release();
  const feed = tango.changes()[Symbol.asyncIterator]();
  const next = feed.next();
  await tango.vacuum();
  assert.is((await lock.acquire()).token, 4);
  assert.match(JSON.stringify((await next).value.updates), /"object":"lock".*"request"/);
  await feed.return?.();
});

test.run();
