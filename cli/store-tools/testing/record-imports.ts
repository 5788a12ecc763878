/** Runs `tangolog import --map` on a temporary store. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../../tango-objects/tango.ts';
import { CLI, run } from './run-command.ts';

export const FLAGS = ['--map', 'users', '--key', 'id'];
export const RUN_MS_MAX = 60_000;

export let directory: string;
export let file: string;

/** Gives the next test its own `directory` and `file`, neither of which exists yet. */
export function useNewPaths(): void {
  const folder = temporaryDirectory();
  [directory, file] = [join(folder, 'data'), join(folder, 'input')];
}

export function csvOf(rows: number): string {
  return `id,text\n${Array.from({ length: rows }, (_, id) => `${id},${'x'.repeat(100)}\n`).join('')}`;
}

export function importText(text: string | Buffer, flags = FLAGS) {
  writeFileSync(file, text);
  return run('import', directory, file, ...flags);
}

export async function assertFails(
  text: string | Buffer,
  message: RegExp,
  flags = FLAGS,
  exitCode = 1,
) {
  const { code, err } = await importText(text, flags);
  assert.match(err, message, `${err} must match ${message}`);
  assert.is(code, exitCode);
}

export async function assertImports(rows: number, flags = FLAGS): Promise<void> {
  const { code, out, err } = await importText(csvOf(rows), flags);
  assert.is(code, 0, err);
  assert.match(out.replace(',', ''), `imported ${rows} records`);
}

export async function withStore<T>(
  use: (tango: Tango) => Promise<T>,
  options?: OpenOptions,
): Promise<T> {
  await using tango = await open({ directory, compaction: false, ...options });
  return await use(tango);
}

export async function namesIn(tango: Tango): Promise<string[]> {
  return (await tango.objects()).map(({ object }) => object).sort();
}

/** Starts an import whose input never ends, and kills it once `isReady` returns true. */
export async function killImport(isReady: () => boolean | Promise<boolean>): Promise<void> {
  const args = [CLI, 'import', directory, ...FLAGS];
  const child = spawn(process.execPath, args, { stdio: ['pipe', 'ignore', 'ignore'] });
  const exited = once(child, 'exit');
  try {
    // The pipe accepts the last bytes only after the import has consumed several chunks.
    await within(
      RUN_MS_MAX,
      'the input',
      new Promise((done) => child.stdin.write(csvOf(8000), done)),
    );
    await until('the import has begun', isReady);
  } finally {
    child.kill('SIGKILL');
    await within(RUN_MS_MAX, 'the exit', exited);
  }
}
