import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { suite } from 'uvu';
import { open } from '../index.ts';
import { temporaryDirectory } from '../shared-memory/testing/fixtures.ts';
import { findRoot } from '../tools/tidy/source-tree.ts';

const ROOT = findRoot(import.meta.dirname);
const GUIDE = readFileSync(join(ROOT, 'docs/guides/adapters.md'), 'utf8');
/** Matches a row of the guide's table: the subpath, the package and its supported versions. */
const ROW = /^\| \[`tangolog\/([\w-]+)`\]\S+ \| (\S+) ([\d, ]+) \|/gm;

const versions = suite('supported versions');

/**
 * Creates a project with a copy of the adapters, and an application in its subfolder `app`. The real packages
 * are in a folder above the project.
 */
async function newProject() {
  const outer = temporaryDirectory();
  const root = join(outer, 'project');
  const filter = (path: string): boolean => !path.endsWith('testing');
  cpSync(import.meta.dirname, join(root, 'adapters'), { recursive: true, filter });
  writeFileSync(join(outer, 'package.json'), '{ "type": "module" }');
  symlinkSync(join(ROOT, 'node_modules'), join(outer, 'node_modules'), 'junction');
  symlinkSync(join(ROOT, 'dist/index.js'), join(root, 'index.js'));
  mkdirSync(join(root, 'app'));
  writeFileSync(
    join(root, 'app/main.js'),
    `export const load = async (subpath) => {
      const { store, createKeyv, TangoLevel } = await import('../adapters/' + subpath + '.js');
      const factories = [store ?? ((map) => new TangoLevel(map)), createKeyv].filter(Boolean);
      return factories.map((create) => (map) => [create(map)][0]);
    };`,
  );
  const main = await import(pathToFileURL(join(root, 'app/main.js')).href);
  return {
    /** Resolves to functions that create a subpath's stores in the application. */
    load: main.load as (subpath: string) => Promise<((map: unknown) => unknown)[]>,
    /** Installs a package that has only a version, for the modules in `folder`. */
    install(folder: string, name: string, major: number): void {
      const installed = join(root, folder, 'node_modules', name);
      mkdirSync(installed, { recursive: true });
      writeFileSync(join(installed, 'package.json'), `{ "version": "${major}.0.0-rc.1" }`);
      writeFileSync(join(installed, 'index.js'), '');
    },
    link(target: string, path: string): void {
      symlinkSync(join(ROOT, target), join(root, path), 'junction');
    },
  };
}

versions('every adapter accepts exactly the major versions that the guide lists', async () => {
  await using tango = await open();
  const map = await tango.sortedMap('map');
  const rows = [...GUIDE.matchAll(ROW)];
  assert.equal(rows.length, 7);
  for (const [, subpath, name, list] of rows) {
    const { load, install } = await newProject();
    const [factories, majors] = [await load(subpath), list.split(', ').map(Number)];
    for (let major = majors[0] - 1; major <= majors.at(-1)! + 1; major++) {
      install('.', name, major);
      const message = new RegExp(`version=${major}.* \`npm install ${name}@${majors.at(-1)}\``);
      for (const create of factories) {
        if (majors.includes(major)) create(map);
        else assert.throws(() => create(map), { code: 'ERR_UNSUPPORTED', message });
      }
    }
  }
});

versions("in a workspace, the application's own version decides", async () => {
  await using tango = await open();
  const [map, { load, install, link }] = [await tango.sortedMap('map'), await newProject()];
  const [[create], [, createKeyv]] = [
    await load('express-rate-limit'),
    await load('cache-manager'),
  ];
  install('.', 'express-rate-limit', 6);
  install('app', 'express-rate-limit', 8);
  create(map);
  install('.', 'express-rate-limit', 8);
  install('app', 'express-rate-limit', 6);
  assert.throws(() => create(map), /version=6/);
  install('app', 'cache-manager', 7);
  link('node_modules/keyv-5', 'app/node_modules/keyv');
  assert.ok('opts' in Object(createKeyv(await tango.sortedMap('cache'))), 'the Keyv has version 5');
});

versions.run();
