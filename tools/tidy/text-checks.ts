/**
 * Checks on the text of each file: atomics, ambient effects, sizes, leftover markers, wording and READMEs.
 */
import { FOLDERS } from './import-checks.ts';
import {
  blank,
  codePaths,
  type Finding,
  importsOf,
  isTest,
  isWorker,
  lineAt,
  matchesIn,
  type SourceTree,
} from './source-tree.ts';

const LIBRARY_FOLDERS = ['common', 'shared-memory', 'actors', 'runtime', 'tango-objects'];

export const FILE_LINES_MAX = 450;
export const TEST_FILE_LINES_MAX = 700;
export const LINE_COLUMNS_MAX = 110;
export const FUNCTION_LINES_MAX = 80;

/** Checks that only shared-memory/ uses Atomics. All other code calls its methods. */
export function* checkAtomics(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    if (path.startsWith('shared-memory/')) continue;
    for (const { line } of matchesIn(tree.get(path) ?? '', /\bAtomics\s*\./g)) {
      const what = 'Atomics outside shared-memory/';
      yield { path, line, what, instead: 'use a method of a shared-memory/ type' };
    }
  }
}

// `new Date(time)` does not read the clock.
const CLOCK = /\bDate\.now\b|\bnew Date\b(?!\(\s*[^\s)])|\bperformance\.now\b|\bprocess\.hrtime\b/g;
// A method with the same name, such as on an injected clock, is not a global timer.
const TIMER = /(?<![\w$.#])(?:globalThis\.)?set(?:Timeout|Interval|Immediate)\b/g;
const RANDOM = /\bMath\.random\b/g;

/**
 * Checks that library code uses no ambient effects: the clock, timers, randomness and the file system must
 * be injected through constructors. Tests, worker entry points and the `allowed` files are exempt. In
 * shared-memory/, only the clock and timers are checked.
 */
export function* checkAmbientEffects(
  tree: SourceTree,
  allowed: ReadonlySet<string>,
): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    const folder = path.split('/', 1)[0];
    if (!LIBRARY_FOLDERS.includes(folder)) continue;
    if (isTest(path) || isWorker(path) || allowed.has(path) || path.startsWith('common/text/'))
      continue;
    const text = tree.get(path) ?? '';
    const isSharedMemory = folder === 'shared-memory';
    const idleFile = 'idle.ts, the only place where a thread sleeps';
    const injected = 'passed to the constructor';
    const forbidden: [RegExp, string][] = [
      [CLOCK, isSharedMemory ? idleFile : `the clock ${injected}`],
      [TIMER, isSharedMemory ? idleFile : `the timers ${injected}`],
    ];
    if (!isSharedMemory) forbidden.push([RANDOM, `the random source ${injected}`]);
    for (const [pattern, instead] of forbidden) {
      for (const { match, line } of matchesIn(text, pattern)) {
        yield { path, line, what: `ambient ${match[0]}`, instead: `use ${instead}` };
      }
    }
    if (isSharedMemory) continue;
    for (const { specifier, line } of importsOf(text)) {
      if (!/^(?:node:)?fs(?:\/|$)/.test(specifier)) continue;
      const instead = 'use the storage passed to the constructor';
      yield { path, line, what: `ambient ${specifier}`, instead };
    }
  }
}

const REAL_TIME = 'shared-memory/real-time.ts';
/** Globals that fake timers replace. They are allowed if the file imports the same name from REAL_TIME. */
const FAKEABLE_GLOBAL =
  /(?<![\w$.#])((?:set|clear)(?:Timeout|Interval|Immediate)|queueMicrotask|performance)\b/g;
/** Members of globals that fake timers affect. They are never allowed. */
const FAKEABLE_MEMBER = /\bprocess\.(?:nextTick|hrtime)\b|\bAbortSignal\.timeout\b/g;

/**
 * Checks that library code imports timers and clocks from real-time.ts, where a test framework's fakes
 * cannot replace them.
 */
export function* checkRealTime(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    const folder = path.split('/', 1)[0];
    if (!LIBRARY_FOLDERS.includes(folder)) continue;
    if (isTest(path) || /\/(?:testing|simulation|text)\//.test(path) || path === REAL_TIME)
      continue;
    const text = tree.get(path) ?? '';
    const [, imported = ''] = /import \{([^}]*)\} from '[^']*real-time\.ts'/.exec(text) ?? [];
    const real = new Set(imported.split(',').map((name) => name.trim()));
    const found: { name: string; line: number }[] = [];
    for (const { match, line } of matchesIn(text, FAKEABLE_GLOBAL)) {
      if (!real.has(match[0])) found.push({ name: match[0], line });
    }
    for (const { match, line } of matchesIn(text, FAKEABLE_MEMBER))
      found.push({ name: match[0], line });
    for (const { specifier, line } of importsOf(text)) {
      if (/^(?:node:)?timers(?:\/|$)/.test(specifier)) found.push({ name: specifier, line });
    }
    for (const { name, line } of found) {
      yield {
        path,
        line,
        what: `${name}, which fake timers replace`,
        instead: `use the export of ${REAL_TIME}`,
      };
    }
  }
}

/** Checks the lengths of files, lines and functions. */
export function* checkSizes(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    const text = tree.get(path) ?? '';
    const lines = text.replace(/\n$/, '').split('\n');
    const linesMax = isTest(path) ? TEST_FILE_LINES_MAX : FILE_LINES_MAX;
    const lineCount = lines.length - referenceLines(text);
    if (lineCount > linesMax) {
      const what = `a file of ${lineCount} lines`;
      yield { path, line: linesMax + 1, what, instead: `use at most ${linesMax}` };
    }
    for (const [index, { length }] of lines.entries()) {
      if (length <= LINE_COLUMNS_MAX) continue;
      const what = `a line of ${length} columns`;
      yield { path, line: index + 1, what, instead: `use at most ${LINE_COLUMNS_MAX}` };
    }
    for (const { line, length } of longFunctions(blank(text, 'comments and strings'))) {
      const what = `a function of ${length} lines`;
      yield { path, line, what, instead: `use at most ${FUNCTION_LINES_MAX}` };
    }
  }
}

/**
 * Counts the lines of doc comments with `@default`, `@example` or `@throws`, which do not count toward the
 * length of a file.
 */
function referenceLines(text: string): number {
  const comments = text.match(/\/\*\*[\s\S]*?\*\//g) ?? [];
  const reference = comments.filter((comment) => /@(?:default|example|throws)\b/.test(comment));
  return reference.reduce((sum, comment) => sum + comment.split('\n').length, 0);
}

const CONTROL = /^\s*(?:\} )?(?:if|else|for|while|do|switch|try|catch|finally|class|interface)\b/;
const FUNCTION_HEAD = /\bfunction\b.*\{$|=> \{$|^\s*(?!\})[\w #*<>,[\]]*\(.*\{$|^\s*\).*\{$/;

/**
 * Finds overlong functions by their indentation in formatted code. A function extends from the line that
 * opens its body to the next line with the same indentation that starts with a closing brace.
 */
function longFunctions(code: string): { line: number; length: number }[] {
  const lines = code.split('\n');
  const found: { line: number; length: number }[] = [];
  lines.forEach((head, start) => {
    if (!FUNCTION_HEAD.test(head) || CONTROL.test(head)) return;
    const indent = indentOf(head);
    if (head.trimStart().startsWith(')')) {
      // This line ends a multi-line header, which may belong to a control statement rather than a function.
      const opening = lines
        .slice(0, start)
        .findLast((line) => line.trim() && indentOf(line) === indent);
      if (opening !== undefined && CONTROL.test(opening)) return;
    }
    const rest = lines.slice(start + 1);
    const body = rest.findIndex((line) => indentOf(line) === indent && line[indent] === '}');
    const length = body + 2;
    if (body >= 0 && length > FUNCTION_LINES_MAX) found.push({ line: start + 1, length });
  });
  return found;
}

function indentOf(line: string): number {
  return line.length - line.trimStart().length;
}

/** Finds markers of unfinished work, and tests that are skipped or exclude other tests. */
export function* checkMarkers(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    // The tidy checks and their tests have to spell out the markers.
    if (path.startsWith('tools/tidy/')) continue;
    const text = tree.get(path) ?? '';
    for (const match of text.matchAll(/\b(?:TODO|FIXME|XXX)\b/g)) {
      const line = lineAt(text, match.index);
      const instead = 'use a comment on the current behaviour, or finish the work';
      yield { path, line, what: `the marker ${match[0]}`, instead };
    }
    if (!isTest(path)) continue;
    for (const { match, line } of matchesIn(text, /\.(?:only|skip)\(/g)) {
      const what = `a skipped or exclusive test: ${match[0]})`;
      yield { path, line, what, instead: 'use a plain test' };
    }
  }
}

/**
 * Forbids top-level await in worker entry points. Terminating a thread just as such a module starts crashes
 * the whole process (V8 11.3 in Node 20: `Check failed: (location_) != nullptr` in ExecuteAsyncModule).
 */
export function* checkWorkerEntries(tree: SourceTree): Iterable<Finding> {
  for (const path of codePaths(tree)) {
    // The workers of the test runner run as child processes, which are not terminated the way threads are.
    if (!/-worker\.ts$/.test(path) || path.startsWith('tools/test-runner/')) continue;
    for (const { line } of matchesIn(
      tree.get(path) ?? '',
      /^(?!async |export async )\S.*\bawait\b/gm,
    )) {
      const what = 'a top-level await in a worker entry point';
      yield { path, line, what, instead: 'use an async function and call it' };
    }
  }
}

const RULES = 'docs/internals/protocol.md';

/** Checks that every protocol rule that a comment cites, as in `protocol.md#token, #trim`, exists. */
export function* checkCitedRules(tree: SourceTree): Iterable<Finding> {
  const headings = (tree.get(RULES) ?? '').matchAll(/^## (.+)$/gm);
  const rules = new Set(Array.from(headings, ([, heading]) => heading));
  for (const path of codePaths(tree)) {
    if (path.startsWith('tools/tidy/')) continue;
    const text = tree.get(path) ?? '';
    for (const match of text.matchAll(/\bprotocol\.md(#[\w-]+(?:, #[\w-]+)*)/g)) {
      for (const rule of match[1].split(', ').map((anchor) => anchor.slice(1))) {
        if (rules.has(rule)) continue;
        const line = lineAt(text, match.index);
        const instead = `use a heading of ${RULES}`;
        yield {
          path,
          line,
          what: `cites the rule ${rule}, which does not exist`,
          instead,
        };
      }
    }
  }
}

/** Words that leave unclear which thread, process or caller is meant. */
const VAGUE =
  /(?<!")\b(?:(?:no|any|some|every)body|who(?:ever)|those[\s*/]+who|who[\s*/]+asks)\b/gi;

/**
 * Finds vague words in sources, tests and docs. A word in double quotes is a mention, and is allowed.
 *
 * @param except Matches the paths to skip.
 */
export function* checkWords(tree: SourceTree, except: RegExp): Iterable<Finding> {
  for (const [path, text] of tree) {
    if (except.test(path)) continue;
    for (const { 0: word, index } of text.matchAll(VAGUE)) {
      const what = `the vague word "${word.replace(/[\s*/]+/g, ' ')}"`;
      const instead = 'use what is meant: the writer, another thread, the caller';
      yield { path, line: lineAt(text, index), what, instead };
    }
  }
}

/** Checks that every top-level folder has a README. */
export function checkReadmes(tree: SourceTree): Finding[] {
  const paths = codePaths(tree);
  return FOLDERS.filter(
    (folder) =>
      !tree.has(`${folder}/README.md`) && paths.some((path) => path.startsWith(`${folder}/`)),
  ).map((folder) => ({
    path: `${folder}/README.md`,
    line: 1,
    what: `${folder}/ has no README.md`,
    instead: 'use a README to describe what belongs there',
  }));
}
