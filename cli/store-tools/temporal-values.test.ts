/** Tests Temporal objects in the store tools, and in a build of Node without Temporal. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { assertSame, TEMPORALS } from '../../runtime/testing/temporal-samples.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { open } from '../../tango-objects/tango.ts';
import { CLI, run } from './testing/run-command.ts';

const test = suite('Temporal values in the store tools');

const zoned = Temporal.ZonedDateTime.from('2026-01-31T12:00:00.123456789+01:00[Europe/Oslo]');
/** Each field is named after its `--type`. */
const RECORD = {
  instant: zoned.toInstant(),
  'plain-date': zoned.toPlainDate(),
  'plain-time': zoned.toPlainTime(),
  'plain-date-time': zoned.toPlainDateTime(),
  'zoned-date-time': zoned,
  duration: Temporal.Duration.from('-P1DT2H'),
};
const ENTRIES = [[RECORD.instant, RECORD]];

async function newStore(): Promise<{ root: string; directory: string }> {
  const root = temporaryDirectory();
  const directory = join(root, 'store');
  await using tango = await open({ directory });
  await (await tango.sortedMap('times')).set(RECORD.instant, RECORD);
  await (await tango.list('all')).push(...TEMPORALS);
  return { root, directory };
}

async function assertWhole(directory: string): Promise<void> {
  await using tango = await open({ directory });
  assertSame([...(await tango.sortedMap('times'))], ENTRIES);
  assertSame([...(await tango.list('all'))], TEMPORALS);
}

async function succeed(...args: string[]): Promise<void> {
  const { code, err } = await run(...args);
  assert.is(code, 0, err);
}

function spawn(input: string, ...args: string[]) {
  return spawnSync(process.execPath, args, { input, encoding: 'utf8', timeout: 60_000 });
}

test('exports and imports a store, and a map as CSV and as JSON Lines', async () => {
  const { root, directory } = await newStore();
  const [copy, file] = [join(root, 'copy'), join(root, 'all.jsonl')];
  await succeed('export', directory, file);
  await succeed('import', copy, file);
  const types = Object.keys(RECORD).flatMap((type) => ['--type', `${type}=${type}`]);
  const names = ['times.csv', 'times.jsonl'];
  for (const name of names) {
    await succeed('export', directory, join(root, name), '--map', 'times');
    const flags = ['--map', name, '--exported', '--type', 'key=instant', ...types];
    await succeed('import', copy, join(root, name), ...flags);
  }
  await assertWhole(copy);
  await using tango = await open({ directory: copy });
  for (const name of names) assertSame([...(await tango.map(name))], ENTRIES);
});

inLongRun(test)('the shell prints the text of an object', async () => {
  const { directory } = await newStore();
  const { stdout } = spawn("(await tango.sortedMap('times')).first()[0]", CLI, 'shell', directory);
  assert.is(stdout, 'Temporal.Instant <2026-01-31T11:00:00.123456789Z>\n');
});

inLongRun(test)('a Node without Temporal reports the objects, and loses none', async () => {
  const { root, directory } = await newStore();
  const without = (input: string, ...args: string[]) =>
    spawn(input, '--no-harmony-temporal', CLI, ...args);
  const write = "await (await tango.map('other')).set(1, new Date(1))";
  assert.is(without(write, 'shell', directory).status, 0);
  for (const { status, stdout, stderr } of [
    without("[...await tango.sortedMap('times')]", 'shell', directory),
    without("await (await tango.list('all')).delete(0)", 'shell', directory),
    without('', 'export', directory, join(root, 'all.jsonl')),
    without('', 'vacuum', directory),
    without('', 'recover', directory, join(root, 'recovered')),
  ]) {
    assert.match(stdout + stderr, 'this build of Node omits Temporal');
    assert.is(status, 1);
  }
  await assertWhole(directory);
});

test.run();
