import assert from 'node:assert/strict';
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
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

/** Copies the adapters, and returns their folder. The real packages are in a folder above it. */
function copyAdapters(): string {
  const outer = temporaryDirectory();
  const folder = join(outer, 'project', 'adapters');
  cpSync(import.meta.dirname, folder, {
    recursive: true,
    filter: (path) => !path.endsWith('testing'),
  });
  writeFileSync(join(outer, 'package.json'), '{ "type": "module" }');
  symlinkSync(join(ROOT, 'node_modules'), join(outer, 'node_modules'), 'junction');
  symlinkSync(join(ROOT, 'dist/index.js'), join(folder, '../index.js'));
  return folder;
}

versions('every adapter accepts exactly the major versions that the guide lists', async () => {
  await using tango = await open();
  const [map, folder] = [await tango.sortedMap('map'), copyAdapters()];
  const rows = [...GUIDE.matchAll(ROW)];
  assert.equal(rows.length, 7);
  for (const [, subpath, name, list] of rows) {
    const { store, createKeyv, TangoLevel } = await import(
      pathToFileURL(join(folder, `${subpath}.js`)).href
    );
    const factories = [store ?? (() => new TangoLevel(map)), createKeyv].filter(Boolean);
    // Use each adapter once, so that Node has resolved the real package.
    for (const create of factories) create(map);
    const installed = join(folder, 'node_modules', name);
    mkdirSync(installed, { recursive: true });
    const majors = list.split(', ').map(Number);
    for (let major = majors[0] - 1; major <= majors.at(-1)! + 1; major++) {
      writeFileSync(join(installed, 'package.json'), `{ "version": "${major}.0.0-rc.1" }`);
      const message = new RegExp(`version=${major}.* \`npm install ${name}@${majors.at(-1)}\``);
      for (const create of factories) {
        if (majors.includes(major)) create(map);
        else assert.throws(() => create(map), { code: 'ERR_UNSUPPORTED', message });
      }
    }
    rmSync(installed, { recursive: true });
  }
});

versions.run();
