import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { within } from '../../shared-memory/testing/within.ts';
import { allocateViewTable, ViewTable } from '../../shared-memory/view-table.ts';
import { Arrivals } from './log-client.ts';

/** A poll interval longer than any test, so that only a notification can end a wait. */
const NEVER_MS = 1e9;

const logClient = suite('log client');
const nothing = (): boolean => false;

logClient('a notification wakes every waiter, including one that started later', async () => {
  const table = new ViewTable(allocateViewTable(1));
  const own = new Arrivals(table, NEVER_MS);
  const first = own.next(nothing);
  const second = own.next(nothing);
  table.wakeWaiters();
  await within(5000, 'both', Promise.all([first, second]));
  const third = own.next(nothing);
  table.wakeWaiters();
  await within(5000, 'a wait that ends after a wake-up', third);
});

logClient('does not wait if the first check finds new entries', async () => {
  const own = new Arrivals(new ViewTable(allocateViewTable(1)), NEVER_MS);
  await within(
    5000,
    'a wait that ends after a change',
    own.next(() => true),
  );
});

logClient('ends a wait without a notification, in case the writer has died', async () => {
  const own = new Arrivals(new ViewTable(allocateViewTable(1)));
  await within(5000, 'the wait', own.next(nothing));
});

logClient('rejects a wait when its signal is aborted', async () => {
  const own = new Arrivals(new ViewTable(allocateViewTable(1)), NEVER_MS);
  const abort = new AbortController();
  const wait = own.next(nothing, abort.signal);
  abort.abort();
  let code: unknown;
  await within(
    5000,
    'the wait',
    wait.catch((error) => {
      code = error.code;
    }),
  );
  assert.is(code, 'ERR_ABORTED');
});

logClient.run();
