/**
 * Measures docs/reference/figures.md in one run, and updates the rows that README.md quotes. With the
 * title of a section as its argument, it measures only that section.
 *
 * Each experiment's results are saved in a temporary folder that is named after the commit. A later call
 * for the same commit runs only the experiments whose results are incomplete. `--quick` checks the page's
 * selectors with tiny sizes, and writes the page into that folder.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { readMachine } from '../common/text/machine.ts';
import { benchCommand } from './experiments/bench-command.ts';
import { plansOf, quoteFigures, sectionsOf, writeFigures } from './figures/figures-page.ts';
import type { ExperimentRun, Result } from './harness/experiment.ts';
import { commitOfSource } from './harness/source-commit.ts';
import { peersFolder } from './stores/peer-packages.ts';

/** The root of the checkout. This program is not part of the published package. */
const ROOT = join(peersFolder() ?? '.', '..', '..');
export const PAGE = join(ROOT, 'docs', 'reference', 'figures.md');
export const README = join(ROOT, 'README.md');

if (process.argv[1] && realpathSync(process.argv[1]) === fileURLToPath(import.meta.url)) {
  const options = { quick: { type: 'boolean' } } as const;
  const { values, positionals } = parseArgs({ options, allowPositionals: true });
  process.exitCode = await measureFigures(
    values.quick ?? false,
    positionals.join(' ') || undefined,
  );
}

/** Resolves to the exit code, which is 1 if a value is missing, and 2 if the section has no tables. */
async function measureFigures(quick: boolean, title: string | undefined): Promise<number> {
  const page = readFileSync(PAGE, 'utf8');
  const sections = [...sectionsOf(page)].filter(([, text]) => plansOf(text, quick).size > 0);
  const chosen = title === undefined ? page : new Map(sections).get(title);
  if (chosen === undefined) {
    const titles = sections.map(([one]) => `'${one}'`).join(', ');
    console.error(`no section with tables has this title: title=${title}; choose from ${titles}`);
    return 2;
  }
  const commit = (await commitOfSource()).commit?.slice(0, 8) ?? 'unknown';
  const folder = join(tmpdir(), `figures-of-${commit}${quick ? '-quick' : ''}`);
  mkdirSync(folder, { recursive: true });
  const results: Record<string, readonly Result[]> = {};
  for (const [name, parameters] of plansOf(chosen, quick)) {
    const hash = createHash('sha1').update(JSON.stringify(parameters)).digest('hex');
    const json = join(folder, `${name}-${hash.slice(0, 8)}.json`);
    results[name] = savedResults(json);
    if (!writeFigures(chosen, results, '').missing.some(({ experiment }) => experiment === name))
      continue;
    const run = () => benchCommand([name], { quick, json, parameters });
    let exitCode = await run();
    if (exitCode === 1) exitCode = await run();
    if (exitCode > 1) return exitCode;
    results[name] = savedResults(json);
  }
  const { processor, cores, memoryGib, system, node } = readMachine();
  const machine = `${processor}, ${cores} cores, ${memoryGib} GiB, ${system}, Node ${node}`;
  const { version } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
  const origin = `${machine}, tangolog ${version}, ${new Date().toISOString().slice(0, 10)}`;
  const { text, missing } = writeFigures(page, results, origin, title);
  writeFileSync(quick ? join(folder, 'figures.md') : PAGE, text);
  if (!quick) writeFileSync(README, quoteFigures(readFileSync(README, 'utf8'), text));
  for (const { experiment, label } of missing) console.error(`missing: ${experiment}: ${label}`);
  if (missing.length > 0) console.log('Run again to measure missing values.');
  console.log(`To measure everything again, delete ${folder}.`);
  return missing.length > 0 ? 1 : 0;
}

function savedResults(json: string): readonly Result[] {
  if (!existsSync(json)) return [];
  const saved = JSON.parse(readFileSync(json, 'utf8')) as { results: ExperimentRun[] };
  return saved.results[0]?.results ?? [];
}
