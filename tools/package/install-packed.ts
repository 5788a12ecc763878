/** Installs the package as a user receives it, without a registry. */
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { findRoot } from '../tidy/source-tree.ts';

const root = findRoot(import.meta.dirname);
const require = createRequire(import.meta.url);

/**
 * Copies the packed files into `project`, and links the dependencies and the `others` from this repository's
 * node_modules. Returns the paths of the packed files.
 */
export async function installPacked(project: string, others: readonly string[]): Promise<string[]> {
  const files = await packedFiles();
  const modules = join(project, 'node_modules');
  for (const path of files) cpSync(join(root, path), join(modules, 'tangolog', path));
  for (const name of [...Object.keys(require('tangolog/package.json').dependencies), ...others])
    symlinkSync(join(root, 'node_modules', name), join(modules, name), 'junction');
  writeFileSync(join(project, 'package.json'), '{ "name": "user", "version": "1.0.0" }');
  return files;
}

/**
 * Lists the files that npm would pack. It packs a copy without scripts, because npm runs
 * `prepare`, which deletes the folder that the tests run from.
 */
async function packedFiles(): Promise<string[]> {
  const copy = mkdtempSync(join(tmpdir(), 'tangolog-packed-'));
  try {
    const { scripts: _scripts, ...about } = require('tangolog/package.json');
    for (const path of about.files.filter((one: string) => !one.startsWith('!'))) {
      // Skip dist/tools, where other tests write concurrently.
      const filter = (one: string): boolean => one !== join(root, 'dist', 'tools');
      cpSync(join(root, path), join(copy, path), { recursive: true, filter });
    }
    writeFileSync(join(copy, 'package.json'), JSON.stringify(about));
    const options = { cwd: copy, shell: process.platform === 'win32' };
    const { stdout } = await promisify(execFile)('npm', ['pack', '--dry-run', '--json'], options);
    const [{ files: listed }] = Object.values(JSON.parse(stdout)) as [
      { files: { path: string }[] },
    ];
    return listed.map(({ path }) => path);
  } finally {
    rmSync(copy, { recursive: true, force: true });
  }
}
