import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { checkExistingStore } from '../../bench/run/money/existing-store.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango-objects/tango.ts';
import { exportStore } from './export-store.ts';
import { inspectStore } from './inspect-store.ts';

const test = suite('a trimmed log');
const root = temporaryDirectory();

test('inspect and export accept a log that has only appended entries, and run rejects it', async () => {
  const directory = join(root, 'entries');
  const tango = await open({ directory });
  for (let i = 0; i < 10; i++) await tango.log.append(Uint8Array.of(i));
  await tango.log.trimPrefix(5);
  await tango.close();
  const { log, objects } = await inspectStore(directory);
  assert.equal([log.first, log.tail, objects], [5, 10, []]);
  let text = '';
  const exported = await exportStore(directory, async (lines) => void (text += lines));
  assert.equal(exported.missing, ['5 entries from log.append, outside any object']);
  assert.is(exported.objects, 0);
  assert.is(text.trimEnd().split('\n').length, 1, 'only the header');
  const error = await checkExistingStore(directory).catch((error) => error);
  assert.match(error.message, 'not created by `tangolog run`');
});

test.run();
