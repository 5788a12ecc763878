/**
 * The programs of a page, as files that run. A fence of `js` or `ts` is a program, or a fragment that gets
 * its surroundings from an HTML comment right above it, which readers of the page do not see:
 *
 *     <!-- const users = await tango.map('users'); -->
 *     ```js
 *     await users.set(1, { city: 'Rome' });
 *     console.log(users.get(1));    // { city: 'Rome' }
 *     ```
 *
 * Where neither of the two imports tangolog, its names are there, and `tango` is an open log unless they
 * declare one. A comment behind a call of `console.log` claims its output, in which `…` stands for any text;
 * a line `// …` in the surroundings claims more. A first line such as `// tasks.mjs` names the file. If
 * another program of the page loads it, it runs there alone.
 *
 * Marks behind the language: `endless` is a program that goes on for ever, as a feed does; `node-22.12` one
 * that needs that version; `peer` one that needs another store, and is run by bench/stores/guides.test.ts.
 * Fences that are marked `joined` and have the same first line are one program.
 */
export interface Program {
  /** Of the opening fence, from 1. */
  readonly line: number;
  /** Of its file, such as `tasks.mjs`, `line-12.mjs` or `line-12.mts`. */
  readonly name: string;
  /** Each line has the number that it has on the page, so that errors point there. */
  readonly text: string;
  /** Lines that it prints, in this order, perhaps among others. */
  readonly claims: readonly string[];
  /** It is ended once it has printed what it claims. */
  readonly isEndless: boolean;
  /** Of Node, such as `22.12`. */
  readonly since: string;
  readonly needsPeer: boolean;
}

/** A line of the surroundings. */
const MORE_CLAIMS = /^ *\/\/ (.+)\n?/gm;
const FENCE = /^(?:<!--((?:(?!-->)[\s\S])*)-->\n)?```(\S+)(.*)\n([\s\S]*?)^```$/gm;
const FILE_NAME = /^\/\/ ([\w-]+\.[cm]?[jt]s)\n/;
const CLAIM = /\bconsole\.log\(.*\);? *\/\/ (.+)$/gm;

export function programsOf(page: string): Program[] {
  const programs: Program[] = [];
  /** The places in `programs` of those that are joined, by their first lines. */
  const begun = new Map<string, number>();
  for (const match of page.matchAll(FENCE)) {
    const [all, around = '', language, marks, body] = match;
    if (language !== 'js' && language !== 'ts') continue;
    const start = match.index + all.length - body.length - '```'.length;
    const line = page.slice(0, start).split('\n').length - 1;
    const hidden = around
      .replace(MORE_CLAIMS, '')
      .trim()
      .replace(/\s*\n\s*/g, ' ');
    const claims = [...body.matchAll(CLAIM), ...around.matchAll(MORE_CLAIMS)].map(([, claim]) =>
      claim.trim(),
    );
    if (marks.includes(' joined')) {
      const [label] = body.split('\n');
      const at = begun.get(label);
      if (at !== undefined) {
        const before = programs[at];
        const gap = '\n'.repeat(line + 1 - before.text.split('\n').length);
        const text = `${before.text}${hidden}${gap}${body}`;
        programs[at] = { ...before, text, claims: [...before.claims, ...claims] };
        continue;
      }
      begun.set(label, programs.length);
    }
    const needsPeer = marks.includes(' peer');
    programs.push({
      line,
      name: FILE_NAME.exec(body)?.[1] ?? `line-${line}.m${language}`,
      text: `${needsPeer ? hidden : surroundings(hidden, body)}${'\n'.repeat(line)}${body}`,
      claims,
      needsPeer,
      isEndless: marks.includes(' endless'),
      since: /(?<= node-)[\d.]+/.exec(marks)?.[0] ?? '0',
    });
  }
  return programs;
}

/** Those that no other program of the page loads, that need no peer, and that this version of Node runs. */
export function runnable(programs: readonly Program[]): Program[] {
  const isLoaded = ({ name }: Program): boolean =>
    programs.some(({ text }) => text.includes(`'./${name.replace(/\.m?ts$/, '')}.`));
  const isOld = ({ since }: Program): boolean =>
    since.localeCompare(process.versions.node, undefined, { numeric: true }) > 0;
  return programs.filter((program) => !isLoaded(program) && !isOld(program) && !program.needsPeer);
}

/** In one line. */
function surroundings(own: string, body: string): string {
  const written = `${own}\n${body}`;
  if (/\bfrom 'tangolog'|\brequire\(/.test(written)) return own;
  const names = "import { attach, open, TangoError, TangoObject } from 'tangolog';";
  const opens = /\b(?:const|let) tango\b/.test(written) ? '' : ' const tango = await open();';
  return `${names}${opens} ${own}`;
}

/** The first claim that the output does not have as a whole line, after those of the claims before it. */
export function unmetClaim(claims: readonly string[], output: string): string | undefined {
  const lines = output.split('\n');
  return claims.find((claim) => {
    const parts = claim.split('…').map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
    const whole = new RegExp(`^${parts.join('.*')}$`);
    const at = lines.findIndex((line) => whole.test(line));
    lines.splice(0, at + 1);
    return at < 0;
  });
}

const ETCD_MEMBER = /'[\w.-]+:2379'/g;
const ADDRESS = /\b\d+(?:\.\d+){3}\b|\b[a-z]+:\/\/[^/'"`\s]+|'[\w.-]+:\d+'/g;
const LOOPBACK = /^(?:[a-z]+:\/\/|')?(?:127\.0\.0\.1|localhost)\b/;

/** Whether a program names members of an etcd cluster. */
export function needsEtcd({ text }: Program): boolean {
  return text.search(ETCD_MEMBER) >= 0;
}

/**
 * The program with `etcd` in place of the members that it names. Throws if an address of another machine is
 * left: examples name some, and a test must not ask them.
 */
export function onThisMachine({ text }: Program, etcd: string): string {
  const local = text.replace(ETCD_MEMBER, `'${etcd}'`);
  const foreign = local.match(ADDRESS)?.find((address) => !LOOPBACK.test(address));
  if (foreign !== undefined) throw new Error(`the program names another machine: ${foreign}`);
  return local;
}
