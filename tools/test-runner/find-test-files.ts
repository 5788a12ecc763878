/** Finds the compiled test files under a folder, and groups the files that can share a process. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const TEST_FILE = /\.test\.[jt]s$/;
/** `fixtures` holds deliberately broken test files. They still run if that folder is named explicitly. */
const SKIPPED_FOLDERS: ReadonlySet<string> = new Set(['node_modules', 'fixtures', '.git']);

/**
 * The scheduling order. The longest files start first, so that no core is idle while the last file runs:
 * tests that take minutes in the long run, then tests that start processes, then integration tests, then
 * the rest.
 */
const LONGEST_FIRST = [
  /(?:exploration|stress|simulation|process-kills|etcd-faults|mutants|anomalies|testing\/jobs)\b/,
  /\/(?:docs|package|released|bench|cli|cluster|pool)\//,
  /\/testing\//,
  /./,
];

/** Matches the source of a test that measures its process or changes it permanently. */
const NEEDS_OWN_PROCESS =
  /heapBytes|(?:memory|cpu)Usage|\/proc\/self|node:(?:inspector|test)|fake-timers|^process\.|process\.on\(/m;
/** Matches the source of a test that changes the table threshold of its process. */
const LOWERS_THRESHOLD = /setTableThreshold/;

/**
 * Returns the test files whose paths below `folder` contain `filter`, in the order of LONGEST_FIRST. The
 * paths are absolute if `folder` is.
 */
export function findTestFiles(folder: string, filter = ''): string[] {
  const found: string[] = [];
  const visit = (path: string): void => {
    for (const entry of readdirSync(path, { withFileTypes: true })) {
      const child = join(path, entry.name);
      if (entry.isDirectory()) {
        if (!SKIPPED_FOLDERS.has(entry.name)) visit(child);
      } else if (TEST_FILE.test(entry.name) && child.slice(folder.length).includes(filter)) {
        found.push(child);
      }
    }
  };
  visit(folder);
  const rank = (path: string): number =>
    LONGEST_FIRST.findIndex((kind) => kind.test(path.slice(folder.length)));
  return found.sort().sort((a, b) => rank(a) - rank(b));
}

/** Groups up to `size` files per process. Adjacent files are grouped because they load the same modules. */
export function groupFiles(files: readonly string[], size: number): string[][] {
  const groups: string[][] = [];
  let shared: string[] = [];
  for (const file of files) {
    const source = readFileSync(file, 'utf8');
    if (NEEDS_OWN_PROCESS.test(source) || LOWERS_THRESHOLD.test(source)) groups.push([file]);
    else if (shared.push(file) === 1) groups.push(shared);
    if (shared.length >= size) shared = [];
  }
  return groups;
}
