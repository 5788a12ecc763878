/**
 * Loads the packages of the stores that tangolog is compared with. They are not dependencies of tangolog,
 * and are measured only if they have been installed in bench/peers.
 */
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const PACKAGE = join('bench', 'peers', 'package.json');
const HERE = fileURLToPath(import.meta.url);

/** Returns the package's module, or undefined if it is not installed. Throws if it fails to load. */
export function loadPeer(name: string): unknown {
  const path = packagePath();
  return path !== undefined && isInstalled(path, name) ? createRequire(path)(name) : undefined;
}

export function isPeerInstalled(name: string): boolean {
  const path = packagePath();
  return path !== undefined && isInstalled(path, name);
}

/** Returns the path of bench/peers, or undefined if tangolog was installed as a package. */
export function peersFolder(): string | undefined {
  const path = packagePath();
  return path === undefined ? undefined : dirname(path);
}

function isInstalled(path: string, name: string): boolean {
  return existsSync(join(dirname(path), 'node_modules', name, 'package.json'));
}

/**
 * Returns the path of bench/peers/package.json, or undefined. Searches the ancestor folders, because the
 * compiled file is one level deeper than its source.
 */
function packagePath(): string | undefined {
  for (let folder = dirname(HERE); ; folder = dirname(folder)) {
    const path = join(folder, PACKAGE);
    if (existsSync(path)) return path;
    if (folder === dirname(folder)) return undefined;
  }
}
