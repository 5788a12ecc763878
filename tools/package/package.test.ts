/**
 * Tests the package as a user receives it: packed, installed in a project, imported, required and compiled
 * against. The tests work offline.
 */
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { builtinModules, createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, posix } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun, onlyIf, someOf } from '../../shared-memory/testing/amounts.ts';
import { findRoot, importsOf } from '../tidy/source-tree.ts';
import { installPacked } from './install-packed.ts';
import { PROGRAMS } from './programs.ts';

const require = createRequire(import.meta.url);
const {
  dependencies,
  peerDependencies = {},
  peerDependenciesMeta = {},
} = require('tangolog/package.json') as {
  dependencies: object;
  peerDependencies?: object;
  peerDependenciesMeta?: Record<string, { optional?: boolean }>;
};

const OLDEST_COMPILER = 'tools/package/test-runners/node_modules/typescript/bin/tsc';
const TYPED_PROGRAMS = Object.keys(PROGRAMS).filter((name) => name.endsWith('ts'));

const packed = suite('the packed package');

/** The project that has the package installed, the package's folder in it, and the package's files. */
let project = '';
let installed = '';
let files: readonly string[] = [];

function run(file: string, args: readonly string[], cwd = project): Promise<string> {
  const shell = process.platform === 'win32';
  return promisify(execFile)(file, args, { cwd, shell }).then(
    ({ stdout }) => stdout,
    (error) => {
      throw new Error(`${file} ${args.join(' ')}: ${error.stderr}${error.stdout}`);
    },
  );
}

packed.before(async () => {
  project = mkdtempSync(join(tmpdir(), 'tangolog-package-'));
  installed = join(project, 'node_modules', 'tangolog');
  files = await installPacked(project, ['@types', 'cache-manager', 'keyv']);
  for (const [path, text] of Object.entries(PROGRAMS)) writeFileSync(join(project, path), text);
});

packed.after(() => {
  if (project !== '') rmSync(project, { recursive: true, force: true });
});

packed('contains every imported file, and no tests', () => {
  const known = new Set(files);
  const missing: string[] = [];
  for (const path of files.filter((one) => /\.c?js$/.test(one))) {
    for (const specifier of importsOf(readFileSync(join(installed, path), 'utf8'))) {
      const target = posix.join(posix.dirname(path), specifier);
      const name = /^(?:node:)?((?:@[^/]+\/)?[^/]*)/.exec(specifier)?.[1] ?? '';
      const isPeer = path.startsWith('dist/adapters/') && name in peerDependenciesMeta;
      const isThere = specifier.startsWith('.')
        ? known.has(target)
        : name in dependencies || isPeer || builtinModules.includes(name);
      if (!isThere) missing.push(`${path} imports ${specifier}`);
    }
  }
  assert.equal(missing, []);
  const testFiles = files.filter((path) =>
    /\.test\.|\.map$|\/(?:tools|examples|fixtures)\//.test(path),
  );
  assert.equal(testFiles, []);
});

packed('does not make npm install the packages that it has adapters for', () => {
  const isInstalled = (name: string): boolean =>
    name in dependencies || !peerDependenciesMeta[name]?.optional;
  const peers = Object.keys({ ...peerDependencies, ...peerDependenciesMeta });
  assert.equal(peers.filter(isInstalled), []);
});

// .ci/run builds only once, with `build`, so it tests `prepare` only if the two do the same.
packed('is prepared like the tested build, without source maps', () => {
  const { prepare, build } = require('tangolog/package.json').scripts;
  assert.is(prepare.replace(' -- --sourceMap false', ''), build.replace(' -- --sourcemap', ''));
});

packed('can be imported', async () => {
  assert.is(await run(process.execPath, ['run.mjs']), 'one 42 TangoMap\n');
});

packed('can be required', async () => {
  assert.is(await run(process.execPath, ['run.cjs']), 'one 42 TangoMap\n');
});

packed('includes the command line', async () => {
  const { version } = require('tangolog/package.json') as { version: string };
  const bin = join(installed, 'dist', 'bench', 'tangolog.js');
  assert.is(await run(process.execPath, [bin, '--version']), `${version}\n`);
  assert.match(await run(process.execPath, [bin, 'simulate', '--help']), 'seeds');
  const workload = `import { defineWorkload } from 'tangolog/bench';
    export default defineWorkload({ knobs: { ownKnob: 1 }, client() {} });`;
  writeFileSync(join(project, 'own.mjs'), workload);
  assert.match(await run(process.execPath, [bin, 'bench', 'own.mjs', '--help']), '--own-knob');
});

packed('has types for both kinds of module, without extra settings', async () => {
  const compiler = join(dirname(require.resolve('typescript/package.json')), 'bin', 'tsc');
  const settings = ['--noEmit', '--strict', '--target', 'es2022', '--module', 'nodenext'];
  await run(process.execPath, [compiler, ...settings, ...TYPED_PROGRAMS]);
});

// `node10`, the default for `commonjs` in this version, ignores `exports` and reads `typesVersions`.
for (const module of ['nodenext', 'node20', 'commonjs']) {
  onlyIf(process.env.RUNNERS === '1', packed)(
    `has types for TypeScript 5.9: ${module}`,
    async () => {
      const compiler = join(findRoot(import.meta.dirname), OLDEST_COMPILER);
      const settings = ['--noEmit', '--strict', '--target', 'es2022', '--module', module];
      // The declarations of cache-manager need this setting, which the other values of `module` imply.
      settings.push('--esModuleInterop');
      await run(process.execPath, [compiler, ...settings, ...TYPED_PROGRAMS]);
    },
  );
}

packed('its classes have the names under which they are exported', async () => {
  const values: Record<string, { readonly name: string }> = await import('tangolog');
  for (const [name, value] of Object.entries(values)) assert.is(value.name, name);
});

inLongRun(packed)('reports a helpful error when it is bundled', async () => {
  const bundler = join(dirname(require.resolve('esbuild/package.json')), 'bin', 'esbuild');
  const elsewhere = mkdtempSync(join(tmpdir(), 'tangolog-bundle-'));
  writeFileSync(
    join(project, 'opens.mjs'),
    "import { open } from 'tangolog'; open({ directory: 'd' });",
  );
  try {
    const formats = [
      ['cjs', 'opens.cjs'],
      ['esm', 'opens.mjs'],
    ];
    for (const [format, name] of someOf(formats, 1)) {
      const bundle = join(elsewhere, name);
      const settings = ['--bundle', '--platform=node', `--format=${format}`, '--log-level=error'];
      await run(bundler, ['opens.mjs', ...settings, `--outfile=${bundle}`]);
      const error = await run(process.execPath, [bundle]).catch(String);
      assert.match(error, /ERR_UNSUPPORTED.*--external:tangolog/, format);
    }
  } finally {
    rmSync(elsewhere, { recursive: true, force: true });
  }
});

packed('reports a helpful error when its worker files are missing', async () => {
  for (const path of files.filter((one) => one.endsWith('/log-worker.js')))
    rmSync(join(installed, path));
  const error = await run(process.execPath, ['run.mjs']).catch(String);
  assert.match(error, /ERR_UNSUPPORTED.*--external:tangolog/);
});

packed.run();
