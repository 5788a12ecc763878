import { spawn } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import { MEMORY_FOLDER_VARIABLE } from '../stores/memory-folder.ts';

const CLI = fileURLToPath(new URL(`../tangolog${extname(import.meta.url)}`, import.meta.url));
const END_MS_MAX = 20_000;
/** An experiment that has files on disk for its whole duration. */
const ON_DISK = 'durable-set';

/** Matches a trial's folder inside the command's scratch folder. */
const OF_A_TRIAL = /tangolog-trial-.*tangolog-trial-/;

const bench = suite('bench command');
let folder: string;
let json: string;

bench.before.each(() => {
  folder = temporaryDirectory();
  json = join(folder, 'results.json');
});

inLongRun(bench)(
  'retains finished results when the whole process group is interrupted',
  async () => {
    await interrupt(['random-read', ON_DISK, ON_DISK], (pid) => {
      // The results are already in the file before the signal.
      assert.equal(namesIn(json), ['random-read']);
      process.kill(-pid, 'SIGINT');
    });
    assert.equal(namesIn(json), ['random-read']);
  },
);

inLongRun(bench)(
  'leaves an existing file unchanged if it is terminated before its first result',
  async () => {
    writeFileSync(json, 'older ones');
    await interrupt([ON_DISK, ON_DISK], (pid) => process.kill(pid, 'SIGTERM'));
    assert.is(readFileSync(json, 'utf8'), 'older ones');
  },
);

bench.run();

/** Interrupts the command while an experiment has files on disk, and checks that none remain. */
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
