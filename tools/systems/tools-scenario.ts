/** The scenario that runs the store tools of the command line (see scenario-worker.ts). */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { open } from 'tangolog';

const PROGRAM = new URL('../../bench/tangolog.js', import.meta.url);

/** Runs every tool on an open store, which the tools read through a temporary copy, or on a closed store. */
export async function useTools(): Promise<void> {
  const tango = await open({ directory: 'store', processes: true });
  const users = await tango.map('users');
  await users.set('ada', 1);
  await shell('store', "await (await tango.map('users')).set('bob', 2)\r\n");
  assert.match(await tangolog(['inspect', 'store']), /users/);
  await tangolog(['backup', 'store', 'backup']);
  await tangolog(['export', 'store', 'users.jsonl']);
  await users.set('eve', 3);
  await tango.close();

  await tangolog(['verify', 'store']);
  await tangolog(['recover', 'store', 'recovered']);
  // The second export replaces the first.
  await tangolog(['export', 'store', 'users.jsonl']);
  await tangolog(['import', 'imported', 'users.jsonl']);
  writeFileSync('bad.jsonl', 'no export');
  await tangolog(['import', join('not', 'imported'), 'bad.jsonl'], 1);
  assert.ok(!existsSync('not'), 'a failed import removes its directories');
  // Only Wine has names that ignore case, so that this file is the store itself, and real named pipes.
  if (existsSync('STORE')) {
    assert.match(await exportToPipe(), /eve/);
    const before = readFileSync(join('store', 'log'));
    await tangolog(['export', 'store', join('STORE', 'LOG')], 2);
    await tangolog(['recover', 'store', join('STORE', 'new')], 2);
    assert.ok(before.equals(readFileSync(join('store', 'log'))));
  }

  assert.deepEqual(await usersIn('backup'), { ada: 1, bob: 2 });
  for (const copy of ['imported', 'recovered'])
    assert.deepEqual(await usersIn(copy), { ada: 1, bob: 2, eve: 3 });
  assert.deepEqual(readdirSync('imported'), ['log']);
}

/** Runs a command, and checks its exit code. It runs in this process, because Wine starts Node slowly. */
async function tangolog(args: readonly string[], exitCode = 0): Promise<string> {
  const program = (await import(PROGRAM.href)) as {
    tangolog(args: readonly string[]): Promise<number>;
  };
  const streams = [process.stdout, process.stderr];
  let output = '';
  for (const stream of streams) stream.write = (piece) => Boolean((output += piece));
  const code = await program.tangolog(args).finally(() => {
    for (const stream of streams) Reflect.deleteProperty(stream, 'write');
  });
  assert.equal(code, exitCode, `tangolog ${args.join(' ')}: exit code ${code}: ${output}`);
  return output;
}

async function shell(directory: string, input: string): Promise<void> {
  const running = promisify(execFile)(process.execPath, [
    fileURLToPath(PROGRAM),
    'shell',
    directory,
  ]);
  running.child.stdin?.end(input);
  await running;
}

async function exportToPipe(): Promise<string> {
  const path = `\\\\.\\pipe\\export-${process.pid}`;
  const server = createServer().listen(path).unref();
  const received = once(server, 'connection').then(([socket]) => text(socket));
  await tangolog(['export', 'store', path]);
  return await received;
}

async function usersIn(directory: string): Promise<object> {
  await using tango = await open({ directory });
  return Object.fromEntries(await tango.map<string, number>('users'));
}
