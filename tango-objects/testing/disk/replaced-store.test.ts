/**
 * If a store is deleted or replaced while it is open, the log must report an error instead of acknowledging
 * changes.
 */

import { cpSync, mkdirSync, renameSync, rmSync, symlinkSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { errorOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { betweenWrites } from '../support/blocked-writes.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 30_000;

const logs = new OpenedLogs({ logBytes: 2 ** 20, entryBytesMax: 4096 });
const replacedStore = logs.suite('a store that was replaced');
let directory = '';
let backup = '';

replacedStore.before.each(() => {
  directory = join(logs.directory, 'data');
  backup = join(logs.directory, 'backup');
});

function openStore(path = directory, processes = false): Promise<Tango> {
  return logs.openWithThreads({ directory: path, processes });
}

/** Each event, and the value that the next process finds afterwards. */
const EVENTS: Record<string, readonly [() => void, string | undefined]> = {
  'its file is deleted': [() => unlinkSync(join(directory, 'log')), undefined],
  'the directory is deleted': [() => rmSync(directory, { recursive: true }), undefined],
  'a backup takes the place of the directory': [
    () => {
      renameSync(directory, join(logs.directory, 'old'));
      renameSync(backup, directory);
    },
    'backup',
  ],
  'a backup is copied over it': [() => cpSync(backup, directory, { recursive: true }), 'backup'],
};

for (const [event, [happen, left]] of Object.entries(EVENTS)) {
  for (const isRestarted of [false, true]) {
    const more = isRestarted ? ', and its journal starts again' : '';
    // A short run tests only the event after which every file still exists.
    const isShort = event === 'a backup is copied over it' && !isRestarted;
    const define = isShort ? replacedStore : inLongRun(replacedStore);
    define(`rejects changes once ${event}${more}`, async () => {
      const tango = await openStore();
      const map = await tango.map<string, string>('m');
      await map.set('key', 'backup');
      await tango.backup(backup);
      await map.set('key', 'last');
      await betweenWrites(tango, happen);
      if (isRestarted) await tango.kill('journal');
      for (let i = 0; i < 2; i++) {
        const { code, message } = await within(
          DEADLINE_MS,
          'an answer',
          errorOf(map.set('key', 'lost')),
        );
        assert.is(code, 'ERR_DISK_FAILED');
        assert.match(message, 'replaced');
      }
      assert.ok(map.has('key'), 'reads still work');
      await tango.close();
      const next = await (await openStore()).map<string, string>('m');
      assert.is(next.get('key'), left);
    });
  }
}

for (const processes of [false, true]) {
  for (const event of ['the directory is deleted', 'a backup takes the place of the directory']) {
    const define = event === 'the directory is deleted' ? replacedStore : inLongRun(replacedStore);
    define(`backup() saves the data once ${event}, with processes: ${processes}`, async () => {
      const tango = await openStore(directory, processes);
      const writer = processes ? await openStore(directory, true) : tango;
      const map = await tango.map<string, string>('m');
      await tango.backup(backup);
      const writerMap = await writer.map('m');
      await writerMap.set('key', 'last');
      EVENTS[event][0]();
      const error = await within(DEADLINE_MS, 'an answer', errorOf(map.set('other', '')));
      assert.match(error.message, 'backup()');
      const rescued = join(logs.directory, 'rescued');
      await within(DEADLINE_MS, 'the backup', tango.backup(rescued));
      assert.is((await (await openStore(rescued)).map('m')).get('key'), 'last');
      // Until the writer has noticed the failure, its close() may be flushing the rejected entry, and reject.
      const later = await within(DEADLINE_MS, 'an answer', errorOf(writerMap.set('later', '')));
      assert.is(later.code, 'ERR_DISK_FAILED');
    });
  }
}

inLongRun(replacedStore)(
  'accepts changes after a symlink to the directory is redirected',
  async () => {
    const link = join(logs.directory, 'current');
    for (const name of ['first', 'second']) {
      mkdirSync(join(logs.directory, name));
      symlinkSync(join(logs.directory, name), link);
      const map = await (await openStore(link)).map<string, string>('m');
      await map.set('name', name);
      unlinkSync(link);
      await map.set('name', `${name} again`);
    }
    await logs.close();
    const first = await (await openStore(join(logs.directory, 'first'))).map<string, string>('m');
    assert.is(first.get('name'), 'first again');
  },
);

replacedStore.run();
