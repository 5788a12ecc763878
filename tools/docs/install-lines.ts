/**
 * Finds the install commands in the docs. `npm run repository` runs this file, which updates them with the
 * repository URL from package.json.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { findRoot } from '../tidy/source-tree.ts';

/**
 * Matches the URL in an install command. npm 12 needs the flag to install from git; older versions ignore
 * it.
 */
const INSTALL_URL = /(?<=^npm install --allow-git=root )\S+/gm;

interface Page {
  readonly path: string;
  readonly text: string;
  /** The text with the repository URL from package.json. */
  readonly updatedText: string;
}

export function installPages(): Page[] {
  const root = findRoot(dirname(fileURLToPath(import.meta.url)));
  const { repository } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  return ['README.md', 'docs/start/install.md'].map((name) => {
    const path = join(root, name);
    const text = readFileSync(path, 'utf8');
    if (text.search(INSTALL_URL) < 0)
      throw new Error(`the page has no install command: path=${path}`);
    return { path, text, updatedText: text.replace(INSTALL_URL, repository.url) };
  });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const { path, updatedText } of installPages()) writeFileSync(path, updatedText);
}
