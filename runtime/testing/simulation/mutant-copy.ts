/** Mutation testing: breaks one rule in a copy of the compiled sources and checks that a test catches it. */
import { spawn } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, extname, join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { transformSync } from 'esbuild';
import {
  CHANGED,
  IS_LONG,
  onlyIf,
  SHARE,
  sampleOf,
} from '../../../shared-memory/testing/amounts.ts';
import { changedModules } from '../../../shared-memory/testing/changed-modules.ts';
import { LoadAwareDeadline } from '../../../shared-memory/testing/load-aware-deadline.ts';

export interface Mutation {
  /** The modules to edit, without their extension. */
  readonly file: string | readonly string[];
  /** Replacements in the compiled module. The text must occur exactly once unless 'everywhere' is given. */
  readonly edits: readonly (readonly [from: string, to: string, where?: 'everywhere'])[];
}

/**
 * A test file to run. A string selects test cases by name; a regular expression must match the failure
 * output.
 */
export type CatchingTest = readonly [
  test: string,
  words?: string | RegExp | undefined,
  env?: Environment,
];

type Environment = Readonly<Record<string, string>>;

/** A mutant and the test that must catch it. */
export interface Mutant extends Mutation {
  readonly what: string;
  /** Edits to other modules. */
  readonly with?: readonly Mutation[];
  readonly seenBy: CatchingTest;
  /** A second test that must also catch the mutant. */
  readonly andBy?: CatchingTest;
  /** Set if the edit breaks no rule, so that the test must pass. */
  readonly isHarmless?: true;
}

const PARTS = ['common', 'shared-memory', 'actors', 'runtime', 'tango-objects'];
/**
 * The build replaces these modules with loaders of the bundle, so the copy compiles them again and has no
 * bundle. A thread with unedited code would hide a mutant whenever it wins a race to do the same work.
 */
const THREAD_ENTRIES = ['runtime/log-worker', 'tango-objects/pool/pool-worker'];
const EXTENSION = extname(import.meta.url);
const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
/** Worker threads in tests import the package by name. This manifest resolves the name to the edited copy. */
const PACKAGE = '{ "name": "tangolog", "type": "module", "exports": "./index.js" }';
const INDEX = ['tango-objects/tango', 'common/tango-error']
  .map((name) => `export * from './${name}${EXTENSION}';`)
  .join('\n');
/** Limits a test run, because a mutant may loop forever. */
const TIMEOUT_MS = 100_000;
/** uvu prints this as soon as a case has failed, and the reason after the last case. */
const FAILED_CASE = /✘/;

class MutantCopy {
  /** The original text of the currently edited modules, by path. */
  readonly #before = new Map<string, string>();
  #folder = '';

  /** Copies the compiled sources. */
  open(): void {
    this.#folder = mkdtempSync(join(tmpdir(), 'tangolog-mutants-'));
    const root = dirname(createRequire(import.meta.url).resolve('tangolog/package.json'));
    symlinkSync(join(root, 'node_modules'), join(this.#folder, 'node_modules'));
    writeFileSync(join(this.#folder, 'package.json'), PACKAGE);
    writeFileSync(join(this.#folder, 'index.js'), INDEX);
    const wanted = (path: string): boolean => !/\.(?:d\.ts|map)$/.test(path);
    for (const part of PARTS) {
      cpSync(join(ROOT, part), join(this.#folder, part), { recursive: true, filter: wanted });
    }
    for (const entry of THREAD_ENTRIES)
      writeFileSync(join(this.#folder, `${entry}.js`), compile(join(root, `${entry}.ts`)));
  }

  close(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }

  /** Undoes earlier edits, applies `mutant` and returns the copy's folder. Throws on a mismatch. */
  edit(mutant?: Mutant): string {
    for (const [path, text] of this.#before) writeFileSync(path, text);
    this.#before.clear();
    for (const { name, edits } of mutant ? editsOf(mutant) : []) this.#editModule(name, edits);
    return this.#folder;
  }

  #editModule(name: string, edits: Mutation['edits']): void {
    const path = join(this.#folder, name + EXTENSION);
    const original = readFileSync(path, 'utf8');
    if (!this.#before.has(path)) this.#before.set(path, original);
    const { text, mismatches } = edited(name, original, edits);
    if (mismatches.length > 0) throw new Error(mismatches.join('\n'));
    writeFileSync(path, text);
  }
}

/** Returns the JavaScript of a source file. */
function compile(path: string): string {
  const source = readFileSync(path, 'utf8').replaceAll(".ts'", ".js'");
  return transformSync(source, { loader: 'ts' }).code;
}

/** Applies the edits to a module's text. Reports each text that is missing or ambiguous. */
function edited(name: string, text: string, edits: Mutation['edits']) {
  const mismatches: string[] = [];
  for (const [from, to, where] of edits) {
    const pieces = text.split(from);
    const isFound = where === 'everywhere' ? pieces.length > 1 : pieces.length === 2;
    if (isFound) text = pieces.join(to);
    else mismatches.push(`${name} has ${pieces.length - 1} matches of ${JSON.stringify(from)}`);
  }
  return { text, mismatches };
}

/** Throws an error with a line for each edit that does not match the compiled code. */
export function assertMutantsMatch(all: readonly Mutant[]): void {
  const found = all.flatMap((mutant) =>
    editsOf(mutant).flatMap(({ name, edits }) => {
      const path = join(ROOT, name + EXTENSION);
      const mismatches = existsSync(path)
        ? edited(name, readFileSync(path, 'utf8'), edits).mismatches
        : [`${name} does not exist`];
      return mismatches.map((mismatch) => ({ name, line: `"${mutant.what}": ${mismatch}` }));
    }),
  );
  if (found.length === 0) return;
  // The runner's summary shows only the first line.
  const names = [...new Set(found.map(({ name }) => name))].join(', ');
  const lines = found.map(({ line }) => line).join('\n');
  throw new Error(`${found.length} edits do not match, in ${names}\n${lines}`);
}

/** Returns each module that the mutant edits, with its edits. */
function editsOf(mutant: Mutant) {
  return [mutant, ...(mutant.with ?? [])].flatMap(({ file, edits }) =>
    [file].flat().map((name) => ({ name, edits })),
  );
}

/**
 * Runs a test from the copy in `folder`, and kills it once it has failed and printed a match for `enough`.
 */
async function runTest(folder: string, [test, words, own]: CatchingTest, enough?: RegExp) {
  const CASE = typeof words === 'string' ? words : undefined;
  // LONG enables all cases. TMPDIR ensures that a killed test's files are deleted with the copy.
  // The seeds are fixed, because not every seed catches a mutant.
  const seeds = { SEED: undefined, FIRST_SEED: undefined };
  const env = { ...process.env, LONG: '1', ...seeds, CASE, TMPDIR: folder, ...own };
  const child = spawn(process.execPath, [join(folder, `${test}.test${EXTENSION}`)], { env });
  const patience = new LoadAwareDeadline(TIMEOUT_MS, () => child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      if (enough?.test(output) && FAILED_CASE.test(output)) child.kill('SIGKILL');
    });
  }
  const status = await new Promise<number | null>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', resolve);
  });
  patience.end();
  return { status, output };
}

/**
 * Returns all mutants in the long run, and one in the short run. If SHARE is set, returns that share, and
 * with `--changed` the mutants of the changed modules.
 */
async function chooseMutants(all: readonly Mutant[]): Promise<readonly Mutant[]> {
  if (CHANGED !== undefined)
    return mutantsOfChanges(all, changedModules(join(ROOT, '..'), CHANGED));
  if (IS_LONG) return all;
  if (SHARE === 0) return [all[0]];
  return sampleOf(all, Math.round(1 / SHARE), ({ what }) => what);
}

/** Returns the mutants that edit a changed module, have a changed test, or are in a changed list. */
export async function mutantsOfChanges(
  all: readonly Mutant[],
  changed: readonly string[],
): Promise<Mutant[]> {
  const lists = changed.filter(
    (path) => path.endsWith('-mutants.js') && existsSync(join(ROOT, path)),
  );
  const modules = await Promise.all(
    lists.map((path) => import(pathToFileURL(join(ROOT, path)).href)),
  );
  const listed = new Set(modules.flatMap((exports) => Object.values(exports).flat()));
  return all.filter(
    (mutant) =>
      listed.has(mutant) ||
      editsOf(mutant).some(({ name }) => changed.includes(`${name}.js`)) ||
      testsOf(mutant).some(([test]) => changed.includes(`${test}.test.js`)),
  );
}

function testsOf({ seenBy, andBy }: Mutant): CatchingTest[] {
  return andBy === undefined ? [seenBy] : [seenBy, andBy];
}

/** The part of a uvu suite that testMutants() uses. */
interface Suite {
  (name: string, body: () => void | Promise<void>): void;
  before(hook: () => void | Promise<void>): void;
  after(hook: () => void | Promise<void>): void;
  skip(...test: never[]): void;
}

/**
 * Checks that all mutants match, and defines a test for each chosen mutant. `MUTANT=words` selects the
 * mutants with these words in their description or test file, and `VERBOSE=1` prints the test output.
 */
export async function testMutants(mutants: Suite, all: readonly Mutant[]): Promise<void> {
  const { MUTANT, VERBOSE } = process.env;
  const isNamed = ({ what, seenBy }: Mutant) => `${seenBy[0]} ${what}`.includes(MUTANT ?? '');
  const chosen = MUTANT === undefined ? await chooseMutants(all) : all.filter(isNamed);
  const source = new MutantCopy();
  mutants.before(() => source.open());
  mutants.after(() => source.close());

  mutants('every mutant matches the compiled code', () => assertMutantsMatch(all));

  for (const mutant of chosen) {
    const { what, isHarmless = false } = mutant;
    for (const by of testsOf(mutant)) {
      mutants(`${by[0]} ${isHarmless ? 'accepts' : 'catches'} that ${what}`, async () => {
        const expected = by[1] instanceof RegExp ? by[1] : FAILED_CASE;
        const enough = VERBOSE || isHarmless ? undefined : expected;
        const { status, output } = await runTest(source.edit(mutant), by, enough);
        if (VERBOSE) console.log(`${what}\n${output}`);
        const isCaught = FAILED_CASE.test(output) && expected.test(output);
        if (isHarmless ? status === 0 : isCaught) return;
        const command = `MUTANT=${JSON.stringify(what)} node ${relative('.', process.argv[1])}`;
        throw new Error(
          `expected ${isHarmless ? 'success' : expected}: ${output}\nrepeat: ${command}`,
        );
      });
    }
  }

  // The normal run already tests the original code. This test shows that the copy is complete.
  onlyIf(IS_LONG || SHARE > 0, mutants)(
    'the unedited copy passes a test that a mutant fails',
    async () => {
      const { status, output } = await runTest(source.edit(), all[0].seenBy);
      if (status !== 0) throw new Error(output);
    },
  );
}
