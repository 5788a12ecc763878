import { chmodSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { removeUnusable } from './side-files.ts';

const sideFiles = suite('side files');
const root = mkdtempSync(join(tmpdir(), 'tangolog-side-'));
sideFiles.after(() => rmSync(root, { recursive: true }));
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

sideFiles.run();
