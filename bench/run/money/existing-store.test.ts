import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open, type Tango } from '../../../index.ts';
import { IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { Bank } from './bank.ts';
import { checkExistingStore } from './existing-store.ts';

const existingStore = suite('running on an existing store');

async function rejectionMessage(fill: (tango: Tango) => Promise<unknown>): Promise<string> {
  const directory = temporaryDirectory();
  await checkExistingStore(directory);
  const tango = await open({ directory, logBytes: 2 ** 20 });
  await fill(tango);
  await tango.close();
  const before = readFileSync(join(directory, 'log'));
  const message = await checkExistingStore(directory).then(
    () => 'none',
    (error: Error) => error.message,
  );
  assert.ok(before.equals(readFileSync(join(directory, 'log'))), 'the store is unchanged');
  return message;
}

existingStore('is rejected if an application created it', async () => {
  if (IS_LONG)
    assert.match(await rejectionMessage((tango) => tango.queue('jobs')), 'object="jobs"');
  const named = async (tango: Tango) => (await tango.map('accounts')).set('alice', 100);
  assert.match(await rejectionMessage(named), 'object="accounts"');
});

existingStore('is accepted if tangolog run created it', async () => {
  const accepted = rejectionMessage(async (tango) => {
    const bank = await Bank.of(tango, { threads: 1, accounts: 2, window: 1 }, [0]);
    await bank.createAccounts(tango, 2);
    await (await tango.lock('any')).acquire();
  });
  assert.is(await accepted, 'none');
});

existingStore.run();
