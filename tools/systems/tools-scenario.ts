/** The scenario that runs the store tools of the command line (see scenario-worker.ts). */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { open } from 'tangolog';

const PROGRAM = join(import.meta.dirname, '../../bench/tangolog.js');

/** Runs every tool on an open store, which the tools read through a temporary copy, or on a closed store. */
export async function useTools(): Promise<void> {
  const tango = await open({ directory: 'store', processes: true });
  const users = await tango.map('users');
  await users.set('ada', 1);
  await tangolog(['shell', 'store'], 0, "await (await tango.map('users')).set('bob', 2)\r\n");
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

  assert.deepEqual(await usersIn('backup'), { ada: 1, bob: 2 });
  for (const copy of ['imported', 'recovered'])
    assert.deepEqual(await usersIn(copy), { ada: 1, bob: 2, eve: 3 });
  assert.deepEqual(readdirSync('imported'), ['log']);
}

/** Runs a command, checks its exit code, and returns its output. */
async function tangolog(args: readonly string[], exitCode = 0, input = ''): Promise<string> {
  const child = spawn(process.execPath, [PROGRAM, ...args]);
  child.stdin.end(input);
  const ended = [text(child.stdout), text(child.stderr), once(child, 'exit')] as const;
  const [stdout, stderr, [status]] = await Promise.all(ended);
  assert.equal(status, exitCode, `tangolog ${args.join(' ')}: exit code ${status}: ${stderr}`);
  return stdout;
}

async function usersIn(directory: string): Promise<object> {
  await using tango = await open({ directory });
  return Object.fromEntries(await tango.map<string, number>('users'));
}
