import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { holderOf, lockDirectory } from './directory-lock.ts';

const folderLock = suite('folder lock');

folderLock('that a killed process has left is replaced by exactly one contender', async () => {
  const directory = temporaryDirectory();
  mkdirSync(join(directory, 'lock'));
  writeFileSync(join(directory, 'lock', '0123456789ab'), '');
  writeFileSync(join(directory, 'lock', '0123456789ab.json'), JSON.stringify({ pid: 7 }));
  assert.is(await holderOf(directory), undefined);
  const attempts = Array.from({ length: 30 }, () => lockDirectory(directory));
  const answers = await within(10_000, 'all answers', Promise.allSettled(attempts));
  const held = answers.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  const codes = answers.flatMap((one) => (one.status === 'rejected' ? [one.reason.code] : []));
  assert.is(held.length, 1);
  assert.equal(new Set(codes), new Set(['ERR_LOCKED']));
  assert.ok(statSync(join(directory, 'lock')).isFile());
  await held[0].release();
});

folderLock.run();
