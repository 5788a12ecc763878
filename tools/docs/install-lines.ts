/** The lines of the documentation that install: `npm run repository` writes the one of package.json there. */
import { readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { findRoot } from '../tidy/source-tree.ts';

/** From npm 12 on, packages come from git only if the flag says so; older ones ignore it. */
const INSTALLS = /(?<=^npm install --allow-git=root )\S+/gm;

interface Page {
  readonly path: string;
  readonly text: string;
  /** The text with the repository of package.json. */
  readonly right: string;
}

export function installPages(): Page[] {
  const root = findRoot(dirname(fileURLToPath(import.meta.url)));
  const { repository } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  return ['README.md', 'docs/start/install.md'].map((name) => {
    const path = join(root, name);
    const text = readFileSync(path, 'utf8');
    if (text.search(INSTALLS) < 0) throw new Error(`a line that installs is missing: ${path}`);
    return { path, text, right: text.replace(INSTALLS, repository.url) };
  });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const { path, right } of installPages()) writeFileSync(path, right);
}
