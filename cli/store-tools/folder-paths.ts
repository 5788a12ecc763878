/** Compares paths, so that a tool does not write into the directory of the store that it reads. */
import { existsSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';

/** Resolves the links in a path whose last components may not exist yet. */
export function realPathOf(path: string): string {
  const absolute = resolve(path);
  if (existsSync(absolute)) return realpathSync(absolute);
  const parent = dirname(absolute);
  return parent === absolute ? absolute : join(realPathOf(parent), basename(absolute));
}

/** Returns true if `folder` is `directory`, or is inside it. Neither has to exist. */
export function isWithin(folder: string, directory: string): boolean {
  const outer = realPathOf(directory);
  for (let inner = realPathOf(folder); ; inner = dirname(inner)) {
    if (inner === outer || isSameFolder(inner, outer)) return true;
    if (inner === dirname(inner)) return false;
  }
}

/** Compares identities, because different paths can name one folder: Windows and macOS ignore case. */
function isSameFolder(first: string, second: string): boolean {
  if (!existsSync(first) || !existsSync(second)) return false;
  const [a, b] = [first, second].map((path) => statSync(path, { bigint: true }));
  // Some network drives have no inode numbers.
  return a.ino !== 0n && a.ino === b.ino && a.dev === b.dev;
}
