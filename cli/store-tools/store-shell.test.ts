/** Tests `tangolog shell` with piped input. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { open } from '../../index.ts';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import { inStore } from '../../tango-objects/testing/support/any-store.ts';
import { inspectStore } from './inspect-store.ts';

const CLI = fileURLToPath(
  new URL(`../../bench/tangolog${extname(import.meta.url)}`, import.meta.url),
);
const RUN_MS_MAX = 20_000;

let directory: string;

const shell = suite('store shell');

shell.before.each(async () => {
  directory = temporaryDirectory();
  await inStore(directory, async (tango) => (await tango.map('users')).set('ann', 1));
});

function startShell(...flags: string[]) {
  const child = spawn(process.execPath, [CLI, 'shell', directory, ...flags]);
  const output = { out: '', err: '' };
  child.stdout.on('data', (text) => (output.out += text));
  child.stderr.on('data', (text) => (output.err += text));
  const result = within(RUN_MS_MAX, 'the exit of the shell', once(child, 'close'))
    .then(([code]) => ({ code, ...output }))
    .finally(() => child.kill('SIGKILL'));
  return { child, output, result };
}

function runShell(...lines: string[]) {
  const { child, result } = startShell(...lines.splice(0, Number(lines[0] === '--partial')));
  child.stdin.end(lines.join('\n'));
  return result;
}

shell('evaluates lines in order, lets a service join, and closes the log', async () => {
  const { child, output, result } = startShell();
  child.stdin.write("const users = await tango.map('users')\nusers.get('ann')\n");
  await until('the first result', () => output.out === '1\n');
  {
    await using service = await open({ directory, processes: true });
    await (await service.map('users')).set('bob', 2);
  }
  child.stdin.write(
    "void await users.set('cid',\n  new Date(users.get('bob')))\nusers.get('cid')\n",
  );
  child.stdin.end('void setInterval(() => {}, 1)');
  assert.equal(await result, { code: 0, out: '1\n1970-01-01T00:00:00.002Z\n', err: '' });
  assert.ok((await inspectStore(directory)).log.closed);
});

inLongRun(shell)('joins a shared store, and stops at the first error', async () => {
  await using service = await open({ directory, processes: true });
  const { code, out } = await runShell(
    "void await (await tango.map('users')).set('before', 1)",
    "await tango.queue('users')",
    "await (await tango.map('users')).set('after', 1)",
  );
  assert.is(code, 1);
  assert.match(out, /^Uncaught/);
  assert.equal([...(await service.map('users')).keys()], ['ann', 'before']);
});

const LIST = "const list = await tango.list('list')";

shell(
  'fails if a change that is not awaited is rejected, unless --partial accepts that',
  async () => {
    const lines = [LIST, "void list.set(5, 'late')"];
    const [strict, partial] = [await runShell(...lines), await runShell('--partial', ...lines)];
    assert.equal([strict.code, partial.code], [1, 0]);
    assert.match(strict.err, /^Uncaught TangoError.*\nERR_ABORTED: [^\n]*--partial\n$/s);
    assert.match(partial.err, /^Uncaught TangoError/);
  },
);

shell('waits for the changes of a function that is not awaited', async () => {
  const fill = 'void (async () => { for (let i = 0; i < 20; i++) await list.push(i) })()';
  const later = 'void setTimeout(() => list.push(0), 50)';
  for (const end of [later, '.exit']) assert.is((await runShell(LIST, fill, end)).code, 0);
  assert.is(await inStore(directory, async (tango) => (await tango.list('list')).length), 41);
});

inLongRun(shell)('fails after every other kind of unhandled error', async () => {
  for (const lines of [
    ["void list.set(5, 'late')", '.exit'],
    ['list', '  .push(1)'],
    ['.load missing.js'],
    ["void (await tango.queue('empty')).take()"],
    ["void list.push(1).then(() => process.nextTick(() => { throw new Error('late') }))"],
    ['void list.push(1).then(() => Promise.reject())'],
  ])
    assert.is((await runShell(LIST, ...lines)).code, 1, lines[0]);
  assert.is(
    (await runShell(LIST, 'void list.set(500, 1).catch(() => {})', 'await tango.close()')).code,
    0,
  );
});

shell('rejects a store that is open without `processes`', async () => {
  const { code, err } = await inStore(directory, () => runShell());
  assert.is(code, 1);
  assert.match(err, /^ERR_LOCKED: .*`processes: true` in every process; .* --read-only\n$/);
});

shell('with --read-only, reads an open store and rejects a change', async () => {
  const { code, out } = await inStore(directory, () => {
    const { child, result } = startShell('--read-only');
    child.stdin.end(
      "const users = await tango.map('users')\nusers.get('ann')\nawait users.clear()",
    );
    return result;
  });
  assert.is(code, 1);
  assert.match(out, /^1\nUncaught.*ERR_READ_ONLY/s);
});

inLongRun(shell)('fails if the input is incomplete', async () => {
  const { code, err } = await runShell('if (true) {');
  assert.equal([code, err], [1, 'the input ends in the middle of a statement\n']);
});

inLongRun(shell)('closes the log on a signal', async () => {
  const { child, output, result } = startShell();
  child.stdin.write("1\nawait (await tango.queue('empty')).take()\n");
  await until('the first result', () => output.out === '1\n');
  child.kill('SIGTERM');
  assert.is((await result).code, 1);
  assert.ok((await inspectStore(directory)).log.closed);
});

inLongRun(shell)('neither trims history nor changes the sizes', async () => {
  const { shape } = await inspectStore(directory);
  // With compaction, these changes would exceed the default history of this small store.
  const { code, out } = await runShell(
    "const users = await tango.map('users')",
    "for (let i = 0; i < 70; i++) void await users.set('ann', 'x'.repeat(3000))",
  );
  assert.is(code, 0, out);
  const after = await inspectStore(directory);
  assert.equal([after.log.first, after.shape], [0, shape]);
});

shell.run();
