/** The library must work if a test replaces `Date` or its methods, before or after the library loads. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';

const test = suite('stubs of Date');

const LOAD = `const { open } = await import('${new URL('../../../index.js', import.meta.url)}')`;

const STUBS = [
  'globalThis.Date = function () { return fixed; }',
  'globalThis.Date = function () { return { getTime: () => 1 }; }',
  'globalThis.Date = () => fixed',
  'globalThis.Date = class extends Real { constructor() { super(1e12); } }',
  'globalThis.Date = class extends Real { static now = () => 1e12; }',
  'Date.now = () => {}',
  'Date.now = () => fixed',
  "Object.assign(Date.prototype, { getTime: () => 1, toISOString: () => 'now' })",
];

const USE = `
  const tango = await open();
  const [map, jobs] = [await tango.sortedMap('map'), await tango.jobs('jobs')];
  for (const time of [2, 1]) await map.set(new Real(time), [new Real(time + 2)], { ttlMs: 3_600_000 });
  await jobs.add(1, { key: 'hourly', cron: '30 * * * *' });
  const nodes = await tango.namespace('nodes');
  await nodes.create('/a');
  let exported = '';
  for await (const part of tango.export()) exported += part;
  console.log(JSON.stringify([
    [...map].flat(2).map((date) => date instanceof Real && +date),
    jobs.get('hourly').dueAt % 3_600_000,
    nodes.exists('/a').ctime >= 1e12,
    exported.includes('1970-01-01T00:00:00.004Z'),
  ]));
  await tango.close();`;

async function outputOf(...statements: string[]): Promise<unknown> {
  const program = `const [Real, fixed] = [Date, new Date(1e12)]; ${statements.join(';')}`;
  const args = ['--input-type=module', '-e', program];
  return JSON.parse(
    (await promisify(execFile)(process.execPath, args, { timeout: 60_000 })).stdout,
  );
}

test('dates belong to a subclass that was installed before the library loaded', async () => {
  const read = `
    const tango = await open();
    const maps = [await tango.map('a'), await tango.map('b', { values: 'log' })];
    for (const map of maps) await map.set(1, new Date(5));
    console.log(String(maps.every((map) => map.get(1) instanceof Date)));
    await tango.close();`;
  assert.is(await outputOf('globalThis.Date = class extends Real {}', LOAD, read), true);
});

for (const stub of STUBS) {
  test(stub, async () => {
    for (const output of await Promise.all([outputOf(LOAD, stub, USE), outputOf(stub, LOAD, USE)]))
      assert.equal(output, [[1, 3, 2, 4], 1_800_000, true, true]);
  });
}

test.run();
