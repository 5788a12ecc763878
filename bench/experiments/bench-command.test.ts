import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import { MEMORY_FOLDER_VARIABLE } from '../stores/memory-folder.ts';

const CLI = fileURLToPath(new URL(`../tangolog${extname(import.meta.url)}`, import.meta.url));
const END_MS_MAX = 20_000;
/** Has files on the disk from its beginning to its end. */
const ON_DISK = 'durable-set';

/** The folder of a trial, in that of the command. */
const OF_A_TRIAL = /tangolog-trial-.*tangolog-trial-/;

const bench = suite('bench command');
let folder: string;
let json: string;

bench.before.each(() => {
  folder = mkdtempSync(join(tmpdir(), 'tangolog-bench-'));
  json = join(folder, 'results.json');
});

bench.after.each(() => rmSync(folder, { recursive: true }));

inLongRun(bench)(
  'keeps what has ended when all processes of a terminal are interrupted',
  async () => {
    await interrupt(['random-read', ON_DISK, ON_DISK], (pid) => {
      // Whatever happens to the command from now on.
      assert.equal(namesIn(json), ['random-read']);
      process.kill(-pid, 'SIGINT');
    });
    assert.equal(namesIn(json), ['random-read']);
  },
);

inLongRun(bench)('leaves older results when it is ended before it has any', async () => {
  writeFileSync(json, 'older ones');
  await interrupt([ON_DISK, ON_DISK], (pid) => process.kill(pid, 'SIGTERM'));
  assert.is(readFileSync(json, 'utf8'), 'older ones');
});

bench.run();

/** Interrupts it while an experiment has files on the disk, of which none may be left. */
async function interrupt(names: string[], kill: (pid: number) => unknown): Promise<void> {
  const scratch = join(folder, 'scratch');
  mkdirSync(scratch);
  const env = { ...process.env, TMPDIR: scratch, [MEMORY_FOLDER_VARIABLE]: scratch };
  const args = [CLI, 'bench', ...names, '--quick', '--json', json];
  const child = spawn(process.execPath, args, { env, detached: true, stdio: 'ignore' });
  const exited = new Promise((resolve) => child.once('exit', resolve));
  try {
    await until('an experiment has files', () =>
      readdirSync(scratch, { recursive: true }).some((path) => OF_A_TRIAL.test(String(path))),
    );
    kill(child.pid ?? 0);
    assert.is(await within(END_MS_MAX, 'the end of the command', exited), 130);
    assert.equal(readdirSync(scratch), []);
  } finally {
    child.kill('SIGKILL');
  }
}

function namesIn(path: string): string[] {
  const { results } = JSON.parse(readFileSync(path, 'utf8')) as { results: { name: string }[] };
  return results.map(({ name }) => name);
}
