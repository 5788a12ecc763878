/**
 * The input of the tidy checks: a map from path to text. This module also blanks out comments and strings,
 * so that a check matches only code.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';

/** Paths are relative to the root, and use `/` as the separator. */
export type SourceTree = ReadonlyMap<string, string>;

/** A violation of a rule. */
export interface Finding {
  readonly path: string;
  /** The line number, starting at 1. */
  readonly line: number;
  /** Describes the violation. */
  readonly what: string;
  /** Says what to do instead. */
  readonly instead: string;
}

export interface Import {
  readonly specifier: string;
  readonly line: number;
}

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

export function formatFinding({ path, line, what, instead }: Finding): string {
  return `${path}:${line}: ${what}, ${instead}`;
}

export function isTest(path: string): boolean {
  return path.endsWith('.test.ts');
}

export function isWorker(path: string): boolean {
  return path.endsWith('-worker.ts');
}

export function codePaths(tree: SourceTree): string[] {
  return [...tree.keys()].filter((path) => path.endsWith('.ts')).sort();
}

/** Yields the matches of a global pattern in the code, ignoring comments and strings. */
export function* matchesIn(
  text: string,
  pattern: RegExp,
): Iterable<{ readonly match: RegExpMatchArray; readonly line: number }> {
  const code = blank(text, 'comments and strings');
  for (const match of code.matchAll(pattern)) yield { match, line: lineAt(code, match.index) };
}

export function lineAt(text: string, index: number): number {
  let line = 1;
  for (let at = text.indexOf('\n'); at >= 0 && at < index; at = text.indexOf('\n', at + 1)) line++;
  return line;
}

/** The lookbehind excludes calls such as Buffer.from('…'). */
const IMPORT = /(?<!\.)\b(?:from|import\s*\(?)\s*(['"])([^'"\n]+)\1/g;

/** Returns the static imports, dynamic imports and re-exports of a file. */
export function importsOf(text: string): Import[] {
  const code = blank(text, 'comments and strings');
  const withStrings = blank(text, 'comments');
  const imports: Import[] = [];
  for (const match of withStrings.matchAll(IMPORT)) {
    // A keyword inside a string is blank in `code`.
    if (code[match.index] === ' ') continue;
    imports.push({ specifier: match[2], line: lineAt(text, match.index) });
  }
  return imports;
}

/** Matches comments, the three kinds of string, and regular expressions. A division may match too. */
const TOKEN = [
  /\/\/[^\n]*/,
  /\/\*[\s\S]*?\*\//,
  /'(?:\\.|[^'\\\n])*'/,
  /"(?:\\.|[^"\\\n])*"/,
  /`(?:\\[\s\S]|[^`\\])*`/,
  /\/(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\[\n])+\/[dgimsuvy]*/,
]
  .map((pattern) => pattern.source)
  .join('|');

/**
 * Replaces comments, and optionally the contents of strings and regular expressions, with spaces. All other
 * characters and all lines keep their positions. This is not a full lexer, but it is sufficient for
 * formatted sources.
 */
export function blank(text: string, what: 'comments' | 'comments and strings'): string {
  const token = new RegExp(TOKEN, 'g');
  let result = '';
  let copied = 0;
  for (let match = token.exec(text); match !== null; match = token.exec(text)) {
    const found = match[0];
    const start = match.index;
    const comment = found.startsWith('//') || found.startsWith('/*');
    if (!comment && found.startsWith('/') && !startsRegExp(text.slice(0, start))) {
      // This is a division, so continue after the slash.
      token.lastIndex = start + 1;
      continue;
    }
    result += text.slice(copied, start);
    if (comment) result += toBlanks(found);
    else if (what === 'comments') result += found;
    else result += found[0] + blankTemplate(found.slice(1, -1)) + found[found.length - 1];
    copied = start + found.length;
  }
  return result + text.slice(copied);
}

/** A slash after a value is a division. Anywhere else, it starts a regular expression. */
function startsRegExp(before: string): boolean {
  const end = before.trimEnd();
  return !/[\w$)\]]$/.test(end) || /\b(?:return|typeof|case|of|in)$/.test(end);
}

/**
 * Blanks a template literal except for its `${…}` expressions. One level of nesting is enough for these
 * sources.
 */
function blankTemplate(contents: string): string {
  return contents
    .split(/(\$\{[^{}]*\})/)
    .map((part) => (part.startsWith('${') ? part : toBlanks(part)))
    .join('');
}

function toBlanks(text: string): string {
  return text.replace(/[^\n]/g, ' ');
}
