/**
 * Extracts runnable programs from a Markdown page. Every `js` or `ts` fence is a program. An HTML comment
 * directly above a fence holds setup code, which readers of the page do not see:
 *
 *     <!-- const users = await tango.map('users'); -->
 *     ```js
 *     await users.set(1, { city: 'Rome' });
 *     console.log(users.get(1));    // { city: 'Rome' }
 *     ```
 *
 * If a program neither imports from 'tangolog' (a subpath does not count) nor calls `require`, the main
 * exports are imported for it. It then also gets an open log named `tango`, unless it declares that variable.
 *
 * A comment after a `console.log` call is a claim: a line that the program must print. In a claim, `…`
 * matches any text. A `//` line in the setup code adds another claim, which must be printed after the claims
 * in the fence.
 *
 * A first line such as `// tasks.mjs` names the program's file. A file that another program of the page
 * loads is not run separately.
 *
 * These marks may follow the language of a fence:
 *
 *  - `endless`: the program never exits, like a server or a change feed.
 *  - `joined`: fences with this mark and the same first line form one program.
 */
export interface Program {
  /** The line number of the opening fence, counted from 1. */
  readonly line: number;
  /** The file name, such as `tasks.mjs`, `line-12.mjs` or `line-12.mts`. */
  readonly name: string;
  /** The source code, padded so that line numbers in errors match the page. */
  readonly text: string;
  /** The lines that the program must print, in this order. It may print other lines too. */
  readonly claims: readonly string[];
  /** If true, the test kills the program once it has printed all its claims. */
  readonly isEndless: boolean;
}

/** Matches a claim in the setup code. */
const SETUP_CLAIM = /^ *\/\/ (.+)\n?/gm;
const FENCE = /^(?:<!--((?:(?!-->)[\s\S])*)-->\n)?```(\S+)(.*)\n([\s\S]*?)^```$/gm;
const FILE_NAME = /^\/\/ ([\w-]+\.[cm]?[jt]s)\n/;
const CLAIM = /\bconsole\.log\(.*\);? *\/\/ (.+)$/gm;

export function programsOf(page: string): Program[] {
  const programs: Program[] = [];
  /** Maps the first line of each `joined` program to its index in `programs`. */
  const joinedIndexes = new Map<string, number>();
  for (const match of page.matchAll(FENCE)) {
    const [all, setupComment = '', language, marks, body] = match;
    if (language !== 'js' && language !== 'ts') continue;
    const start = match.index + all.length - body.length - '```'.length;
    const line = page.slice(0, start).split('\n').length - 1;
    const setup = setupComment
      .replace(SETUP_CLAIM, '')
      .trim()
      .replace(/\s*\n\s*/g, ' ');
    const claims = [...body.matchAll(CLAIM), ...setupComment.matchAll(SETUP_CLAIM)].map(
      ([, claim]) => claim.trim(),
    );
    if (marks.includes(' joined')) {
      const [label] = body.split('\n');
      const at = joinedIndexes.get(label);
      if (at !== undefined) {
        const before = programs[at];
        const gap = '\n'.repeat(line + 1 - before.text.split('\n').length);
        const text = `${before.text}${setup}${gap}${body}`;
        programs[at] = { ...before, text, claims: [...before.claims, ...claims] };
        continue;
      }
      joinedIndexes.set(label, programs.length);
    }
    programs.push({
      line,
      name: FILE_NAME.exec(body)?.[1] ?? `line-${line}.m${language}`,
      text: `${preambleOf(setup, body)}${'\n'.repeat(line)}${body}`,
      claims,
      isEndless: marks.includes(' endless'),
    });
  }
  return programs;
}

/** Returns the programs that no other program loads. */
export function runnable(programs: readonly Program[]): Program[] {
  const isLoaded = ({ name }: Program): boolean =>
    programs.some(({ text }) => text.includes(`'./${name.replace(/\.[cm]?[jt]s$/, '')}.`));
  return programs.filter((program) => !isLoaded(program));
}

/** Returns the imports and the setup code of a program, as a single line. */
function preambleOf(setup: string, body: string): string {
  const written = `${setup}\n${body}`;
  if (/\bfrom 'tangolog'|\brequire\(/.test(written)) return setup;
  const names = "import { attach, open, TangoError, TangoObject } from 'tangolog';";
  const opens = /\b(?:const|let|using) tango\b/.test(written) ? '' : ' const tango = await open();';
  return `${names}${opens} ${setup}`;
}

/** Returns the first claim that is missing from the output. Claims must match whole lines, in order. */
export function unmetClaim(claims: readonly string[], output: string): string | undefined {
  const lines = output.split('\n');
  return claims.find((claim) => {
    const parts = claim.split('…').map(RegExp.escape);
    const whole = new RegExp(`^${parts.join('.*')}$`);
    const at = lines.findIndex((line) => whole.test(line));
    lines.splice(0, at + 1);
    return at < 0;
  });
}

/** Matches a quoted address with etcd's client port. */
const ETCD_MEMBER = /'[\w.-]+:2379'/g;
const ADDRESS = /\b\d+(?:\.\d+){3}\b|\b[a-z]+:\/\/[^/'"`\s]+|'[\w.-]+:\d+'/g;
const LOOPBACK = /^(?:[a-z]+:\/\/|')?(?:127\.0\.0\.1|localhost)\b/;

/** Returns true if the program contains etcd endpoints. */
export function needsEtcd({ text }: Program): boolean {
  return text.search(ETCD_MEMBER) >= 0;
}

/**
 * Returns the program's text with its etcd endpoints replaced by `etcd`. Throws if the text still contains
 * the address of another machine: addresses in the docs are placeholders, and tests must not connect to
 * them.
 */
export function onThisMachine({ text }: Program, etcd: string): string {
  const local = text.replace(ETCD_MEMBER, `'${etcd}'`);
  const foreign = local.match(ADDRESS)?.find((address) => !LOOPBACK.test(address));
  if (foreign !== undefined) throw new Error(`the program names another machine: ${foreign}`);
  return local;
}
