/** Tests that an export and its import fail if they lack data, unless `--partial` accepts that. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { inStore } from '../../tango-objects/testing/support/any-store.ts';
import { run } from './testing/run-command.ts';

const test = suite('known losses');

async function outcomeOf(...args: string[]): Promise<string> {
  const { code, err } = await run(...args);
  return `${code} ${err.trimEnd().split('\n').at(-1)}`;
}

test('an export that lacks the entries from log.append fails, and so does its import', async () => {
  const [data, copy, file] = [
    temporaryDirectory(),
    temporaryDirectory(),
    join(temporaryDirectory(), 'all.json'),
  ];
  await inStore(data, async (tango) => {
    await tango.log.append(Buffer.from('event'));
    await (await tango.map('users')).set(1, 'ann');
  });
  assert.match(
    await outcomeOf('export', data, file),
    /^1 ERR_UNSUPPORTED: .*no end marker; --partial/,
  );
  assert.match(await outcomeOf('import', copy, file), /^1 ERR_INVALID_ARGUMENT: .*--partial/);
  assert.match(
    await outcomeOf('export', data, file),
    /^1 ERR_UNSUPPORTED: .*not replace.*--partial/,
  );
  assert.match(await outcomeOf('export', data, file, '--partial'), /^0 not exported: 1 entry/);
  assert.is(await outcomeOf('import', copy, file), '0 ');
  assert.is(
    await outcomeOf('export', data, `${file}.csv`, '--map', 'users').then((text) => text[0]),
    '0',
  );
});

test('the name of a table needs --map', async () => {
  const [data, folder] = [temporaryDirectory(), temporaryDirectory()];
  await inStore(data, async (tango) => (await tango.map('users')).set(1, 'ann'));
  for (const name of ['users.csv', 'USERS.TSV', 'users.csv.gz', 'users.xlsx', 'dump.sql'])
    assert.match(await outcomeOf('export', data, join(folder, name)), /^2 .*--map NAME$/);
  assert.equal(fs.readdirSync(folder), []);
});

const [HEADER, ENTRY] = ['{"tangolog":2}', '{"object":"m","class":"map","key":1,"value":1}'];
const QUEUE = '{"object":"j","class":"jobs","queue":{"paused":true}}';
for (const [loss, lines] of [
  ['the end of the export is missing', [HEADER, ENTRY]],
  ["only 1 of the export's 2 lines", [HEADER, ENTRY, '{"tangolog":2,"end":true,"lines":2}']],
  ["only 1 of the export's 3 lines", [ENTRY, '{"tangolog":2,"end":true,"lines":3}']],
  ['only the last of 2 "queue" lines', [QUEUE, QUEUE]],
] as const)
  test(`an import needs --partial: ${loss}`, async () => {
    const [data, file] = [
      join(temporaryDirectory(), 'data'),
      join(temporaryDirectory(), 'in.jsonl'),
    ];
    fs.writeFileSync(file, lines.join('\n'));
    const strict = await outcomeOf('import', data, file);
    assert.match(strict, new RegExp(`^1 ERR_INVALID_ARGUMENT: .*${loss}.*; --partial`));
    assert.not.ok(fs.existsSync(data));
    assert.match(
      await outcomeOf('import', data, file, '--partial'),
      new RegExp(`^0 note: .*${loss}`),
    );
  });

test.run();
