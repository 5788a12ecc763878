/** The sources and pages of the repository, as a map from path to text. */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';

/** Paths are relative to the root, and use `/` as the separator. */
export type SourceTree = ReadonlyMap<string, string>;

const SKIPPED_FOLDERS: ReadonlySet<string> = new Set(['node_modules', 'dist', 'coverage']);

/** Reads every .ts, .cts and .md file below `root`, except in hidden folders and SKIPPED_FOLDERS. */
export function readSourceTree(root: string): SourceTree {
  const tree = new Map<string, string>();
  const visit = (folder: string): void => {
    for (const entry of readdirSync(folder, { withFileTypes: true })) {
      const path = join(folder, entry.name);
      if (entry.isDirectory()) {
        if (!SKIPPED_FOLDERS.has(entry.name) && !entry.name.startsWith('.')) visit(path);
      } else if (/\.(c?ts|md)$/.test(entry.name)) {
        tree.set(relative(root, path).split(sep).join('/'), readFileSync(path, 'utf8'));
      }
    }
  };
  visit(root);
  return tree;
}

/** Returns the nearest folder at or above `start` that contains a file called `name`. */
export function findRoot(start: string, name = 'tsconfig.json'): string {
  for (let folder = start; ; folder = dirname(folder)) {
    if (readdirSync(folder).includes(name)) return folder;
    if (folder === dirname(folder)) throw new Error(`no folder above ${start} contains ${name}`);
  }
}

/** Returns the specifiers of the static imports, dynamic imports and re-exports of a file. */
export function importsOf(text: string): string[] {
  // The lookbehind excludes calls such as Buffer.from('…'), and words at the end of a string.
  const imports = /(?:from |import |import\(\s*)(?<![.'"`][\w (]*)(['"])([^'"\n]+)\1/g;
  return Array.from(withoutComments(text).matchAll(imports), (match) => match[2]);
}

/** Removes the text of the comments that begin a line. Every line keeps its number. */
export function withoutComments(text: string): string {
  return text.replace(/^ *(?:\/\*[\s\S]*?\*\/|\/\/.*)/gm, (comment) => comment.replace(/.+/g, ''));
}
