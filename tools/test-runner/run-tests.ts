/**
 * Runs the compiled test files, and prints how many tests passed. The default is the short run, which skips
 * the slow files. `LONG=1` selects the long run, which has more and larger tests.
 *
 *     node dist/tools/test-runner/run-tests.js [--filter TEXT] [--concurrency N] [--deadline-s N]
 *       [--files-per-process N] [--all] [--skip-repeats] [DIR]
 *
 * - `--filter` runs only the files whose paths contain TEXT.
 * - `--all` includes the slow files. `--filter` and the long run also include them.
 * - `--skip-repeats` skips the files that do the same in both runs. Use it for a long run after a short run.
 * - `--concurrency` sets how many files run at once. The default is twice the number of cores.
 * - `--deadline-s` fails a file that makes no progress for this long.
 * - `--files-per-process` sets how many files may run in turn in one process. See FILES_PER_PROCESS.
 *
 * The last line is `N passed, N failed`. The exit code is 1 if a test failed or none passed. verdict.ts
 * defines what counts as a failure.
 */
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
import { isRepeat, isSlow } from './choose-files.ts';
import { findTestFiles, groupFiles } from './find-test-files.ts';
import { printFile, printSummary } from './report.ts';
import { runTestFiles, type TestFileReport } from './test-file.ts';
import { installStandIn } from './uvu-stand-in.ts';

/** Concurrent files per core. A test spends about half its time waiting for threads, disks and servers. */
const FILES_PER_CORE = 2;
/**
 * In the short run, files share a process, because loading and compiling the library takes longer than most
 * of their tests.
 */
const FILES_PER_PROCESS = IS_LONG ? 1 : 12;

interface Options {
  readonly folder: string;
  readonly filter: string;
  readonly concurrency: number;
  readonly deadlineS: number;
  readonly filesPerProcess: number;
  readonly includesSlow: boolean;
  readonly includesRepeats: boolean;
}

const dist = fileURLToPath(new URL('../..', import.meta.url));
const options = parseOptions(process.argv.slice(2));
installStandIn(dist);
const found = findTestFiles(options.folder, options.filter);
const files = found.filter((file) =>
  isSlow(file) ? options.includesSlow : options.includesRepeats || !isRepeat(file),
);
const slowSkipped = options.includesSlow ? 0 : found.filter(isSlow).length;
const repeatsSkipped = found.length - files.length - slowSkipped;
if (slowSkipped > 0) console.log(`${slowSkipped} files skipped: they belong to the long run`);
if (repeatsSkipped > 0)
  console.log(`${repeatsSkipped} files skipped: they belong to the short run`);
if (files.length === 0) console.log(`no test file found in ${options.folder}`);
const hasPassed = printSummary(await runAll(files, options));
process.exitCode = hasPassed ? 0 : 1;

function parseOptions(args: string[]): Options {
  const { values, positionals } = parseArgs({
    args,
    allowPositionals: true,
    options: {
      filter: { type: 'string', default: '' },
      concurrency: { type: 'string', default: `${FILES_PER_CORE * availableParallelism()}` },
      'deadline-s': { type: 'string', default: '120' },
      'files-per-process': { type: 'string', default: `${FILES_PER_PROCESS}` },
      all: { type: 'boolean', default: false },
      'skip-repeats': { type: 'boolean', default: false },
    },
  });
  return {
    folder: resolve(positionals[0] ?? dist),
    filter: values.filter,
    concurrency: positive('concurrency', values.concurrency),
    deadlineS: positive('deadline-s', values['deadline-s']),
    filesPerProcess: positive('files-per-process', values['files-per-process']),
    includesSlow: IS_LONG || values.all || values.filter !== '',
    includesRepeats: !values['skip-repeats'],
  };
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (!(value > 0)) throw new RangeError(`the value must be a positive number: --${name}=${text}`);
  return value;
}

async function runAll(paths: readonly string[], options: Options): Promise<TestFileReport[]> {
  // Use smaller groups if there are few files, so that every concurrent slot has work.
  const waiting = groupFiles(
    paths,
    Math.min(options.filesPerProcess, paths.length / options.concurrency),
  );
  const done: TestFileReport[] = [];
  const runQueue = async (): Promise<void> => {
    for (let group = waiting.shift(); group !== undefined; group = waiting.shift()) {
      const reports = await runTestFiles(group, options.deadlineS);
      if (reports.length < group.length) waiting.unshift(group.slice(reports.length));
      done.push(...reports);
      reports.forEach(printFile);
    }
  };
  await Promise.all(Array.from({ length: options.concurrency }, runQueue));
  return done;
}
