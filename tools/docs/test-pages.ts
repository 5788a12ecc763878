/** A test for each program of some pages: it compiles, runs, and prints what it claims (programs.ts). */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Test } from 'uvu';
import * as assert from 'uvu/assert';
import { ETCD_VERSION, EtcdCluster } from '../../runtime/cluster/testing/etcd-cluster.ts';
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

const here = dirname(fileURLToPath(import.meta.url));
export const ROOT = findRoot(here);
const require = createRequire(import.meta.url);

/**
 * `paths` are those of the pages, relative to the root. `few` takes from all programs those that run.
 * `addFiles` may put more files into the folder of a page (its path without `.md`), to be imported.
 */
export function testPages(
  tests: Test,
  paths: readonly string[],
  few: (programs: readonly Program[], path: string) => readonly Program[] = (all) => all,
  addFiles: (folder: string) => void = () => {},
): void {
  const pages = paths.map((path) => ({
    path,
    folder: path.replace(/\.md$/, ''),
    programs: programsOf(readFileSync(join(ROOT, path), 'utf8')),
  }));
  /** Below the package, so that `import 'tangolog'` finds it. */
  const files = mkdtempSync(join(here, 'pages-'));
  /** Where the programs run, and may leave files. */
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
    addFiles(files);
  });

  tests.after(async () => {
    await etcd?.stop();
    for (const folder of [files, scratch]) rmSync(folder, { recursive: true, force: true });
  });

  const isTyped = pages.some(({ programs }) => programs.some(({ name }) => name.endsWith('ts')));
  if (isTyped) tests('have TypeScript that compiles', () => compile(files));
  for (const { path, folder, programs } of pages) {
    for (const program of few(runnable(programs), path)) {
      tests(`${path}:${program.line}`, async () => {
        if (needsEtcd(program) && etcd === undefined) return;
        await run(join(files, folder), mkdtempSync(join(scratch, 'run-')), program);
      });
    }
  }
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
  const env = { ...process.env, PORT: String(await freePort()) };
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
    assert.is(unmetClaim(claims, output), undefined, `not in the output:\n${output}`);
  } finally {
    child.kill('SIGKILL');
  }
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  server.close();
  return port;
}
