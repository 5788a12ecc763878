/** Asks git which modules have changed, for `npm test -- --changed BASE`. */
import { spawnSync } from 'node:child_process';

const MODULE = /\.[cm]?[jt]s$/;

/**
 * Returns the modules and tests that were added, edited or deleted since HEAD diverged from `base`, committed
 * or not. The paths are relative to `root`, and have the extension of the compiled file.
 */
export function changedModules(root: string, base: string): string[] {
  const diff = ['diff', '--name-only', '--no-renames', '--relative', '--merge-base', '-z'];
  return [
    ...listedByGit(root, [...diff, '--end-of-options', base, '--']),
    ...listedByGit(root, ['ls-files', '--others', '--exclude-standard', '-z']),
  ]
    .filter((path) => MODULE.test(path))
    .map((path) => path.replace(/ts$/, 'js'));
}

function listedByGit(cwd: string, args: readonly string[]): string[] {
  const { error, status, stdout, stderr } = spawnSync('git', args, { cwd, encoding: 'utf8' });
  if (status === 0) return stdout.split('\0');
  const [reason] = (error?.message ?? stderr).split('\n');
  throw new Error(`git cannot list the changed files: ${reason}`);
}
