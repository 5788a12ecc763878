/** Writes the results of several rounds into docs/reference/figures.md, and quotes them in README.md. */
import { count } from '../../common/text/numbers.ts';
import { type Spread, spreadOf } from '../harness/measure.ts';
import { type FigureRow, type Round, rowsOf, sampleOf, sectionsOf, TABLE } from './page-plan.ts';

const ORIGIN = /\n\*\*Measured on:\*\* .*\n/;
/** Matches the heading of the page or of a section, and the origin below it if there is one. */
const HEADING = new RegExp(`^(##? .*\n)(?:${ORIGIN.source})?`);
const TABLE_LINES = /(?:^\|.*\n)+/gm;
const PERFORMANCE = /## Performance\n[\s\S]*?\n## /;
/** The headings of the README's peers. Other columns, such as `one thread`, show tangolog itself. */
const PEERS = ['lmdb', 'SQLite'];
/** The marks after a label. The top of the page explains them. */
const MARKS = / [†‡]/g;
/** The cell of a peer whose trials have failed in all rounds. */
const FAILED = 'failed';
/** The units in which a result's unit is shown, from the largest to the smallest, with their sizes. */
const SCALES: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  ns: { s: 1e9, ms: 1e6, µs: 1e3 },
  bytes: { MiB: 2 ** 20 },
};

/** A smaller ratio would be shown as 1.0, so it is a tie even if the ranges do not overlap. */
const WIN_RATIO_MIN = 1.05;

/** The cells of a table's row, by the headings of their columns. */
type ShownRow = Readonly<Record<string, string>>;

export interface Ratio {
  readonly label: string;
  /** The peer with the best median. */
  readonly peer: string;
  /** The ratio of the medians. Above 1, tangolog is better. */
  readonly ratio: number;
  readonly verdict: 'win' | 'tie' | 'loss';
}

/**
 * Replaces all tables, or only the tables of the section `onlyTitle`. `origin` describes the run, and is
 * written below the heading of the page or of that section, followed by the failures of peers.
 */
export function writeFigures(
  page: string,
  rounds: readonly Round[],
  origin: string,
  onlyTitle?: string,
): string {
  const sentences = [`${origin}.`, ...failuresOf(rounds)];
  const sections = [...sectionsOf(page)].map(([title, section], index) => {
    if (onlyTitle !== undefined && title !== onlyTitle) return section;
    const text = section.replace(TABLE, (_table, comment: string) => {
      const rows = rowsOf(comment);
      const peers = rows[0].peers.map(({ heading }) => heading);
      const heads = [
        'measurement',
        'unit',
        'tangolog',
        ...peers,
        ...peers.map((peer) => `vs. ${peer}`),
      ];
      return `${comment}\n${tableOf([heads, ...rows.map((row) => cellsOf(row, rounds))])}`;
    });
    const originLine =
      index === 0 || title === onlyTitle ? `\n**Measured on:** ${sentences.join(' ')}\n` : '';
    return text.replace(HEADING, (_all, heading) => heading + originLine);
  });
  return sections.join('');
}

/** Returns a sentence for each experiment and each peer whose trials have failed in it. */
export function failuresOf(rounds: readonly Round[]): string[] {
  const counts = new Map<string, number[]>();
  for (const [line, { peerFailures = [] }] of rounds.flatMap((round) => Object.entries(round))) {
    for (const { peer, isRepeat } of peerFailures) {
      const subject = `In \`${line.split(/[ ;]/)[0]}\`, ${peer}`;
      const both = counts.get(subject) ?? [0, 0];
      both[Number(isRepeat)]++;
      counts.set(subject, both);
    }
  }
  return Array.from(counts, ([subject, [trials, repeats]]) => {
    return `${subject} failed in ${count(trials, 'trial')} and in ${count(repeats, 'repeat')}.`;
  });
}

/**
 * Fills the tables of the README's section "Performance" with the page's medians. A row is found by its
 * label, and a column by its heading. Throws if the page has no such row.
 */
export function quoteFigures(readme: string, page: string): string {
  const rows = shownRowsOf(page);
  const quoteTable = (table: string): string => {
    const [heads, ...body] = parseTable(table);
    const quoted = body.map(([label]) => {
      const row = findRow(rows, label);
      return [label, ...heads.slice(1).map((head) => row[head]?.replace(/ \(.*/, '') ?? '–')];
    });
    return tableOf([heads, ...quoted]);
  };
  return readme.replace(PERFORMANCE, (section) => section.replace(TABLE_LINES, quoteTable));
}

/**
 * Compares tangolog with the best peer in each row that the README quotes. A tie with any peer rules out a
 * win. Omits a row without a peer, and a row in which a peer has no value.
 */
export function ratiosOf(readme: string, page: string): Ratio[] {
  const rows = shownRowsOf(page);
  const labels = [...shownRowsOf(PERFORMANCE.exec(readme)?.[0] ?? '').keys()];
  return labels.flatMap((label) => {
    const row = findRow(rows, label);
    if (PEERS.some((peer) => row[peer] === FAILED)) return [];
    const median = (store: string) => Number.parseFloat(row[store].replace(/[*,]/g, ''));
    const ratios = PEERS.filter((peer) => peer in row).map((peer): Ratio => {
      const [own, other] = [median('tangolog'), median(peer)];
      const verdict = row[`vs. ${peer}`].split(',')[0] as Ratio['verdict'];
      return { label, peer, ratio: row.unit === 'per s' ? own / other : other / own, verdict };
    });
    const [best] = ratios.sort((a, b) => a.ratio - b.ratio);
    const isTie = best?.verdict === 'win' && ratios.some(({ verdict }) => verdict === 'tie');
    return best ? [isTie ? { ...best, verdict: 'tie' } : best] : [];
  });
}

/** Returns the rows of all tables in the text, by their labels. */
function shownRowsOf(text: string): Map<string, ShownRow> {
  const tables =
    text
      .replace(/<!--[^>]*>/g, '')
      .replace(MARKS, '')
      .match(TABLE_LINES) ?? [];
  const rows = tables
    .map(parseTable)
    .flatMap(([heads, ...body]) =>
      body.map((cells) => Object.fromEntries(cells.map((cell, i) => [heads[i], cell]))),
    );
  return new Map(rows.map((row) => [row.measurement, row]));
}

function findRow(rows: ReadonlyMap<string, ShownRow>, label: string): ShownRow {
  const row = rows.get(label);
  if (row !== undefined) return row;
  throw new Error(`the README quotes a row that the page lacks: label=${label}`);
}

function cellsOf(row: FigureRow, rounds: readonly Round[]): string[] {
  const samples = rounds
    .filter((round) => row.step in round)
    .map((round) => sampleOf(row, round[row.step]));
  if (samples.length === 0) throw new Error(`the row '${row.label}' was not measured`);
  const { unit, evidence } = samples[0].result;
  const isRate = unit.endsWith('/s');
  const exact = samples[0].values
    .map((_, i) => samples.flatMap(({ values }) => values[i] ?? []))
    .map((values) => (values.length > 0 ? spreadOf(values) : undefined));
  const scales = Object.entries(SCALES[unit] ?? { [isRate ? 'per s' : unit]: 1 });
  const [shownUnit, size] =
    scales.find(([, one]) => exact.every((spread) => !spread || spread.median >= one)) ??
    scales[scales.length - 1];
  // Compare the rounded values, so that a reader can check each verdict.
  const round = (value: number): number => Number((value / size).toPrecision(3));
  const spreads = exact.map((one) => one && spreadOf([one.min, one.median, one.max].map(round)));
  const beats = (a: Spread, b: Spread): boolean =>
    isRate
      ? a.min > b.max && a.median >= b.median * WIN_RATIO_MIN
      : a.max < b.min && b.median >= a.median * WIN_RATIO_MIN;
  const [own, ...others] = spreads as [Spread, ...(Spread | undefined)[]];
  const values = spreads.map((spread) => {
    if (spread === undefined) return FAILED;
    const isBest = spreads.every((other) => other !== undefined && !beats(other, spread));
    const bold = others.length > 0 && isBest ? '**' : '';
    return `${bold}${digits(spread.median)}${bold} (${digits(spread.min)}–${digits(spread.max)})`;
  });
  const marks =
    (evidence?.isOversubscribed ? ' †' : '') + (samples.length < rounds.length ? ' ‡' : '');
  const verdicts = others.map((other) => {
    if (other === undefined) return '–';
    const ratio = digits(isRate ? own.median / other.median : other.median / own.median, 2);
    if (beats(own, other)) return `win, ${ratio} ×`;
    return beats(other, own) ? `loss, ${ratio} ×` : 'tie';
  });
  return [row.label + marks, shownUnit, ...values, ...verdicts];
}

/** Formats a value with `length` significant digits. */
export function digits(value: number, length = 3): string {
  return value.toLocaleString('en-US', {
    minimumSignificantDigits: length,
    maximumSignificantDigits: length,
  });
}

function tableOf([heads, ...rows]: string[][]): string {
  const alignments = heads.map((head) =>
    /^(measurement|unit|vs\. .*)$/.test(head) ? '---' : '--:',
  );
  return [heads, alignments, ...rows].map((cells) => `| ${cells.join(' | ')} |\n`).join('');
}

/** Returns the cells of the headings, and then of each row. */
function parseTable(table: string): string[][] {
  const [heads, _alignments, ...rows] = table.trimEnd().split('\n');
  return [heads, ...rows].map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
}
