/** Tidy checks over the graph of imports: direction, layout, circles, packages for tests only, dead files. */
import { posix } from 'node:path';
import {
  blank,
  codePaths,
  type Finding,
  importsOf,
  isTest,
  isWorker,
  type SourceTree,
} from './source-tree.ts';

/** A folder imports from itself and from those before it. */
export const FOLDERS = [
  'common',
  'shared-memory',
  'actors',
  'runtime',
  'tango-objects',
  'tools',
  'cli',
  'adapters',
  'bench',
  'examples',
] as const;
/** Programs as users write them: they know the public face alone. */
const EXAMPLES = 'examples/';
/** The build joins the library into index.js: any other import would load its classes a second time. */
const ADAPTERS = 'adapters/';
const INDEX = 'index.ts';
const TIDY = 'tools/tidy/tidy.test.ts';
const TEST_PACKAGES: ReadonlySet<string> = new Set(['@sinonjs', 'fast-check', 'tinypool', 'uvu']);
/** Whose files only tests import. */
const TEST_FOLDERS: readonly string[] = [
  'adapters/testing/',
  'bench/',
  'cli/',
  'tools/',
  'tango-objects/testing/',
  'runtime/cluster/testing/',
];
const ENTRIES: ReadonlySet<string> = new Set([
  INDEX,
  'bench/tangolog.ts',
  'tools/build/join.ts',
  'tools/test-runner/run-tests.ts',
]);

export function* checkImportDirection(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    if (path === TIDY) continue;
    const rank = rankOf(path);
    if (rank < 0) {
      const instead = `use one of ${FOLDERS.join(', ')}`;
      yield { path, line: 1, what: 'a source file outside the folders', instead };
      continue;
    }
    for (const { specifier, line } of importsOf(textOf(tree, path))) {
      const target = resolve(path, specifier);
      if (target === undefined) continue;
      if (path.startsWith(EXAMPLES) && target !== INDEX) {
        const instead = `use what ${INDEX} exports, as a user`;
        yield { path, line, what: `imports ${target} into an example`, instead };
      } else if (isAdapter(path) && target !== INDEX && !target.startsWith(ADAPTERS)) {
        const instead = `use what ${INDEX} exports`;
        yield { path, line, what: `imports ${target} into an adapter`, instead };
      } else if (rankOf(target) > rank || target === TIDY) {
        const instead = `use only what lies to the left in ${FOLDERS.join(' ← ')}`;
        yield { path, line, what: `imports ${target} against the direction`, instead };
      } else if (!tree.has(target)) {
        const instead = 'use the path of a source file, with .ts';
        yield { path, line, what: `imports ${target}, which does not exist`, instead };
      }
    }
  }
}

/** Whose files run in a user's process, but for tests and their apparatus. */
const PRODUCT: ReadonlySet<string> = new Set([
  INDEX,
  'common',
  'shared-memory',
  'actors',
  'runtime',
  'tango-objects',
  'adapters',
]);

function isAdapter(path: string): boolean {
  return path.startsWith(ADAPTERS) && isProduct(path);
}

function isProduct(path: string): boolean {
  return PRODUCT.has(path.split('/', 1)[0]) && !isTest(path) && !path.includes('/testing/');
}

/** What runs in a user's process takes nothing from what tests it. */
export function* checkTestingApart(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree).filter(isProduct)) {
    for (const { specifier, line } of importsOf(textOf(tree, path))) {
      const target = resolve(path, specifier);
      if (target === undefined || !target.includes('/testing/')) continue;
      const what = `imports ${target} into the product`;
      yield { path, line, what, instead: 'use it in tests, or move it out of testing/' };
    }
  }
}

/** The rooms of runtime/. A file imports from its own and from those before it. */
const ROOMS = [
  'runtime/log/',
  'runtime/recovery/',
  'runtime/objects/values/',
  'runtime/objects/records/',
  'runtime/objects/sessions/',
  'runtime/objects/base/',
  'runtime/objects/playback/',
  'runtime/objects/checkpoints/',
  'runtime/objects/changes/',
  'runtime/objects/hosting/',
  'runtime/objects/history/',
  'runtime/objects/',
  // The interface that etcd/ implements.
  'runtime/cluster/cluster-log.ts',
  'runtime/cluster/etcd/',
  'runtime/options/',
  'runtime/journal/',
  'runtime/cluster/',
  'runtime/stats/',
  'runtime/backends/',
  'runtime/dashboard/',
  'runtime/',
] as const;
const OBJECTS = 'runtime/objects/';
/** Names all that the objects need of the log. */
const OBJECTS_LOG = 'runtime/objects/records/log.ts';

/** The rooms are in one order, and the objects know the rest of the runtime through one file. */
export function* checkRooms(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree).filter(isProduct)) {
    if (!path.startsWith('runtime/')) continue;
    for (const { specifier, line } of importsOf(textOf(tree, path))) {
      const target = resolve(path, specifier);
      if (!target?.startsWith('runtime/')) continue;
      const what = `imports ${target} into ${roomOf(path)}`;
      const isFromObjects = path.startsWith(OBJECTS) && path !== OBJECTS_LOG;
      if (isFromObjects && !target.startsWith(OBJECTS)) {
        yield { path, line, what, instead: `use ${OBJECTS_LOG}` };
      } else if (ROOMS.indexOf(roomOf(target)) > ROOMS.indexOf(roomOf(path))) {
        yield { path, line, what, instead: 'use only the rooms before it (ROOMS)' };
      }
    }
  }
}

function roomOf(path: string): (typeof ROOMS)[number] {
  // The innermost folder that is a room.
  const rooms = ROOMS.filter((room) => path.startsWith(room));
  return rooms.reduce((inner, room) => (room.length > inner.length ? room : inner));
}

/** Files that import each other, be it types alone, are one file in several pieces. */
export function checkCircles(tree: SourceTree): Finding[] {
  const imports = new Map<string, { target: string; line: number }[]>();
  for (const path of codePaths(tree)) {
    const targets = importsOf(textOf(tree, path)).flatMap(({ specifier, line }) => {
      const target = resolve(path, specifier);
      // A module may name its own type.
      const isOther = target !== undefined && target !== path && tree.has(target);
      return isOther ? [{ target, line }] : [];
    });
    imports.set(path, targets);
  }
  const findings: Finding[] = [];
  const left = new Set<string>();
  const way: string[] = [];
  const visit = (path: string): void => {
    way.push(path);
    for (const { target, line } of imports.get(path) ?? []) {
      const from = way.indexOf(target);
      if (from >= 0) {
        const what = `a circle of imports: ${[...way.slice(from), target].join(' → ')}`;
        findings.push({ path, line, what, instead: 'use a file for what both need' });
      } else if (!left.has(target)) visit(target);
    }
    way.pop();
    left.add(path);
  };
  for (const path of imports.keys()) if (!left.has(path)) visit(path);
  return findings;
}

/** The public face holds no code of its own. */
export function checkIndex(tree: SourceTree): Finding[] {
  if (!tree.has(INDEX)) return [];
  const code = blank(textOf(tree, INDEX), 'comments');
  const reExport =
    /export\s+(?:type\s+)?(?:\*(?:\s+as\s+\w+)?|\{[^}]*\})\s*from\s*['"][^'"]+['"];?/g;
  const rest = code.replace(reExport, (found) => found.replace(/[^\n]/g, ' '));
  const lines = rest.split('\n');
  const line = lines.findIndex((text) => text.trim() !== '') + 1;
  if (line === 0) return [];
  const instead = "use only `export { … } from '…'` here";
  return [{ path: INDEX, line, what: `code in ${INDEX}`, instead }];
}

export function* checkTestPackages(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    if (isTest(path) || TEST_FOLDERS.some((folder) => path.startsWith(folder))) continue;
    for (const { specifier, line } of importsOf(textOf(tree, path))) {
      const name = specifier.split('/', 1)[0];
      if (!TEST_PACKAGES.has(name)) continue;
      const instead = `use it in ${TEST_FOLDERS.join(', ')} or a *.test.ts file`;
      yield { path, line, what: `imports ${name}, a package for tests`, instead };
    }
  }
}

/** A file that no entry reaches by imports is dead, even if another dead file imports it. */
export function checkDeadFiles(tree: SourceTree): Finding[] {
  const paths = codePaths(tree);
  const reached = new Set<string>();
  const waiting = paths.filter(isEntry);
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    if (reached.has(path)) continue;
    reached.add(path);
    for (const { specifier } of importsOf(textOf(tree, path))) {
      const target = resolve(path, specifier);
      if (target !== undefined && tree.has(target)) waiting.push(target);
    }
  }
  const what = 'a dead file: no entry, worker, test or bench reaches it by imports';
  return paths
    .filter((path) => !reached.has(path))
    .map((path) => ({ path, line: 1, what, instead: 'use it or delete it' }));
}

function isEntry(path: string): boolean {
  if (ENTRIES.has(path) || path.startsWith(EXAMPLES)) return true;
  return isTest(path) || isWorker(path) || path.endsWith('.bench.ts');
}

/** -1 for a path that is in none of the places a source file may be in. */
function rankOf(path: string): number {
  // The public face sees all the folders that a user needs; only those behind them may look at it.
  if (path === INDEX) return FOLDERS.indexOf('cli') - 0.5;
  return FOLDERS.findIndex((folder) => path.startsWith(`${folder}/`));
}

/** Undefined for a package. */
function resolve(path: string, specifier: string): string | undefined {
  if (!specifier.startsWith('.')) return undefined;
  return posix.normalize(posix.join(posix.dirname(path), specifier));
}

function textOf(tree: SourceTree, path: string): string {
  return tree.get(path) ?? '';
}
