/**
 * The rules of STYLE.md that Biome cannot check. Each check returns its findings as `path:line: problem`.
 * biome.jsonc has the rules for cycles, layers, `Atomics`, timers and sizes.
 */
import { posix } from 'node:path';
import { importsOf, type SourceTree, withoutComments } from './source-tree.ts';

/** A pattern that must not occur in the files whose paths match `paths`. */
interface TextRule {
  readonly paths: RegExp;
  readonly pattern: RegExp;
  readonly problem: string;
  readonly skipsComments?: boolean;
}

const TEXT_RULES: readonly TextRule[] = [
  { paths: /\.ts$/, pattern: /^.{111}/gm, problem: 'The line is longer than 110 columns.' },
  {
    paths: /^(?!tools\/tidy\/).*\.ts$/,
    pattern: /\b(?:TODO|FIXME|XXX)\b|\.only\(/g,
    problem: 'Finish the work, and remove the marker.',
  },
  {
    // The excluded files have result names, which cannot be reworded.
    paths: /^(?!bench\/experiments\/(?:faults\/waits|objects\/dashboard)\.)/,
    pattern: /(?<!")\b(?:(?:no|any|some|every)body|who(?:ever)|those[\s*/]+who|who[\s*/]+asks)\b/gi,
    problem: 'Name the thread, process or caller that is meant.',
  },
  {
    paths: /^(?!runtime\/log\/trims\.ts$|.*\.test\.ts$).*\.ts$/,
    pattern: /\.raiseTrimMark\(/g,
    problem: 'Only runtime/log/trims.ts raises a trim mark. Call one of its functions.',
    skipsComments: true,
  },
  {
    paths:
      /^(?!.*(?:\.test\.|\/testing\/))(?:shared-memory|actors|runtime|tango-objects|adapters)\/.*\.ts$/,
    pattern: /\b(?:new|instanceof) Date\b|(?<!globalThis\.)\bDate\.\w|\.(?:getTime|toISOString)\(/g,
    problem: 'Use common/dates.ts, because a test may replace Date and its methods.',
    skipsComments: true,
  },
];

// `new Date(time)` does not read the clock, and a method named setTimeout is not the global timer.
const CLOCK = /\b(?:Date\.now|clockMs|systemMs|performance\.now|new (?:Real)?Date\b(?!\([^)]))/;
const TIMER = /(?<![\w.#])set(?:Timeout|Interval|Immediate)\b/;
const AMBIENT_EFFECTS: TextRule = {
  paths:
    /^(?!.*(?:\.test\.|-worker\.|\/testing\/))(?:shared-memory|actors|runtime|tango-objects)\/.*\.ts$/,
  pattern: new RegExp(`${CLOCK.source}|${TIMER.source}|Math\\.random|from 'node:fs`, 'g'),
  problem: 'Use the clock, timers, randomness or storage that is passed to the constructor.',
  skipsComments: true,
};

/** Matches the start of a missing argument, a string, an object or a class. uvu checks none of these. */
const ACCEPTS_ANY_ERROR = /^\s*(?:[)'"`{]|(?:undefined|(?:\w+\.)*[A-Z][a-z]\w*)\s*[,)])/;
/** Matches a comment, a string, a bracket or a comma. */
const TOKEN = /\/\/.*|(['"`])(?:\\.|(?!\1)[^\\])*\1|[()[\]{},]/g;

const RULES_PAGE = 'docs/internals/protocol.md';
const LINK = /\]\((?![a-z]+:)([^)#\s]*\.md|)(?:#([^)\s]+))?\)/g;
const HEADING = /^#+ (.+)$/gm;
/** The files that are in use although no source file imports them. */
const ENTRY_POINT =
  /^examples\/|^tools\/build\/|(?:^index|\/tangolog|\/report\/page|\/run-tests|\.test|\.bench|-worker)\.ts$/;

export function checkText(tree: SourceTree): string[] {
  return [...TEXT_RULES.flatMap((rule) => applyRule(tree, rule)), ...checkExpectedErrors(tree)];
}

/** Checks that library code has its effects injected, except in the `allowed` files, which must exist. */
export function checkAmbientEffects(tree: SourceTree, allowed: ReadonlySet<string>): string[] {
  const missing = [...allowed].filter((path) => !tree.has(path));
  return [
    ...applyRule(new Map([...tree].filter(([path]) => !allowed.has(path))), AMBIENT_EFFECTS),
    ...missing.map((path) => `${path}:1: The file does not exist. Remove it from the exceptions.`),
  ];
}

/** Finds the calls of uvu's `assert.throws` that accept any error. */
function* checkExpectedErrors(tree: SourceTree): Iterable<string> {
  for (const [path, text] of tree) {
    if (!/^import .* from 'uvu\/assert'/m.test(text) || path.startsWith('tools/tidy/')) continue;
    for (const { 0: call, index } of text.matchAll(/\bassert\.throws\(/g)) {
      if (ACCEPTS_ANY_ERROR.test(afterFirstArgument(text.slice(index + call.length))))
        yield `${path}:${lineAt(text, index)}: Match the error with a regular expression or a predicate.`;
    }
  }
}

/** Checks that every link to a page, and every rule cited as in `protocol.md#token, #trim`, exists. */
export function* checkLinks(tree: SourceTree): Iterable<string> {
  const rules = anchorsOf(tree.get(RULES_PAGE) ?? '');
  for (const [path, text] of tree) {
    if (path.endsWith('.md')) {
      for (const { 0: link, 1: to, 2: anchor, index } of text.matchAll(LINK)) {
        const page = tree.get(to === '' ? path : posix.join(posix.dirname(path), to));
        if (page === undefined || (anchor !== undefined && !anchorsOf(page).has(anchor)))
          yield `${path}:${lineAt(text, index)}: The link ${link.slice(1)} is broken.`;
      }
    } else if (!path.startsWith('tools/tidy/')) {
      for (const { 1: cited, index } of text.matchAll(/\bprotocol\.md#([\w-]+(?:, #[\w-]+)*)/g)) {
        for (const rule of cited.split(', #').filter((one) => !rules.has(one)))
          yield `${path}:${lineAt(text, index)}: ${RULES_PAGE} has no rule ${rule}.`;
      }
    }
  }
}

/** Finds the files that no entry point reaches through imports, and top-level folders without a README. */
export function checkFiles(tree: SourceTree): string[] {
  const sources = [...tree.keys()].filter((path) => path.endsWith('.ts'));
  const reached = new Set(sources.filter((path) => ENTRY_POINT.test(path)));
  for (const path of reached) {
    for (const specifier of importsOf(tree.get(path) ?? ''))
      reached.add(posix.join(posix.dirname(path), specifier));
  }
  const nested = sources.filter((path) => path.includes('/'));
  const readmes = new Set(nested.map((path) => `${path.split('/')[0]}/README.md`));
  return [
    ...sources.filter((path) => !reached.has(path)).map((path) => `${path}:1: The file is unused.`),
    ...[...readmes]
      .filter((path) => !tree.has(path))
      .map((path) => `${path}:1: The file is missing.`),
  ];
}

function applyRule(tree: SourceTree, rule: TextRule): string[] {
  return [...tree].flatMap(([path, whole]) => {
    if (!rule.paths.test(path)) return [];
    const text = rule.skipsComments ? withoutComments(whole) : whole;
    const matches = [...text.matchAll(rule.pattern)];
    return matches.map(({ index }) => `${path}:${lineAt(text, index)}: ${rule.problem}`);
  });
}

/** Returns what follows the first argument and its comma, given the text from the start of that argument. */
function afterFirstArgument(text: string): string {
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (token === ',' && depth === 0) return text.slice(index + 1);
    if ('([{'.includes(token)) depth++;
    else if (')]}'.includes(token) && depth-- === 0) return text.slice(index);
  }
  return '';
}

function lineAt(text: string, index: number): number {
  return text.slice(0, index).split('\n').length;
}

/** Returns the anchors of a page's headings, as GitHub generates them. */
function anchorsOf(page: string): Set<string> {
  const headings = Array.from(page.matchAll(HEADING), ([, heading]) => heading);
  return new Set(
    headings.map((heading) => {
      const text = heading.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').toLowerCase();
      return text.replace(/[^\p{L}\p{N}_ -]/gu, '').replaceAll(' ', '-');
    }),
  );
}
