/** The scenario that runs the store tools of the command line (see scenario-worker.ts). */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { open } from 'tangolog';

const PROGRAM = fileURLToPath(new URL('../../bench/tangolog.js', import.meta.url));

/** Runs every tool on an open store, which the tools read through a temporary copy, or on a closed store. */
export async function useTools(): Promise<void> {
  const tango = await open({ directory: 'store', processes: true });
  const users = await tango.map('users');
  await users.set('ada', 1);
  await tangolog(['shell', 'store'], "await (await tango.map('users')).set('bob', 2)\r\n");
  assert.match(await tangolog(['inspect', 'store']), /users/);
  await tangolog(['backup', 'store', 'backup']);
  await tangolog(['export', 'store', 'users.jsonl']);
  await users.set('eve', 3);
  await tango.close();

  await tangolog(['verify', 'store']);
  // The second export replaces the first.
  await tangolog(['export', 'store', 'users.jsonl']);
  await tangolog(['import', 'imported', 'users.jsonl']);
  await assert.rejects(tangolog(['import', join('not', 'imported')], 'no export'), { code: 1 });
  assert.ok(!existsSync('not'), 'a failed import removes its directories');
  // Only Wine has names that ignore case, so that this file is the store itself, and real named pipes.
  if (existsSync('STORE')) {
    assert.match(await exportToPipe(), /eve/);
    const before = readFileSync(join('store', 'log'));
    await assert.rejects(tangolog(['export', 'store', join('STORE', 'LOG')]), { code: 2 });
    assert.ok(before.equals(readFileSync(join('store', 'log'))));
  }

  assert.deepEqual(await usersIn('backup'), { ada: 1, bob: 2 });
  assert.deepEqual(await usersIn('imported'), { ada: 1, bob: 2, eve: 3 });
  assert.deepEqual(readdirSync('imported'), ['log']);
}

async function tangolog(args: readonly string[], input = ''): Promise<string> {
  const running = promisify(execFile)(process.execPath, [PROGRAM, ...args]);
  running.child.stdin?.end(input);
  return (await running).stdout;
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
