/**
 * Loads the packages of the stores that tangolog is compared with. They are not dependencies of tangolog,
 * and are measured only if they have been installed in bench/peers.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

/** Returns the package's module, or undefined if it is not installed. Throws if it fails to load. */
export function loadPeer(name: string): unknown {
  return isPeerInstalled(name) ? createRequire(`${peersFolder()}/`)(name) : undefined;
}

export function isPeerInstalled(name: string): boolean {
  const folder = peersFolder();
  return folder !== undefined && existsSync(join(folder, 'node_modules', name, 'package.json'));
}

/**
 * Returns the path of bench/peers, or undefined if tangolog was installed as a package. Searches the
 * ancestor folders, because the compiled file is one level deeper than its source.
 */
export function peersFolder(): string | undefined {
  for (let folder = import.meta.dirname; ; folder = dirname(folder)) {
    const path = join(folder, 'bench', 'peers');
    if (existsSync(join(path, 'package.json'))) return path;
    if (folder === dirname(folder)) return undefined;
  }
}
