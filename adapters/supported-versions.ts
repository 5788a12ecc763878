/**
 * The major versions of the packages that the adapters support. A major version may change what it expects
 * of a store, and several packages ignore a store's errors, so a mismatch could lose writes silently.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { getCallSites } from 'node:util';
import { TangoError } from '../index.ts';

/** The first and the last supported major version. docs/guides/adapters.md lists them. */
const MAJORS = {
  '@fastify/rate-limit': [9, 11],
  '@fastify/session': [10, 11],
  'abstract-level': [2, 3],
  'cache-manager': [6, 8],
  'express-rate-limit': [7, 8],
  'express-session': [1, 1],
  keyv: [4, 6],
} as const;

export const OWN_FOLDER = folderOf(import.meta.url);

/**
 * Returns the installed version of a package. Throws ERR_UNSUPPORTED if it is not supported, or if the
 * process has no free file descriptor. It accepts a package that it cannot find, which the application may
 * have bundled.
 *
 * @param folders The folders from which the package is resolved, in the order of precedence.
 */
export function checkVersion(
  name: keyof typeof MAJORS,
  folders = importingFolders(),
): string | undefined {
  const [first, last] = MAJORS[name];
  const version = installedVersion(name, folders);
  const major = Number.parseInt(version ?? `${last}`, 10);
  if (major >= first && major <= last) return version;
  const supported = first === last ? last : `${first} to ${last}`;
  const text = `tangolog supports ${name} ${supported}, but another is installed: version=${version}`;
  const remedy = `run \`npm install ${name}@${last}\`${major > last ? ', or upgrade tangolog' : ''}`;
  throw new TangoError('ERR_UNSUPPORTED', `${text}; ${remedy}`);
}

/**
 * Returns the folder of the module that has called an adapter, and then this folder. In a workspace, that
 * module may import another version of a package than the version that is installed beside tangolog.
 */
export function importingFolders(): string[] {
  const folders = getCallSites({ sourceMap: false }).map(({ scriptName }) => folderOf(scriptName));
  const caller = folders.find((folder) => isAbsolute(folder) && folder !== OWN_FOLDER);
  return caller === undefined ? [OWN_FOLDER] : [caller, OWN_FOLDER];
}

function folderOf(script: string): string {
  return dirname(script.startsWith('file:') ? fileURLToPath(script) : script);
}

/** Some packages do not export their package.json, and Bun has no findPackageJSON(). */
function installedVersion(name: string, folders: readonly string[]): string | undefined {
  const pathsOf = (folder: string) => createRequire(join(folder, 'index.js')).resolve.paths(name);
  for (const folder of folders.flatMap((one) => pathsOf(one) ?? [])) {
    try {
      return JSON.parse(readFileSync(join(folder, name, 'package.json'), 'utf8')).version;
    } catch (cause) {
      if (['EMFILE', 'ENFILE'].includes(Object(cause).code))
        throw new TangoError('ERR_UNSUPPORTED', `${name} cannot be read now: ${cause}`, { cause });
    }
  }
  return undefined;
}
