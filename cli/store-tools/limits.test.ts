/** Tests the store tools with and without a size limit, and with history that `open` does not read. */
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango-objects/tango.ts';
import { exportStore } from './export-store.ts';
import { type ImportOptions, importStore } from './import-store.ts';
import { describeStore, inspectStore } from './inspect-store.ts';
import { verifyStore } from './verify-store.ts';

const limits = suite('store tools and limits');
const folder = temporaryDirectory();
const SIZES = { entryBytesMax: 4096, storageUnits: 2, replicas: 2, backpointers: 4 };
const OLD_DEFAULT = 256 * 2 ** 20;

async function imported(first: object, options?: ImportOptions): Promise<string> {
  const directory = mkdtempSync(join(folder, 'store-'));
  const lines = [
    { tangolog: 2, ...first },
    { object: 'c', class: 'counter', value: 1 },
    { tangolog: 2, end: true, lines: 1 },
  ];
  const text = lines.map((line) => JSON.stringify(line)).join('\n');
  await importStore(directory, Readable.from([Buffer.from(text)]), options);
  return directory;
}

async function firstLineOf(directory: string): Promise<unknown> {
  let text = '';
  await exportStore(directory, async (lines) => void (text += lines));
  return JSON.parse(text.split('\n')[0]);
}

const CHOSEN_DEFAULT = { logBytes: OLD_DEFAULT, hasLimit: true };

for (const [what, first, options, exported] of [
  ['no limit', SIZES, {}, {}],
  ['the default of earlier versions', { ...SIZES, logBytes: OLD_DEFAULT }, {}, {}],
  ['a limit', { ...SIZES, logBytes: 2 ** 20 }, {}, { logBytes: 2 ** 20 }],
  ['a chosen limit of 256 MiB', { ...SIZES, ...CHOSEN_DEFAULT }, {}, CHOSEN_DEFAULT],
  ['256 MiB by hand', { entryBytesMax: 4096, logBytes: OLD_DEFAULT }, {}, CHOSEN_DEFAULT],
  ['--log-bytes', SIZES, { logBytes: OLD_DEFAULT }, CHOSEN_DEFAULT],
] as const) {
  limits(`import, inspect and export agree on ${what}`, async () => {
    const directory = await imported(first, options);
    const limit = 'logBytes' in exported ? exported.logBytes : null;
    const report = await inspectStore(directory);
    assert.is(report.limit, limit);
    assert.match(describeStore(report), limit === null ? 'no limit,' : /logBytes \d+MiB,/);
    assert.equal(await firstLineOf(directory), { tangolog: 2, ...exported, ...SIZES });
  });
}

limits('the export of a running log without a limit has no logBytes', async () => {
  await using tango = await open(SIZES);
  const { value } = await tango.export()[Symbol.asyncIterator]().next();
  assert.equal(JSON.parse(value), { tangolog: 2, ...SIZES });
});

limits('import and verify report their progress', async () => {
  const texts: string[] = [];
  const report = (describe: () => string): void => void texts.push(describe());
  await verifyStore(await imported(SIZES, { report }), report);
  assert.is(texts[0], 'imported 1 line');
  assert.match(String(texts.at(-1)), /^reading the store, [\d.]+ [kM]B so far$/);
});

limits('damage in old history fails verify, but not inspect or export', async () => {
  const directory = join(folder, 'history');
  {
    await using tango = await open({ directory, durability: 'later' });
    const register = await tango.register('register');
    for (let i = 0; i < 300; i++) {
      await register.set(`value ${i}`.padEnd(20_000));
      if (i % 10 === 0) await tango.flush();
    }
    await tango.checkpoint();
  }
  assert.match(await verifyStore(directory), /^ok: /);
  const path = join(directory, 'log');
  const bytes = readFileSync(path);
  const damagedAt = bytes.indexOf('value 41 ');
  bytes[damagedAt] ^= 1;
  writeFileSync(path, bytes);
  assert.is((await inspectStore(directory)).objects?.length, 1);
  let text = '';
  const exported = await exportStore(directory, async (lines) => void (text += lines));
  assert.match(text, 'value 299 ');
  assert.equal([exported.missing, exported.historyDamage?.code], [[], 'ERR_CORRUPT']);
  const error = await verifyStore(directory).catch((error) => error);
  assert.is(error.code, 'ERR_CORRUPT');
  const offset = Number(/file=log, offset=(\d+); /.exec(error.message)?.[1]);
  assert.ok(offset > bytes.indexOf('value 30 ') && offset <= damagedAt, error.message);
});

limits.run();
