/** Finds the compiled test files below a folder, and those that can share a process. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const TEST_FILE = /\.test\.[jt]s$/;
/** `fixtures` holds test files that are broken on purpose; naming the folder itself still runs them. */
const SKIPPED_FOLDERS: ReadonlySet<string> = new Set(['node_modules', 'fixtures', '.git']);

/**
 * The longest files in front, so that no core is idle while the last one runs: first those that take minutes
 * in the long run, then folders whose tests start processes, then what is larger than a module.
 */
const LONGEST_FIRST = [
  /(?:exploration|stress|simulation|process-kills|etcd-faults|mutants|anomalies|testing\/jobs)\b/,
  /\/(?:docs|package|released|bench|cli|cluster|pool)\//,
  /\/testing\//,
  /./,
];

/** In the text of a file that measures its process, or changes it for good. */
const NEEDS_OWN_PROCESS =
  /heapBytes|(?:memory|cpu)Usage|\/proc\/self|node:(?:inspector|test)|fake-timers|^process\.|process\.on\(/m;

/** Absolute when `folder` is; only paths that contain `filter`. The longest come first. */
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
  const place = (path: string): number =>
    LONGEST_FIRST.findIndex((kind) => kind.test(path.slice(folder.length)));
  return found.sort().sort((a, b) => place(a) - place(b));
}

/** Up to `size` files for each process: neighbours, which load the same modules. */
export function groupFiles(files: readonly string[], size: number): string[][] {
  const groups: string[][] = [];
  let shared: string[] = [];
  for (const file of files) {
    if (NEEDS_OWN_PROCESS.test(readFileSync(file, 'utf8'))) groups.push([file]);
    else if (shared.push(file) === 1) groups.push(shared);
    if (shared.length >= size) shared = [];
  }
  return groups;
}
