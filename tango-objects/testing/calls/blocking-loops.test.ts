/**
 * A loop of blocking calls never returns to the event loop, so every task or pending promise that a call
 * creates stays in memory. These tests count them.
 */
import { createHook } from 'node:async_hooks';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs();
const test = logs.suite('loops of blocking calls');
const ROUNDS = 100;

const PLACES: Record<string, (directory: string) => OpenOptions> = {
  'in memory': () => ({}),
  'on the mailbox link': () => ({ link: 'mailbox' }),
  'on disk': (directory) => ({ directory }),
  'on disk and on the mailbox link': (directory) => ({ directory, link: 'mailbox' }),
  'in a shared store': (directory) => ({ directory, processes: true }),
};

for (const [place, optionsOf] of Object.entries(PLACES)) {
  test(`create no task per call ${place}`, async () => {
    const tango = await logs.openWithThreads(optionsOf(logs.directory));
    const [map, lock] = [await tango.map('map'), await tango.lock('lock')];
    let resources = 0;
    const hook = createHook({ init: () => resources++ }).enable();
    for (let i = 0; i < ROUNDS; i++) {
      map.updateSync('updated', () => i);
      map.setSync('expiring', i, { ttlMs: 60_000 });
      map.deleteSync('absent');
      lock.tryAcquireSync()?.releaseSync();
    }
    hook.disable();
    assert.ok(resources < ROUNDS, `${resources} async resources in ${ROUNDS} rounds`);
  });
}

test.run();
