import { chmodSync, existsSync, lstatSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { inFolder, removeUnusable } from './side-files.ts';

const sideFiles = suite('side files');
const root = temporaryDirectory();
const denied = Object.assign(new Error('denied'), { code: 'EPERM' });

sideFiles('on Windows, the file that has replaced a lingering file is not removed', () => {
  const path = join(root, 'lock');
  const remove = (): void => removeUnusable(path, denied, 'win32');
  assert.throws(remove, /denied/);
  writeFileSync(path, '');
  assert.throws(remove, /denied/);
  assert.ok(existsSync(path));
  chmodSync(path, 0o444);
  remove();
  assert.not(existsSync(path));
});

sideFiles('on other systems, a file is removed whatever its mode', () => {
  const path = join(root, 'other');
  writeFileSync(path, '');
  removeUnusable(path, denied, 'linux');
  assert.not(existsSync(path));
});

sideFiles('a file or a link in the place of a folder is replaced', () => {
  const [file, dangling, link] = ['file', 'dangling', 'link'].map((name) => join(root, name));
  writeFileSync(file, '');
  symlinkSync(join(root, 'missing'), dangling);
  symlinkSync(root, link);
  for (const path of [file, dangling, link])
    assert.ok(
      inFolder(path, lstatSync(root), () => lstatSync(path).isDirectory()),
      path,
    );
});

sideFiles.run();
