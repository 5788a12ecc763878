/** Checks on the import graph: direction, layering, cycles, test-only packages and unreachable files. */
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

/**
 * The top-level folders in dependency order. A folder may import only from itself and from earlier folders.
 */
export const FOLDERS = [
  'common',
  'shared-memory',
  'actors',
  'runtime',
  'tango-objects',
  'tools',
  'adapters',
  'bench',
  'cli',
  'examples',
] as const;
/** Examples are written like user programs, so they may import only the public API. */
const EXAMPLES = 'examples/';
/**
 * Adapters may import the library only through index.ts. The build bundles the library into that file, so
 * any other import would load a second copy of its classes.
 */
const ADAPTERS = 'adapters/';
const INDEX = 'index.ts';
/** This test is exempt from the order of FOLDERS, so no other file may import it. */
const TIDY_TEST = 'tools/tidy/tidy.test.ts';
const TEST_PACKAGES: ReadonlySet<string> = new Set(['@sinonjs', 'fast-check', 'tinypool', 'uvu']);
/** The folders that may import test-only packages. */
const TEST_FOLDERS: readonly string[] = [
  'adapters/testing/',
  'bench/',
  'cli/',
  'tools/',
  'tango-objects/testing/',
  'runtime/cluster/testing/',
];
/**
 * Files that are in use although no source file imports them. isEntryPoint() adds tests, workers,
 * benchmarks and examples.
 */
const ENTRY_POINTS: ReadonlySet<string> = new Set([
  INDEX,
  'cli/tangolog.ts',
  'tools/build/join.ts',
  'tools/test-runner/run-tests.ts',
]);

/** Checks that every relative import names an existing file, and follows the order of FOLDERS. */
export function* checkImportDirection(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    if (path === TIDY_TEST) continue;
    const rank = rankOf(path);
    if (rank < 0) {
      const instead = `use one of ${FOLDERS.join(', ')}`;
      yield { path, line: 1, what: 'a source file outside the known folders', instead };
      continue;
    }
    for (const { specifier, line } of importsOf(textOf(tree, path))) {
      const target = resolve(path, specifier);
      if (target === undefined) continue;
      if (path.startsWith(EXAMPLES) && target !== INDEX) {
        const instead = `use only the exports of ${INDEX}, as a user would`;
        yield { path, line, what: `imports ${target} into an example`, instead };
      } else if (isAdapter(path) && target !== INDEX && !target.startsWith(ADAPTERS)) {
        const instead = `use what ${INDEX} exports`;
        yield { path, line, what: `imports ${target} into an adapter`, instead };
      } else if (rankOf(target) > rank || target === TIDY_TEST) {
        const instead = `use only folders further left in ${FOLDERS.join(' ← ')}`;
        yield { path, line, what: `imports ${target} from a higher layer`, instead };
      } else if (!tree.has(target)) {
        const instead = 'use the path of a source file, with .ts';
        yield { path, line, what: `imports ${target}, which does not exist`, instead };
      }
    }
  }
}

/** The paths whose files run in a user's process, except for tests and test helpers. */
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

/** Checks that production code imports no test helpers. */
export function* checkNoTestImports(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree).filter(isProduct)) {
    for (const { specifier, line } of importsOf(textOf(tree, path))) {
      const target = resolve(path, specifier);
      if (target === undefined || !target.includes('/testing/')) continue;
      const what = `imports ${target} into the product`;
      yield { path, line, what, instead: 'use it in tests, or move it out of testing/' };
    }
  }
}

/**
 * The layers of runtime/ in dependency order. A file may import only from its own layer and from earlier
 * layers.
 */
const LAYERS = [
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
  'runtime/store/',
  'runtime/journal/',
  'runtime/processes/',
  'runtime/cluster/',
  'runtime/stats/',
  'runtime/backends/',
  'runtime/dashboard/',
  'runtime/',
  'runtime/simulation/',
] as const;
const OBJECTS = 'runtime/objects/';
/** The only file through which the object layers may import the rest of the runtime. */
const OBJECTS_LOG = 'runtime/objects/records/log.ts';

/** Checks the layer order of runtime/, and that the object layers reach the rest only through OBJECTS_LOG. */
export function* checkLayers(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree).filter(isProduct)) {
    if (!path.startsWith('runtime/')) continue;
    for (const { specifier, line } of importsOf(textOf(tree, path))) {
      const target = resolve(path, specifier);
      if (!target?.startsWith('runtime/')) continue;
      const what = `imports ${target} into ${layerOf(path)}`;
      const isFromObjects = path.startsWith(OBJECTS) && path !== OBJECTS_LOG;
      if (isFromObjects && !target.startsWith(OBJECTS)) {
        yield { path, line, what, instead: `use ${OBJECTS_LOG}` };
      } else if (LAYERS.indexOf(layerOf(target)) > LAYERS.indexOf(layerOf(path))) {
        yield {
          path,
          line,
          what,
          instead: 'use only earlier layers (see tools/tidy/import-checks.ts)',
        };
      }
    }
  }
}

function layerOf(path: string): (typeof LAYERS)[number] {
  // Pick the innermost matching layer.
  const layers = LAYERS.filter((layer) => path.startsWith(layer));
  return layers.reduce((inner, layer) => (layer.length > inner.length ? layer : inner));
}

/** Finds import cycles, including type-only cycles. Files in a cycle are effectively one module. */
export function checkCycles(tree: SourceTree): Finding[] {
  const imports = new Map<string, { target: string; line: number }[]>();
  for (const path of codePaths(tree)) {
    const targets = importsOf(textOf(tree, path)).flatMap(({ specifier, line }) => {
      const target = resolve(path, specifier);
      // A module may import its own type.
      const isOther = target !== undefined && target !== path && tree.has(target);
      return isOther ? [{ target, line }] : [];
    });
    imports.set(path, targets);
  }
  const findings: Finding[] = [];
  const finished = new Set<string>();
  const stack: string[] = [];
  const visit = (path: string): void => {
    stack.push(path);
    for (const { target, line } of imports.get(path) ?? []) {
      const from = stack.indexOf(target);
      if (from >= 0) {
        const what = `an import cycle: ${[...stack.slice(from), target].join(' → ')}`;
        findings.push({ path, line, what, instead: 'use a separate file for the shared parts' });
      } else if (!finished.has(target)) visit(target);
    }
    stack.pop();
    finished.add(path);
  };
  for (const path of imports.keys()) if (!finished.has(path)) visit(path);
  return findings;
}

/** Checks that index.ts contains only re-exports. */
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

/** Checks that only tests and the files in TEST_FOLDERS import TEST_PACKAGES. */
export function* checkTestPackages(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    if (isTest(path) || TEST_FOLDERS.some((folder) => path.startsWith(folder))) continue;
    for (const { specifier, line } of importsOf(textOf(tree, path))) {
      const name = specifier.split('/', 1)[0];
      if (!TEST_PACKAGES.has(name)) continue;
      const instead = `use it in ${TEST_FOLDERS.join(', ')} or a *.test.ts file`;
      yield { path, line, what: `imports ${name}, a test-only package`, instead };
    }
  }
}

/**
 * Finds files that no entry point reaches through imports, including files imported only by other dead
 * files.
 */
export function checkDeadFiles(tree: SourceTree): Finding[] {
  const paths = codePaths(tree);
  const reached = new Set<string>();
  const waiting = paths.filter(isEntryPoint);
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    if (reached.has(path)) continue;
    reached.add(path);
    for (const { specifier } of importsOf(textOf(tree, path))) {
      const target = resolve(path, specifier);
      if (target !== undefined && tree.has(target)) waiting.push(target);
    }
  }
  const what = 'a dead file: no entry point, worker, test or benchmark imports it';
  return paths
    .filter((path) => !reached.has(path))
    .map((path) => ({ path, line: 1, what, instead: 'use it or delete it' }));
}

function isEntryPoint(path: string): boolean {
  if (ENTRY_POINTS.has(path) || path.startsWith(EXAMPLES)) return true;
  return isTest(path) || isWorker(path) || path.endsWith('.bench.ts');
}

/** Returns the path's index in the dependency order, or -1 if it is outside the known folders. */
function rankOf(path: string): number {
  // index.ts may import every library folder, and only adapters/ and later folders may import index.ts.
  if (path === INDEX) return FOLDERS.indexOf('adapters') - 0.5;
  return FOLDERS.findIndex((folder) => path.startsWith(`${folder}/`));
}

/** Resolves a relative specifier to a path. Returns undefined for a package. */
function resolve(path: string, specifier: string): string | undefined {
  if (!specifier.startsWith('.')) return undefined;
  return posix.normalize(posix.join(posix.dirname(path), specifier));
}

function textOf(tree: SourceTree, path: string): string {
  return tree.get(path) ?? '';
}
