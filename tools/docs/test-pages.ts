/** Tests that the programs of Markdown pages compile, run and print what they claim. See programs.ts. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { freePorts } from '../../runtime/cluster/local-etcd.ts';
import { ETCD_VERSION, EtcdCluster } from '../../runtime/cluster/testing/etcd-cluster.ts';
import { onlyIf } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { findRoot } from '../tidy/source-tree.ts';
import {
  needsEtcd,
  onThisMachine,
  type Program,
  programsOf,
  runnable,
  unmetClaim,
} from './programs.ts';

const here = import.meta.dirname;
export const ROOT = findRoot(here);
const require = createRequire(import.meta.url);

/**
 * Adds a test to `tests` for each selected program of the given pages. If etcd is not installed, the test of
 * a program that needs it is skipped.
 *
 * @param paths The pages, relative to the root of the repository.
 * @param select Selects the programs of a page that are run.
 */
export function testPages(
  tests: Test,
  paths: readonly string[],
  select: (programs: readonly Program[], path: string) => readonly Program[],
): void {
  const pages = paths.map(readPage);
  /** Holds the program files. It is inside the package, so that `import 'tangolog'` resolves. */
  const files = mkdtempSync(join(here, 'pages-'));
  /** Holds the working directories of the programs. */
  const scratch = mkdtempSync(join(tmpdir(), 'tangolog-docs-'));
  let etcd: EtcdCluster | undefined;

  tests.before(async () => {
    if (ETCD_VERSION !== undefined) etcd = await EtcdCluster.start();
    for (const { folder, programs } of pages) {
      mkdirSync(join(files, folder), { recursive: true });
      for (const program of programs) {
        const text = onThisMachine(program, etcd?.endpoints[0] ?? 'http://127.0.0.1');
        writeFileSync(join(files, folder, program.name), text);
      }
    }
  });

  // This test comes first, because the others run the compiled files.
  if (pages.some(({ programs }) => programs.some(({ name }) => name.endsWith('ts'))))
    tests('the TypeScript programs compile', () => compile(files));

  tests.after(async () => {
    await etcd?.stop();
    for (const folder of [files, scratch]) rmSync(folder, { recursive: true, force: true });
  });

  for (const { path, folder, programs } of pages) {
    for (const program of select(runnable(programs), path)) {
      const canRun = !needsEtcd(program) || ETCD_VERSION !== undefined;
      onlyIf(canRun, tests)(`${path}:${program.line}`, async () => {
        await run(join(files, folder), mkdtempSync(join(scratch, 'run-')), program);
      });
    }
  }
}

function readPage(path: string) {
  const programs = programsOf(readFileSync(join(ROOT, path), 'utf8'));
  return { path, folder: path.replace(/\.md$/, ''), programs };
}

function compile(folder: string): void {
  const settings = { strict: true, target: 'es2022', module: 'nodenext', types: ['node'] };
  const compilerOptions = { ...settings, skipLibCheck: true };
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  const compiler = join(dirname(require.resolve('typescript/package.json')), 'bin', 'tsc');
  const { stdout } = spawnSync(process.execPath, [compiler, '-p', folder], { encoding: 'utf8' });
  assert.is(stdout, '');
}

async function run(folder: string, cwd: string, program: Program): Promise<void> {
  const { name, claims, isEndless } = program;
  const env = { ...process.env, PORT: String((await freePorts(1))[0]) };
  const child = spawn(process.execPath, [join(folder, name.replace(/ts$/, 'js'))], { cwd, env });
  let output = '';
  let errors = '';
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    errors += text;
  });
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    if (isEndless && unmetClaim(claims, output) === undefined) child.kill();
  });
  try {
    const [code] = await within(20_000, 'the end of the program', once(child, 'close'));
    assert.is(code, isEndless ? null : 0, errors);
    assert.is(
      unmetClaim(claims, output),
      undefined,
      `a claimed line is missing from the output:\n${output}`,
    );
  } finally {
    child.kill('SIGKILL');
  }
}
