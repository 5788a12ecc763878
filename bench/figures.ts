/**
 * `npm run figures` measures docs/reference/figures.md, and updates the tables and the chart of README.md.
 * The page's section "Measuring it yourself" describes the arguments.
 */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { parseArgs } from 'node:util';
import { readMachine } from '../common/text/machine.ts';
import { count } from '../common/text/numbers.ts';
import { UsageError } from '../common/text/option-values.ts';
import { benchCommand } from './experiments/bench-command.ts';
import { failuresOf, quoteFigures, ratiosOf, writeFigures } from './figures/figures-page.ts';
import { rowsOf, type Step, sectionsOf, stepsOf } from './figures/page-plan.ts';
import { drawRatios } from './figures/ratio-chart.ts';
import { ROUNDS, runRounds, type StepRun } from './figures/rounds.ts';
import { commitOfSource } from './harness/source-commit.ts';
import { peersFolder } from './stores/peer-packages.ts';

/** The root of the checkout. This program is not part of the published package. */
const ROOT = join(peersFolder() ?? '.', '..', '..');
export const PAGE = join(ROOT, 'docs', 'reference', 'figures.md');
export const README = join(ROOT, 'README.md');
export const CHART = join(ROOT, 'docs', 'figures.svg');
const USAGE = 'usage: npm run figures -- [--quick] [TITLE OF A SECTION]';

if (import.meta.main) {
  try {
    await main();
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    const isUsage = error instanceof UsageError || code?.startsWith('ERR_PARSE_ARGS');
    console.error(
      `${message}\n${isUsage ? USAGE : 'The page is unchanged. Run the command again to continue.'}`,
    );
    process.exitCode ||= isUsage ? 2 : 1;
  }
}

async function main(): Promise<void> {
  const options = { quick: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  if (values.help) return console.log(USAGE);
  // The page shows no earlier build, so the experiments must not spend time on one.
  delete process.env.TANGOLOG_BASELINE;
  await measureFigures(values.quick ?? false, positionals.join(' ') || undefined);
}

async function measureFigures(quick: boolean, title: string | undefined): Promise<void> {
  const steps = stepsOf(partOf(readFileSync(PAGE, 'utf8'), title), quick);
  const commit = (await commitOfSource()).commit?.slice(0, 8) ?? 'unknown';
  const parts = ['figures', commit, process.version, title?.replace(/\W+/g, '-'), quick && 'quick'];
  const folder = join(tmpdir(), parts.filter(Boolean).join('-'));
  if (mkdirSync(folder, { recursive: true }) === undefined)
    console.log(`Continuing an unfinished run. To start again, delete ${folder}.`);
  const planned = quick ? 1 : ROUNDS;
  const { rounds, seconds } = await runRounds(steps, planned, folder, (step, round) => {
    console.log(
      `\nround ${round} of ${planned}, step ${steps.indexOf(step) + 1} of ${steps.length}`,
    );
    return runStep(step, quick, join(folder, 'latest.json'));
  });
  // Read the page again, because its text may have been edited during the run.
  const page = writeFigures(
    readFileSync(PAGE, 'utf8'),
    rounds,
    originOf(rounds.length, seconds),
    title,
  );
  const readme = quoteFigures(readFileSync(README, 'utf8'), page);
  const files = { [PAGE]: page, [README]: readme, [CHART]: drawRatios(ratiosOf(readme, page)) };
  for (const [path, text] of Object.entries(files))
    writeFileSync(quick ? join(folder, basename(path)) : path, text);
  // Under another name, the results remain available, but the next call measures again.
  const finished = `${folder}-${Date.now()}`;
  renameSync(folder, finished);
  console.log(['', ...failuresOf(rounds)].join('\n'));
  const failures = rounds.flatMap(Object.values).flatMap((step) => step.peerFailures ?? []);
  if (!quick) console.log(`Updated ${Object.keys(files).join(', ')}.`);
  else if (failures.some(({ isRepeat }) => isRepeat)) process.exitCode = 1;
  else console.log('Every value can be measured.');
  console.log(`The results of each round are in ${finished}.`);
}

async function runStep(
  { experiment, parameters }: Step,
  quick: boolean,
  json: string,
): Promise<StepRun> {
  const startMs = performance.now();
  process.exitCode = await benchCommand([experiment], { quick, json, parameters });
  if (process.exitCode !== 0) throw new Error(`the experiment ${experiment} did not finish`);
  const [{ results, peerFailures }] = JSON.parse(readFileSync(json, 'utf8')).results;
  return { results, peerFailures, seconds: (performance.now() - startMs) / 1000 };
}

/** Returns the section with this title, or the whole page if there is no title. */
function partOf(page: string, title: string | undefined): string {
  const sections = new Map([...sectionsOf(page)].filter(([, text]) => rowsOf(text).length > 0));
  const part = title === undefined ? page : sections.get(title);
  if (part !== undefined) return part;
  const titles = [...sections.keys()].map((one) => `'${one}'`).join(', ');
  throw new UsageError(
    `no section with tables has this title: title=${title}; choose from ${titles}`,
  );
}

function originOf(rounds: number, seconds: number): string {
  const { processor, cores, memoryGib, system, node } = readMachine();
  const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const machine = `${processor}, ${cores} cores, ${memoryGib} GiB, ${system}, Node ${node}`;
  const duration = `${count(rounds, 'round')} in ${count(Math.ceil(seconds / 60), 'minute')}`;
  return `${machine}, tangolog ${version}, ${new Date().toISOString().slice(0, 10)}; ${duration}`;
}
