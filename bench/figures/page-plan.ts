/**
 * Reads what docs/reference/figures.md asks to measure. An HTML comment specifies the table below it:
 *
 *   <!-- table lmdb, SQLite=better-sqlite3     the peers, as heading=name; the name `limit` is the limit
 *   object-get keys=[1000]; warmUpMs=3000      a step: an experiment, and JSON values for its parameters
 *   | `map.get` | get [keys=1000]              a row: a unique label, and the result's name and parameters
 *   -->
 *
 * A quick run ignores the values after the semicolon. Identical steps run once, even for several tables.
 * A step that ends with the word `slow` runs only in the first rounds.
 */
import { findExperiment } from '../experiments/experiments.ts';
import {
  type ExperimentRun,
  isSelected,
  type ParameterValue,
  type Result,
} from '../harness/experiment.ts';

/** Matches a comment with its peers and its lines, and the table below it if there is one. */
export const TABLE = /(<!-- table(.*)\n([^>]*)\n-->\n)(?:\n(?:\|.*\n)+)?/g;

/** A step measures each store once. These values replace the defaults of an experiment that has them. */
const ONE_SAMPLE = { repeats: 1, rounds: 1, budgetSeconds: 0, warmUpMs: 2000, seconds: 1 };

export interface FigureRow {
  /** The line of the row's step. */
  readonly step: string;
  readonly label: string;
  readonly selector: string;
  readonly peers: readonly { readonly heading: string; readonly name: string }[];
}

export interface Step {
  readonly line: string;
  readonly experiment: string;
  /** `only` lists the selectors of the rows. */
  readonly parameters: Readonly<Record<string, ParameterValue>>;
  readonly isSlow: boolean;
  readonly rows: readonly FigureRow[];
}

export type StepResults = Pick<ExperimentRun, 'results' | 'peerFailures'>;

/** The results of one round, by the line of their step. */
export type Round = Readonly<Record<string, StepResults>>;

/** Returns the parts of the page by their titles. The part above the first section has the page's title. */
export function sectionsOf(page: string): Map<string, string> {
  const parts = page.split(/^(?=## )/m);
  return new Map(parts.map((part) => [part.split('\n')[0].replace(/^#+ /, ''), part]));
}

/** Returns the rows of all tables in the text. */
export function rowsOf(text: string): FigureRow[] {
  return [...text.matchAll(TABLE)].flatMap(([, , list, lines]) => {
    const pairs = list.match(/[^, ][^,]*/g)?.map((peer) => peer.split('=')) ?? [];
    const peers = pairs.map(([heading, name = heading]) => ({ heading, name }));
    return lines.split(/\n(?!\|)/).flatMap((group) => {
      const [step, ...rows] = group.split('\n');
      return rows.map((row) => {
        const [, label, selector] = row.split('|').map((cell) => cell.trim());
        return { step, label, selector, peers };
      });
    });
  });
}

/** Returns the steps of all tables in the text. Throws if an experiment or a parameter does not exist. */
export function stepsOf(text: string, isQuick: boolean): Step[] {
  const all = rowsOf(text);
  return [...new Set(all.map(({ step }) => step))].map((line) => {
    const [experiment] = line.split(/[ ;]/);
    const known = findExperiment(experiment)?.parameters;
    if (known === undefined) throw new Error(`there is no such experiment: name=${experiment}`);
    const common = Object.entries(ONE_SAMPLE).filter(([name]) => name in known && !isQuick);
    const parameters: Record<string, ParameterValue> = Object.fromEntries(common);
    const settings = isQuick ? line.split(';')[0] : line;
    for (const [, name, value] of settings.matchAll(/(\w+)=([^ ;]+)/g)) {
      if (!(name in known)) throw new Error(`${experiment} has no such parameter: name=${name}`);
      parameters[name] = JSON.parse(value);
    }
    const rows = all.filter(({ step }) => step === line);
    parameters.only = rows.map(({ selector }) => selector);
    return { line, experiment, parameters, isSlow: line.endsWith(' slow'), rows };
  });
}

/**
 * Returns a row's result, and the values of tangolog and of each peer. Throws if an operation failed, or if
 * a value is missing. The value of a peer whose trial has failed twice may be missing, and is then undefined.
 */
export function sampleOf(
  { label, selector, peers }: FigureRow,
  { results, peerFailures = [] }: StepResults,
): { result: Result; values: (number | undefined)[] } {
  const errorOf = (problem: string) => new Error(`the row '${label}' ${problem}`);
  const matches = results.filter((result) => isSelected(result, selector));
  if (matches.length !== 1) throw errorOf(`needs exactly one result: results=${matches.length}`);
  const [result] = matches;
  if (result.evidence?.failed)
    throw errorOf(`has failed operations: failed=${result.evidence.failed}`);
  const found: Record<string, number | undefined> = {
    ...result.peers,
    tangolog: result.value,
    limit: result.limit,
  };
  const failed = peerFailures.flatMap(({ peer, isRepeat }) => (isRepeat ? peer : []));
  const values = [{ heading: '', name: 'tangolog' }, ...peers].map(({ heading, name }) => {
    const hasFailed = failed.includes(name) || failed.includes(heading);
    if (hasFailed && found[name] === undefined) return undefined;
    const value = found[name] ?? Number.NaN;
    if (!Number.isFinite(value) || value <= 0) throw errorOf(`has no value for ${name}`);
    return value;
  });
  return { result, values };
}
