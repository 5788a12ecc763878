/**
 * Runs every compiled test file, and says at the end how many tests passed.
 *
 *     node dist/tools/test-runner/run-tests.js [--filter TEXT] [--concurrency N] [--deadline-s N]
 *       [--files-per-process N] [--all] [--skip-repeats] [DIR]
 *
 * `--all`: the slow files too, as with a filter or in the long run.
 * `--skip-repeats`: for a long run after a short one; leaves out the files that are the same in both.
 * `--concurrency`: how many files run at once; twice as many as there are cores unless told otherwise.
 * `--deadline-s`: a file is red that gets no further for so long. The last line is `N passed, N failed`; the
 * exit code is 1 when anything failed or nothing was found. What counts as a failure is in verdict.ts.
 */
import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { IS_LONG } from '../../shared-memory/testing/amounts.ts';
import { isRepeat, isSlow } from './choose-files.ts';
import { findTestFiles, groupFiles } from './find-test-files.ts';
import { printFile, printSum } from './report.ts';
import { runTestFiles, type TestFileReport } from './test-file.ts';
import { placeStandIn } from './uvu-stand-in.ts';

/** Files that run at once, for each core: a test waits for threads, disks and servers half of its time. */
const FILES_PER_CORE = 2;
/** Most files of the short run would take longer to load and compile the product than to test it. */
const FILES_PER_PROCESS = IS_LONG ? 1 : 12;

interface Options {
  readonly folder: string;
  readonly filter: string;
  readonly concurrency: number;
  readonly deadlineS: number;
  readonly filesPerProcess: number;
  readonly hasSlow: boolean;
  readonly hasRepeats: boolean;
}

const dist = fileURLToPath(new URL('../..', import.meta.url));
const options = parseOptions(process.argv.slice(2));
placeStandIn(dist);
const found = findTestFiles(options.folder, options.filter);
const files = found.filter((file) =>
  isSlow(file) ? options.hasSlow : options.hasRepeats || !isRepeat(file),
);
if (files.length < found.length) {
  console.log(
    `${found.length - files.length} files are left to the ${IS_LONG ? 'short' : 'long'} run`,
  );
}
if (files.length === 0) console.log(`no test file found in ${options.folder}`);
const isGreen = printSum(await runAll(files, options));
process.exitCode = isGreen ? 0 : 1;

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
    hasSlow: IS_LONG || values.all || values.filter !== '',
    hasRepeats: !values['skip-repeats'],
  };
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (!(value > 0)) throw new RangeError(`a positive number was expected: --${name}=${text}`);
  return value;
}

async function runAll(paths: readonly string[], options: Options): Promise<TestFileReport[]> {
  // Every lane has something to do, however few files there are.
  const waiting = groupFiles(
    paths,
    Math.min(options.filesPerProcess, paths.length / options.concurrency),
  );
  const done: TestFileReport[] = [];
  const lane = async (): Promise<void> => {
    for (let group = waiting.shift(); group !== undefined; group = waiting.shift()) {
      const reports = await runTestFiles(group, options.deadlineS);
      if (reports.length < group.length) waiting.unshift(group.slice(reports.length));
      done.push(...reports);
      reports.forEach(printFile);
    }
  };
  await Promise.all(Array.from({ length: options.concurrency }, lane));
  return done;
}
