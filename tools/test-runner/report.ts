/** The runner's output: one line per file, and the details of each failed file at the end. */
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, join, relative } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { TestFileReport } from './test-file.ts';

/** How many of the slowest files are listed. */
const SLOWEST = 5;
/** The slowest files are listed only if all files together took at least this many seconds. */
const SHORT_S = 20;
/** Matches the command that a randomized test prints to reproduce its failure. */
const RERUN_HINT = /\b(?:again with|repeat with|repeat): +(.+)/g;
/** The environment variables that the runner or the scripts in .ci/ set, and that change what a file does. */
const SETTINGS = [
  /^(?:FIRST_SEED|SAMPLE_SEED|SEED|LONG|CHANGED|SAMPLE|SHARE|SUITES|PAGES|PEERS|RUNNERS)$/,
  /^TANGOLOG_(?:BUN|REDIS)$/,
];
const LOCATION = /((?:file:\/\/)?\/[^\s()]+\.js):(\d+):(\d+)/g;

/** Saves a failed file's stacks in a new temporary folder, and adds the path to the file's problems. */
export function saveStacks(report: TestFileReport): TestFileReport {
  const { file, problems, stacks } = report;
  if (problems.length === 0 || stacks === '') return report;
  const path = join(mkdtempSync(join(tmpdir(), 'tangolog-stacks-')), `${basename(file)}.txt`);
  writeFileSync(path, stacks);
  return { ...report, problems: [...problems, `thread stacks: ${path}`] };
}

export function printFile({ file, passed, failed, seconds, cpuS, problems }: TestFileReport): void {
  const sum = `${passed} passed${failed > 0 ? `, ${failed} failed` : ''}`;
  const verdict = problems.length === 0 ? 'ok  ' : 'FAIL';
  const times = `${seconds.toFixed(1)} s, CPU ${cpuS.toFixed(1)} s`;
  console.log(`${verdict}  ${nameOf(file).padEnd(62)} ${sum}, ${times}`);
  // The summary repeats these, but a run that is interrupted has no summary.
  for (const problem of problems) console.log(`      ${problem}`);
}

/**
 * Prints the summary. Returns true if at least one test passed and none failed.
 * @param flags The runner's flags in the command that repeats a failed file.
 */
export function printSummary(
  reports: readonly TestFileReport[],
  flags: readonly string[],
): boolean {
  const failures = reports.filter(({ problems }) => problems.length > 0);
  for (const { file, output, stacks } of failures) {
    // The stacks are printed too, because only the output remains of a run on a hosted machine.
    const shown = `${withSourceLocations(output.trimEnd())}\n\n${stacks}`.trimEnd();
    console.log(`\n--- output of ${nameOf(file)}\n${shown}\n--- end of ${nameOf(file)}`);
  }
  printSlowest(reports);
  for (const report of failures) printProblems(report, flags);
  const skipped = sum(reports, (report) => report.skipped);
  if (skipped > 0)
    console.log(`${skipped} skipped: they belong to a longer run, or cannot run here`);
  const passed = sum(reports, (report) => report.passed);
  const failed = sum(reports, (report) => report.failed);
  console.log(`${passed} passed, ${failed} failed`);
  return failed === 0 && passed > 0;
}

function printSlowest(reports: readonly TestFileReport[]): void {
  if (sum(reports, ({ seconds }) => seconds) < SHORT_S) return;
  console.log(`\nthe slowest of ${reports.length} files, each with its slowest test:`);
  const slowest = reports.toSorted((a, b) => b.seconds - a.seconds).slice(0, SLOWEST);
  for (const { file, seconds, cpuS, slowest: test } of slowest) {
    const times = `${seconds.toFixed(1)} s (${cpuS.toFixed(1)} s of CPU)`;
    console.log(`  ${times}  ${nameOf(file)}: ${(test.ms / 1000).toFixed(1)} s "${test.name}"`);
  }
  console.log('');
}

function printProblems(
  { file, earlierFiles, output, problems }: TestFileReport,
  flags: readonly string[],
): void {
  console.log(`FAIL  ${nameOf(file)}`);
  for (const problem of problems) console.log(`      ${problem}`);
  const again = new Set(
    [...output.matchAll(RERUN_HINT)].map(([, found]) => found.replace('<this test>', nameOf(file))),
  );
  const settings = Object.entries(process.env)
    .filter(([name]) => SETTINGS.some((kind) => kind.test(name)))
    .map(([name, value = '']) => `${name}=${/^[\w./-]*$/.test(value) ? value : `'${value}'`}`);
  again.add(
    [...settings, process.execPath, nameOf(process.argv[1]), ...flags, nameOf(file)].join(' '),
  );
  for (const command of again) console.log(`      again: ${command}`);
  if (earlierFiles.length > 0)
    console.log(`      in one process after: ${earlierFiles.map(nameOf).join(' ')}`);
  console.log('');
}

/** Returns the path relative to the working directory, for use in a command. */
function nameOf(file: string): string {
  return relative(process.cwd(), file);
}

function sum<T>(items: readonly T[], count: (item: T) => number): number {
  return items.reduce((total, item) => total + count(item), 0);
}

/**
 * Maps locations in compiled files to source locations. `--enable-source-maps` would do the same, but every
 * thread would then read the map of every module that it loads.
 */
function withSourceLocations(text: string): string {
  const maps = new Map<string, SourceMap | undefined>();
  return text.replace(LOCATION, (location: string, file: string, line: string, column: string) => {
    const url = file.startsWith('file:') ? file : pathToFileURL(file).href;
    const map = maps.getOrInsertComputed(url, mapOf);
    const entry = map?.findEntry(Number(line) - 1, Number(column) - 1);
    if (entry === undefined || !('originalSource' in entry)) return location;
    const source = fileURLToPath(new URL(entry.originalSource, url));
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`;
  });
}

function mapOf(url: string): SourceMap | undefined {
  const path = `${fileURLToPath(url)}.map`;
  return existsSync(path) ? new SourceMap(JSON.parse(readFileSync(path, 'utf8'))) : undefined;
}
