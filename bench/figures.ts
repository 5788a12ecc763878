/**
 * Measures what docs/reference/figures.md shows, and writes it there, section by section:
 *
 *   node dist/bench/figures.js                    all of it, which takes an hour or two
 *   node dist/bench/figures.js Objects 'On disk'  these sections
 */
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { benchCommand } from './experiments/bench-command.ts';
import { experimentsIn, writeFigures } from './figures/write-figures.ts';
import type { ExperimentRun } from './harness/experiment.ts';
import { peersFolder } from './stores/peer-packages.ts';

/** Only a checkout has the template. */
const ROOT = join(peersFolder() ?? '.', '..', '..');
export const PAGE = join(ROOT, 'docs', 'reference', 'figures.md');
export const TEMPLATE = join(ROOT, 'bench', 'figures', 'figures.md.template');

if (process.argv[1] && realpathSync(process.argv[1]) === fileURLToPath(import.meta.url)) {
  process.exitCode = await measureFigures(process.argv.slice(2));
}

/** Resolves to the exit code: that of `tangolog bench`, or 2 if there is no such section. */
export async function measureFigures(headings: readonly string[]): Promise<number> {
  const template = readFileSync(TEMPLATE, 'utf8');
  const sections = experimentsIn(template);
  const unknown = headings.find((heading) => !sections.has(heading));
  if (unknown !== undefined) {
    const known = [...sections.keys()].join(', ');
    console.error(`the sections that can be measured are ${known}: section=${unknown}`);
    return 2;
  }
  const folder = mkdtempSync(join(tmpdir(), 'tangolog-figures-'));
  const json = join(folder, 'results.json');
  try {
    let worst = 0;
    for (const [heading, experiments] of sections) {
      if (headings.length > 0 && !headings.includes(heading)) continue;
      const exitCode = await benchCommand(experiments, { json });
      // An interrupt, or a file that cannot be written.
      if (exitCode > 1) return exitCode;
      worst = Math.max(worst, exitCode);
      const run = JSON.parse(readFileSync(json, 'utf8')) as Measured;
      const results = run.results.flatMap((one) => one.results);
      const figures = { results, heading, date: run.date.slice(0, 10) };
      writeFileSync(PAGE, writeFigures(template, readFileSync(PAGE, 'utf8'), figures));
    }
    return worst;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

interface Measured {
  readonly date: string;
  readonly results: readonly Pick<ExperimentRun, 'results'>[];
}
