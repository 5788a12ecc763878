/**
 * Reads what docs/reference/figures.md asks to measure, and writes the results into the page. An HTML
 * comment specifies the table below it:
 *
 *   <!-- table lmdb, SQLite=better-sqlite3     the peers, as heading=name; the name `limit` is the limit
 *   object-get keys=[1000]; repeats=2          an experiment, with JSON values that replace its defaults
 *   | `map.get` | get [keys=1000]              a row: a unique label, and the result's name and parameters
 *   | ratio | get [keys=1] ÷ get [keys=9]      a row with the ratio of two results
 *   -->
 *
 * A quick run ignores the values after the semicolon. An experiment runs once, even for several tables.
 * A section that was measured without the rest of the page names its own run below its heading.
 */
import { humanise } from '../../common/text/numbers.ts';
import { isSelected, type ParameterValue, type Result } from '../harness/experiment.ts';

/** A store wins if it is better by at least this factor. */
const WIN_MIN = 1.1;
const SUMMARY = /(<!-- summary -->\n)([\s\S]*?)(<!-- end -->)/;
const ORIGIN = /\n\*\*Measured on:\*\* .*\n/;
/** Matches the heading of a section, and the section's own origin if it has one. */
const HEADING = new RegExp(`^(## .*\n)(?:${ORIGIN.source})?`);

/** `ratio` is above 1 if tangolog is better. */
type Comparison = { readonly ratio: number; readonly label: string };

/** Matches a comment and the table below it, if there is one. */
const TABLE = /(<!-- table(.*)\n([^>]*)\n-->\n)(?:\n(?:\|.*\n)+)?/g;

type FigureRow = ReturnType<typeof rowsOf>[number];

/** Parses the lines of a comment. */
function rowsOf(lines: string) {
  return lines.split(/\n(?!\|)/).flatMap((group) => {
    const [head, ...rows] = group.split('\n');
    return rows.map((row) => {
      const [, label, selectors] = row.split('|').map((cell) => cell.trim());
      return { experiment: head.split(/[ ;]/)[0], head, label, selectors: selectors.split(' ÷ ') };
    });
  });
}

/** Returns the parts of the page by their titles. The part above the first section has the page's title. */
export function sectionsOf(page: string): Map<string, string> {
  const parts = page.split(/^(?=## )/m);
  return new Map(parts.map((part) => [part.split('\n')[0].replace(/^#+ /, ''), part]));
}

/** Returns the parameters of each experiment. The parameter `only` lists the selectors of its rows. */
export function plansOf(page: string, isQuick: boolean) {
  const plans = new Map<string, Record<string, ParameterValue> & { only: string[] }>();
  for (const row of [...page.matchAll(TABLE)].flatMap((table) => rowsOf(table[3]))) {
    const plan = plans.get(row.experiment) ?? { only: [] };
    const settings = isQuick ? row.head.split(';')[0] : row.head;
    for (const [, name, value] of settings.matchAll(/(\w+)=([^ ;]+)/g))
      plan[name] = JSON.parse(value);
    plans.set(row.experiment, { ...plan, only: [...plan.only, ...row.selectors] });
  }
  return plans;
}

/**
 * Replaces the tables and their rows in the summary: all of them, or only the tables of the section
 * `onlyTitle`. `missing` lists the rows in which a value is shown as a dash.
 */
export function writeFigures(
  page: string,
  results: Record<string, readonly Result[]>,
  origin: string,
  onlyTitle?: string,
) {
  const missing: FigureRow[] = [];
  const summary = [['section', 'wins', 'ties', 'losses', 'largest win', 'largest loss']];
  const oldTop = SUMMARY.exec(page)?.[2] ?? '';
  const originLine = `\n**Measured on:** ${origin}.\n`;
  const sections = [...sectionsOf(page)].map(([title, section]) => {
    if (onlyTitle !== undefined && title !== onlyTitle) {
      const oldRow = oldTop.split('\n').find((row) => row.startsWith(`| ${title} |`));
      if (oldRow) summary.push(oldRow.slice(2, -2).split(' | '));
      return section;
    }
    const comparisons: Comparison[] = [];
    const text = section.replace(TABLE, (_table, comment: string, list: string, lines: string) => {
      const peers = list.match(/[^, ][^,]*/g)?.map((peer) => peer.split('=')) ?? [];
      const rows = rowsOf(lines).map((row) => {
        const cells = cellsOf(row, results[row.experiment] ?? [], peers, comparisons);
        if (cells.includes('–')) missing.push(row);
        return [row.label, ...cells];
      });
      const heads = ['measurement', 'tangolog', ...peers.map(([heading]) => heading)];
      return `${comment}\n${tableOf([heads, ...rows])}`;
    });
    if (comparisons.length > 0) summary.push([title, ...tally(comparisons)]);
    return text.replace(HEADING, (_all, heading) => heading + (onlyTitle ? originLine : ''));
  });
  const top = `${onlyTitle ? (ORIGIN.exec(oldTop)?.[0] ?? '') : originLine}\n${tableOf(summary)}\n`;
  return {
    text: sections.join('').replace(SUMMARY, (_all, start, _old, end) => start + top + end),
    missing,
  };
}

/** Replaces each row in the README's section "Performance" with the page's row that has the same label. */
export function quoteFigures(readme: string, page: string): string {
  const rows = page.replace(/<!--[^>]*>/g, '').split('\n');
  const quote = (_row: string, label: string) =>
    rows.find((row) => row.startsWith(label)) ?? `${label} not in figures.md |`;
  return readme.replace(/## Performance\n[\s\S]*?\n## /, (section) =>
    section.replace(/^(\| (?!measurement|---)[^|]*\|).*/gm, quote),
  );
}

/** Returns the cells for tangolog and for each peer, and adds the row's ratios to `comparisons`. */
function cellsOf(
  row: FigureRow,
  results: readonly Result[],
  peers: string[][],
  comparisons: Comparison[],
) {
  const found = row.selectors.map((selector) => results.filter((one) => isSelected(one, selector)));
  // A selector that matches several results is as wrong as a selector that matches none.
  if (found.some((matches) => matches.length !== 1 || !Number.isFinite(matches[0].value)))
    return ['–', ...peers.map(() => '–')];
  const [result, divisor] = found.flat();
  if (divisor) return [times(result.value / divisor.value)];
  const { value, unit } = result;
  const remarkOn = (store: string): string =>
    result.remarks?.[store] ? `; ${result.remarks[store]}` : '';
  const others = peers.map(([heading, name = heading]) => {
    const other = name === 'limit' ? result.limit : result.peers?.[name];
    if (typeof other !== 'number') return '–';
    const ratio = unit.endsWith('/s') ? value / other : other / value;
    comparisons.push({ ratio, label: `${row.label} (${heading})` });
    const verdict = ratio <= 1 / WIN_MIN ? `**${times(ratio)}, loss**` : times(ratio);
    return `${humanise(other, unit)} (${verdict})${remarkOn(name)}`;
  });
  return [describe(result) + remarkOn('tangolog'), ...others];
}

/** Formats a value with its evidence. */
function describe({ value, unit, parameters, details, evidence }: Result): string {
  const { failed, retried = 0, succeeded = 1, messagesPerOperation = 0 } = evidence ?? {};
  const isLinkRate = 'link' in parameters && unit.endsWith('/s') && evidence;
  const notes = [
    details?.p99 && `p99 ${humanise(details.p99, unit)}`,
    isLinkRate && `${Number(messagesPerOperation.toPrecision(2))} messages per entry`,
    retried >= succeeded / 100 && `${humanise(retried / succeeded, '')} retries per operation`,
    failed && `**${failed} of ${failed + succeeded} failed**`,
  ];
  const mark = evidence?.isOversubscribed ? ' †' : '';
  return [humanise(value, unit) + mark, ...notes.filter(Boolean)].join(', ');
}

function tally(comparisons: readonly Comparison[]): string[] {
  const sorted = comparisons.toSorted((a, b) => a.ratio - b.ratio);
  const wins = sorted.filter(({ ratio }) => ratio >= WIN_MIN);
  const losses = sorted.filter(({ ratio }) => ratio <= 1 / WIN_MIN);
  const counts = [wins.length, sorted.length - wins.length - losses.length, losses.length];
  const extremes = [wins.at(-1), losses.at(0)].map((one) =>
    one ? `${times(one.ratio)}: ${one.label}` : 'none',
  );
  return [...counts.map(String), ...extremes];
}

function times(ratio: number): string {
  return `${Number(ratio.toPrecision(3))} ×`;
}

function tableOf([heads, ...rows]: string[][]): string {
  return [heads, heads.map(() => '---'), ...rows]
    .map((cells) => `| ${cells.join(' | ')} |\n`)
    .join('');
}
