/**
 * A server runs with only the files that `@vercel/nft` finds, the tracer behind the standalone output of
 * Next.js. The tests work offline.
 */
import { execFile } from 'node:child_process';
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { findRoot, readSourceTree } from '../tidy/source-tree.ts';

const root = findRoot(import.meta.dirname);
const require = createRequire(import.meta.url);
const { dependencies } = require('tangolog/package.json') as { dependencies: object };
/** The folders of dist that a server needs. */
const LIBRARY = /^(?:index\.|actors|adapters|common|joined|runtime|shared-memory|tango-objects)/;

const SERVER = `
import { open } from 'tangolog';
const tango = await open({ directory: 'data' });
const jobs = await tango.jobs('jobs');
await jobs.add(0, { key: 'nightly', cron: '0 3 * * *' });
const pool = tango.pool({ module: new URL('./tasks.mjs', import.meta.url) });
console.log(jobs.get('nightly').state, await pool.run('double', 21));
await tango.close();`;

const tracing = suite('tracing');

let folder = '';

tracing.before.each(() => {
  folder = realpathSync(temporaryDirectory());
});

function link(target: string, path: string): void {
  mkdirSync(dirname(path), { recursive: true });
  symlinkSync(target, path, 'dir');
}

/** Installs the package. With pnpm, each package has its own folder, with links to its dependencies. */
function install(project: string, layout: string): void {
  const modules = join(project, 'node_modules');
  const placeOf = (name: string): string =>
    layout === 'npm' ? join(modules, name) : join(modules, '.pnpm', name, 'node_modules', name);
  const own = placeOf('tangolog');
  cpSync(join(root, 'package.json'), join(own, 'package.json'));
  const filter = (path: string): boolean => !/\/testing$|\.test\.|\.map$|\.d\.c?ts$/.test(path);
  for (const name of readdirSync(join(root, 'dist')).filter((one) => LIBRARY.test(one)))
    cpSync(join(root, 'dist', name), join(own, 'dist', name), { recursive: true, filter });
  for (const name of Object.keys(dependencies)) {
    cpSync(join(root, 'node_modules', name), placeOf(name), { recursive: true });
    if (layout === 'pnpm') link(relative(dirname(own), placeOf(name)), join(dirname(own), name));
  }
  if (layout === 'pnpm') link(relative(modules, own), join(modules, 'tangolog'));
}

async function trace(project: string, entry: string, text: string): Promise<string[]> {
  writeFileSync(join(project, entry), text);
  // Without globs, only the files that the package names are found, as with a stricter tracer.
  const options = { base: project, analysis: { emitGlobs: false } };
  const { fileList } = await require('@vercel/nft').nodeFileTrace([join(project, entry)], options);
  return [...fileList];
}

for (const layout of ['npm', 'pnpm']) {
  tracing(`a traced server has a store, cron jobs and a pool: ${layout}`, async () => {
    const [project, server] = [join(folder, 'project'), join(folder, 'server')];
    install(project, layout);
    writeFileSync(join(project, 'tasks.mjs'), 'export const double = (tango, n) => 2 * n;');
    const files = await trace(project, 'server.mjs', SERVER);
    for (const file of files) {
      const [from, to] = [join(project, file), join(server, file)];
      if (lstatSync(from).isSymbolicLink()) link(readlinkSync(from), to);
      else cpSync(from, to);
    }
    rmSync(project, { recursive: true });
    const options = { cwd: server, timeout: 60_000 };
    const { stdout } = await promisify(execFile)(process.execPath, ['server.mjs'], options);
    assert.is(stdout, 'waiting 42\n');

    const prebuilds = join(root, 'node_modules/fs-native-extensions/prebuilds');
    const missing = readdirSync(prebuilds)
      .map((platform) => join(platform, 'fs-native-extensions.node'))
      .filter((addon) => existsSync(join(prebuilds, addon)))
      .filter((addon) => !files.some((file) => file.endsWith(addon)));
    assert.equal(missing, [], 'the server has the addon of every platform');
  });
}

tracing('follows require() of the package and of its adapters', async () => {
  install(folder, 'npm');
  const adapters = readdirSync(join(root, 'dist/adapters/required'))
    .filter((name) => name.endsWith('.cjs') && name !== 'load.cjs')
    .map((name) => name.replace('.cjs', ''));
  assert.ok(adapters.length > 0, 'there are adapters');
  const text = adapters.map((name) => `require('tangolog/${name}');`).join('\n');
  const files = await trace(folder, 'server.cjs', `require('tangolog');\n${text}`);
  const wanted = ['index', 'runtime/log-worker', ...adapters.map((name) => `adapters/${name}`)];
  const missing = wanted.filter((name) => !files.some((file) => file.endsWith(`dist/${name}.js`)));
  assert.equal(missing, []);
});

tracing('traced-files.cts lists everything that is loaded by name', () => {
  const listed = readFileSync(join(root, 'actors/traced-files.cts'), 'utf8');
  const call = /\b(?:requirePackage|threadEntry|commonJsEntry)\('([^']+)'[,)]/g;
  const names = [...readSourceTree(root).values()].flatMap((text) =>
    Array.from(text.matchAll(call), ([, name]) => name),
  );
  assert.ok(names.includes('croner'), 'the calls are found');
  const isListed = (name: string): boolean =>
    [`'${name}'`, `'../${name}.`].some((specifier) => listed.includes(specifier));
  assert.equal(
    names.filter((name) => !isListed(name)),
    [],
  );
});

tracing.run();
