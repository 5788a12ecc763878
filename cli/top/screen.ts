/** Renders a dashboard's statistics as lines of text, 80 columns wide. */

import { count, grouped, humanise, percent } from '../../common/text/numbers.ts';
import type { DashboardStats, DashboardThread } from '../../runtime/dashboard/dashboard-stats.ts';
import { COUNTS, describeSize, formatAge, RATES } from '../../runtime/dashboard/format.ts';
import { describeRoles } from '../../runtime/dashboard/log-changes.ts';
import { unitUsage } from '../../runtime/dashboard/log-size.ts';
import type { PositionState, Tape } from '../../runtime/dashboard/tape.ts';

export const WIDTH = 80;
const CHART_WIDTH = 40;
const LEVELS = '▁▂▃▄▅▆▇█';

/**
 * The symbol for each position state, rarest first. Of the states that occur among its positions, a column
 * shows the first in this list, so that rare states stay visible.
 */
const SYMBOLS: readonly (readonly [PositionState, string])[] = [
  ['lost', '!'],
  ['open', 'o'],
  ['junk', 'x'],
  ['trimmed', '.'],
  ['entry', '█'],
];

/** How many events are shown at the top, where even a small terminal displays them. Older events go last. */
const EVENTS_AT_TOP = 3;
/** How many counters fit on one line. */
const COUNTS_SHOWN = 4;

export function screen(stats: DashboardStats): string[] {
  const { epoch, tail, streams, isReconfiguring, threads, moreThreads, changes } = stats;
  const state = isReconfiguring ? 'RECONFIGURING' : 'serving';
  const events = changes.map(
    ({ secondsAgo, what }) => `${formatAge(secondsAgo).padEnd(12)}${what}`,
  );
  const earlier = events.slice(EVENTS_AT_TOP);
  const lines = [
    `tangolog: ${state}, epoch ${grouped(epoch)}, tail ${grouped(tail)}, ` +
      `${count(streams, 'stream')}`,
    ...events.slice(0, EVENTS_AT_TOP),
    '',
    ...RATES.map((rate) => rateLine(stats, rate)),
    countsLine(stats),
    '',
    ...tapeLines(stats.tape),
    '',
    ...chainLines(stats),
    '',
    threadColumns('thread', 'roles', 'appends/s', 'log reads/s', 'messages/s'),
    ...threads.map(threadLine),
    ...(moreThreads === 0 ? [] : [`and ${grouped(moreThreads)} more`]),
    ...(earlier.length === 0 ? [] : ['', ...earlier]),
  ];
  return lines.map(printable);
}

/**
 * Replaces control characters, so that data from another process cannot control the terminal, and truncates
 * the line.
 */
function printable(line: string): string {
  return line.replace(/\p{C}/gu, '?').slice(0, WIDTH).trimEnd();
}

function rateLine(
  { history }: DashboardStats,
  { title, name, show }: (typeof RATES)[number],
): string {
  const values = history.slice(-CHART_WIDTH).map((rates) => rates[name]);
  const latest = values.at(-1);
  const top = Math.max(...values);
  const curve = values.map((value) => LEVELS[top <= 0 ? 0 : Math.round((7 * value) / top)]);
  const value = latest === undefined ? '–' : show(latest);
  const peak = latest === undefined ? '' : `  peak ${show(top)}`;
  return `${title.padEnd(11)}${value.padStart(10)}  ${curve.join('').padStart(CHART_WIDTH)}${peak}`;
}

function countsLine({ totals }: DashboardStats): string {
  const shown = COUNTS.slice(0, COUNTS_SHOWN);
  return shown.map(([name, title]) => `${title} ${grouped(totals[name])}`).join(', ');
}

/**
 * Draws the states of the log's positions in two rows: a sample of all untrimmed positions, and then the most
 * recent positions, one per column.
 */
function tapeLines({ from, to, cells, last }: Tape): string[] {
  if (cells.length === 0) return ['the log is empty'];
  const symbolOf = (occurs: (state: PositionState) => boolean): string =>
    SYMBOLS.find(([state]) => occurs(state))?.[1] ?? ' ';
  const columns = Math.min(WIDTH, cells.length);
  const partAt = (column: number): number => Math.floor((column * cells.length) / columns);
  // The tape can have more cells (ranges of positions) than there are columns, so a column may cover two.
  const symbols = Array.from({ length: columns }, (_, column) => {
    const parts = cells.slice(partAt(column), partAt(column + 1));
    return symbolOf((state) => parts.some((cell) => cell[state] !== undefined));
  });
  const ends = [grouped(from), grouped(to)];
  return [
    `${ends[0]}${' '.repeat(Math.max(1, WIDTH - ends[0].length - ends[1].length))}${ends[1]}`,
    symbols.join(''),
    'last positions: █ entry   x junk   o unwritten   . trimmed   ! lost',
    last
      .slice(-WIDTH)
      .map((current) => symbolOf((state) => state === current))
      .join(''),
  ];
}

/** Lists the chains of each range, newest range first, with each unit's usage. */
function chainLines({ ranges, units, earlierRanges, spareUnits, size }: DashboardStats): string[] {
  const used = new Map(
    units.map((stats) => {
      const usage = unitUsage(stats, size);
      return [stats.unit, 'share' in usage ? percent(usage.share) : humanise(usage.bytes, 'bytes')];
    }),
  );
  const lines = ranges.map(({ from, to, extents }) => {
    const chains = extents.map(({ chain }) =>
      chain.length === 0
        ? 'lost'
        : chain.map((unit) => `${unit} (${used.get(unit) ?? percent(0)})`).join(' → '),
    );
    const end = to === undefined ? 'and above' : `to ${grouped(to - 1)}`;
    return `positions ${grouped(from)} ${end}: units ${chains.join(', ')}`;
  });
  const more = earlierRanges === 0 ? '' : `, ${count(earlierRanges, 'earlier range')}`;
  const log = `; log size: ${describeSize(size)}`;
  return [...lines.reverse(), `${count(spareUnits, 'spare unit')}${more}${log}`];
}

function threadLine(threadStats: DashboardThread): string {
  const { thread, isAlive, rates } = threadStats;
  const roles = `${isAlive ? '' : 'exited: '}${describeRoles(threadStats)}`;
  const cells = [rates?.appends, rates?.reads, rates?.received];
  return threadColumns(
    String(thread),
    roles,
    ...cells.map((value) => (value ? humanise(value) : '')),
  );
}

function threadColumns(thread: string, roles: string, ...cells: readonly string[]): string {
  const columns = cells.map((cell) => cell.padStart(12));
  return `${thread.padStart(6)}  ${roles.slice(0, 36).padEnd(36)}${columns.join('')}`;
}
