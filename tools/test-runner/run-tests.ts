/**
 * Runs the compiled test files. README.md describes the options, and what counts as a failure. The last line
 * is `N passed, N failed`, and the exit code is 1 if a test failed or none passed.
 */
import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { availableParallelism } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
import { changedModules } from '../../shared-memory/testing/changed-modules.ts';
import { findTestFiles, groupFiles, isSlow, testsOfChanges } from './choose-files.ts';
import { printFile, printSummary, saveStacks } from './report.ts';
import { runTestFiles, type TestFileReport } from './test-file.ts';

const DIST = fileURLToPath(new URL('../..', import.meta.url));
/** Concurrent files per core. A test spends about half its time waiting for threads, disks and servers. */
const FILES_PER_CORE = 2;
/**
 * In the short run, files share a process, because loading and compiling the library takes longer than most
 * of their tests.
 */
const FILES_PER_PROCESS = IS_LONG ? 1 : 36;
/** The limit if slow files are included. A larger group could still be running when the others have ended. */
const SLOW_FILES_PER_PROCESS = IS_LONG ? 1 : 12;
/** Each run's seed stands for this many simulation seeds, which is more than any test uses by default. */
const SEEDS_PER_RUN = 10_000;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    filter: { type: 'string', default: '' },
    all: { type: 'boolean', default: false },
    changed: { type: 'string' },
    concurrency: { type: 'string', default: `${FILES_PER_CORE * availableParallelism()}` },
    'deadline-s': { type: 'string' },
    'cpu-s': { type: 'string' },
  },
});
const { changed: base } = values;
const isUnsampled = IS_LONG || base !== undefined;
values['deadline-s'] ??= isUnsampled ? '600' : '120';
values['cpu-s'] ??= isUnsampled ? 'Infinity' : '60';
const concurrency = positive('concurrency');
const limits = { deadlineS: positive('deadline-s'), cpuSMax: positive('cpu-s') };
const includesSlow = isUnsampled || values.all || values.filter !== '' || positionals.length > 0;

const seed = readSeed();
process.env.FIRST_SEED ??= `${1 + seed * SEEDS_PER_RUN}`;
process.env.SAMPLE_SEED ??= `${includesSlow ? seed : 0}`;
installStandIn();
const found = (positionals.length > 0 ? positionals : [DIST])
  .flatMap((path) => findTestFiles(resolve(path)))
  .filter((file) => file.includes(values.filter, DIST.length - 1));
const files =
  base === undefined ? found.filter((file) => includesSlow || !isSlow(file)) : chooseChanged(base);
if (files.length < found.length && !includesSlow) {
  console.log(`${found.length - files.length} slow files skipped: --all includes them`);
}
if (files.length === 0) console.log(`no test file found${base ? ' for these changes' : ''}`);
const groupSizeMax = includesSlow ? SLOW_FILES_PER_PROCESS : FILES_PER_PROCESS;
// Use smaller groups if there are few files, so that every concurrent slot has work.
const waiting = groupFiles(files, Math.min(groupSizeMax, files.length / concurrency));
const done: TestFileReport[] = [];
await Promise.all(Array.from({ length: concurrency }, runWaitingGroups));
const limitFlags = [`--deadline-s=${limits.deadlineS}`, `--cpu-s=${limits.cpuSMax}`];
process.exitCode = printSummary(done, limitFlags) ? 0 : 1;

async function runWaitingGroups(): Promise<void> {
  for (let group = waiting.shift(); group !== undefined; group = waiting.shift()) {
    const reports = (await runTestFiles(group, limits)).map(saveStacks);
    if (reports.length < group.length) waiting.unshift(group.slice(reports.length));
    done.push(...reports);
    reports.forEach(printFile);
  }
}

/** Returns the found files that the changes since `base` select, and turns off sampling. */
function chooseChanged(base: string): string[] {
  let changed: string[];
  try {
    changed = changedModules(join(DIST, '..'), base);
  } catch (error) {
    console.error((error as Error).message);
    process.exit(1);
  }
  if (changed.length === 0) {
    console.log(`no module has changed since ${base}\n0 passed, 0 failed`);
    process.exit(0);
  }
  process.env.CHANGED = base;
  delete process.env.SAMPLE;
  const nameOf = (file: string): string => relative(DIST, file);
  const chosen = testsOfChanges(changed, [...findTestFiles(DIST), ...found].map(nameOf));
  console.log(`modules changed since ${base}: ${changed.length}`);
  return found.filter((file) => chosen.includes(nameOf(file)));
}

function positive(name: 'concurrency' | 'deadline-s' | 'cpu-s'): number {
  const value = Number(values[name]);
  if (!(value > 0))
    throw new RangeError(`the value must be a positive number: --${name}=${values[name]}`);
  return value;
}

/** Returns TEST_SEED if it is set, and otherwise the number in `.ci/seed`. */
function readSeed(): number {
  const text = process.env.TEST_SEED ?? readFileSync(join(DIST, '../.ci/seed'), 'utf8').trim();
  if (!/^\d{1,5}$/.test(text))
    throw new RangeError(`the seed must be an integer from 0 to 99999: seed=${text}`);
  return Number(text);
}

/**
 * Installs a stand-in for uvu in `dist/node_modules`, which Node searches first. In a test process, the
 * stand-in exports the wrapper from test-process-worker.ts. Elsewhere it exports uvu unchanged.
 *
 * A module hook could do the same, but hooks run in a separate thread, and every module that a test loads
 * would pass through that thread.
 */
function installStandIn(): void {
  const target = join(DIST, 'node_modules', 'uvu');
  if (existsSync(target)) return;
  // Resolve from the parent of `dist`, where only the real uvu is visible.
  const uvu = createRequire(join(DIST, '..', 'package.json')).resolve('uvu');
  const draft = `${target}-${crypto.randomUUID()}`;
  const exports = { '.': './index.js', './assert': './uvu/assert/index.mjs' };
  const index = `import * as uvu from './uvu/dist/index.mjs';
export const { exec, suite, test } = globalThis.observeUvu?.(uvu) ?? uvu;`;
  mkdirSync(draft, { recursive: true });
  writeFileSync(join(draft, 'package.json'), JSON.stringify({ type: 'module', exports }));
  writeFileSync(join(draft, 'index.js'), index);
  symlinkSync(dirname(dirname(uvu)), join(draft, 'uvu'), 'junction');
  try {
    renameSync(draft, target);
  } catch (error) {
    // Another runner may have installed the stand-in first.
    rmSync(draft, { recursive: true });
    if (!existsSync(target)) throw error;
  }
}
