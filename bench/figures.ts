/**
 * Runs the experiments of docs/reference/figures.md and updates its tables, one section at a time:
 *
 *   node dist/bench/figures.js                    all sections, which takes an hour or two
 *   node dist/bench/figures.js Objects 'On disk'  only the named sections
 */
import { mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { benchCommand } from './experiments/bench-command.ts';
import { experimentsIn, writeFigures } from './figures/write-figures.ts';
import type { ExperimentRun } from './harness/experiment.ts';
import { peersFolder } from './stores/peer-packages.ts';

/** The root of the checkout. This program is not part of the published package. */
const ROOT = join(peersFolder() ?? '.', '..', '..');
export const PAGE = join(ROOT, 'docs', 'reference', 'figures.md');

if (process.argv[1] && realpathSync(process.argv[1]) === fileURLToPath(import.meta.url)) {
  process.exitCode = await measureFigures(process.argv.slice(2));
}

/**
 * Measures the sections with the given headings, or all sections if there are no headings. Resolves to the
 * highest exit code of `benchCommand`, or to 2 if a heading names no measurable section.
 */
export async function measureFigures(headings: readonly string[]): Promise<number> {
  const sections = experimentsIn(readFileSync(PAGE, 'utf8'));
  const unknown = headings.find((heading) => !sections.has(heading));
  if (unknown !== undefined) {
    const known = [...sections.keys()].join(', ');
    console.error(`no such section can be measured: section=${unknown}; choose from ${known}`);
    return 2;
  }
  const folder = mkdtempSync(join(tmpdir(), 'tangolog-figures-'));
  const json = join(folder, 'results.json');
  try {
    let worstExitCode = 0;
    for (const [heading, experiments] of sections) {
      if (headings.length > 0 && !headings.includes(heading)) continue;
      const exitCode = await benchCommand(experiments, { json });
      // The run was interrupted, the page names an unknown experiment, or the results file is not writable.
      if (exitCode > 1) return exitCode;
      worstExitCode = Math.max(worstExitCode, exitCode);
      const run = JSON.parse(readFileSync(json, 'utf8')) as ResultsFile;
      const results = run.results.flatMap((experiment) => experiment.results);
      writeFileSync(PAGE, writeFigures(readFileSync(PAGE, 'utf8'), heading, results));
    }
    return worstExitCode;
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** The part of the JSON file of `benchCommand` that this program reads: one element per experiment. */
interface ResultsFile {
  readonly results: readonly Pick<ExperimentRun, 'results'>[];
}
