/** Renders the live panels of the page as HTML, keyed by the id of their container element. */
import type { Extent, Range } from '../../actors/projection.ts';
import { isoTime } from '../../common/dates.ts';
import { count, grouped, humanise, percent } from '../../common/text/numbers.ts';
import type { UnitStats } from '../stats/tango-stats.ts';
import type { DashboardProcess, DashboardStats, DashboardThread } from './dashboard-stats.ts';
import { COUNTS, describeSize, formatAge, RATES } from './format.ts';
import { type Html, html } from './html.ts';
import { describeRoles } from './log-changes.ts';
import { type LogSize, unitUsage } from './log-size.ts';
import { POSITION_STATES, type PositionState, type Tape } from './tape.ts';

export type PanelId = 'state' | 'rates' | 'tape' | 'chains' | 'threads' | 'changes';

/** These panels are rendered by tango-objects/, which knows the object classes. */
export type ObjectPanels = Readonly<Record<'objects' | 'locks' | 'jobs', string>>;

/** The panel `processes` exists only for a log that was opened with `processes: true`. */
export type LogPanels = Readonly<Record<PanelId, string>> & { readonly processes?: string };

export function panels(statistics: DashboardStats): LogPanels {
  const { processes } = statistics;
  return {
    ...(processes && { processes: processesPanel(processes).text }),
    state: statePanel(statistics).text,
    rates: ratesPanel(statistics).text,
    tape: tapePanel(statistics).text,
    chains: chainsPanel(statistics).text,
    threads: threadsPanel(statistics).text,
    changes: changesPanel(statistics).text,
  };
}

function statePanel({ epoch, isReconfiguring, tail, streams }: DashboardStats): Html {
  const state = isReconfiguring
    ? html`<b class="busy">reconfiguring</b>`
    : html`<b class="well">serving</b>`;
  const streamCount = count(streams, 'stream');
  return html`${state} epoch ${grouped(epoch)} · tail ${grouped(tail)} · ${streamCount}`;
}

function ratesPanel({ history, totals, processes }: DashboardStats): Html {
  const now = history.at(-1);
  // Appends to a shared store are not timed.
  const rates = RATES.filter(({ name }) => processes === undefined || name !== 'appendNs');
  const charts = rates.map(({ title, name, show }) => {
    const values = history.map((rates) => rates[name]);
    const value = now === undefined ? '–' : show(now[name]);
    return html`<div class="chart"><h3>${title}</h3><p><b>${value}</b></p>${chart(values)}
<small>peak ${show(Math.max(0, ...values))}</small></div>`;
  });
  const counts = COUNTS.map(([name, title]) => {
    const rate = now === undefined || now[name] === 0 ? '' : `${humanise(now[name])}/s`;
    return html`<div><dt>${title}</dt><dd>${grouped(totals[name])} <i>${rate}</i></dd></div>`;
  });
  const scope =
    processes === undefined
      ? ''
      : html`<p class="note"><small>Appends and Trimmed cover all processes. The other values cover only
this process.</small></p>`;
  return html`<div class="charts">${charts}</div><dl>${counts}</dl>${scope}`;
}

/** Draws a chart of the last 60 samples (x = 0 to 59), with the newest value on the right. */
function chart(values: readonly number[]): Html {
  const top = Math.max(1, ...values);
  const points = values.map((value, i) => {
    const x = 60 - values.length + i;
    return `${x} ${(20 - (19 * value) / top).toFixed(1)}`;
  });
  if (points.length < 2) return html`<svg viewBox="0 0 59 21" aria-hidden="true"></svg>`;
  const line = `M${points.join('L')}`;
  const area = `${line}V21H${60 - values.length}Z`;
  return html`<svg viewBox="0 0 59 21" preserveAspectRatio="none" aria-hidden="true">
<path class="area" d="${area}"/><path class="line" d="${line}"/></svg>`;
}

function chainsPanel(statistics: DashboardStats): Html {
  const { ranges, earlierRanges, spareUnits, size } = statistics;
  const rows = ranges.map((range) => rangeRow(range, statistics)).reverse();
  const earlier = earlierRanges > 0 ? ` ${count(earlierRanges, 'earlier range')} not shown.` : '';
  const log = html`<p>Log size: ${describeSize(size)}</p>`;
  return html`${log}${rows}<p><small>${count(spareUnits, 'spare unit')}.${earlier}</small></p>`;
}

/** Renders the last range in detail. For an earlier range, which has an end, lists only the unit ids. */
function rangeRow({ from, to, extents }: Range, statistics: DashboardStats): Html {
  if (to === undefined) {
    const chains = extents.map((extent) => chainRow(extent, statistics));
    return html`<h3>Positions ${grouped(from)} and above</h3>${chains}`;
  }
  const chains = extents.map(({ chain }) => (chain.length === 0 ? 'lost' : chain.join(' → ')));
  const range = `Positions ${grouped(from)} to ${grouped(to - 1)}`;
  return html`<p><small>${range}:</small> ${chains.join(', ')}</p>`;
}

function chainRow({ chain }: Extent, { units, newUnits, threads, size }: DashboardStats): Html {
  if (chain.length === 0) return html`<p class="chain lost">every replica is lost</p>`;
  const boxes = chain.map((unit, i) => {
    const stats = units.find((candidate) => candidate.unit === unit);
    const host = threads.find((thread) => thread.units.includes(unit));
    const where = host === undefined ? 'no thread' : `thread ${host.thread}`;
    const kind = host?.isAlive ? (newUnits.includes(unit) ? 'unit new' : 'unit') : 'unit dead';
    const arrow = i === 0 ? html`` : html`<span class="arrow">→</span>`;
    return html`${arrow}<span class="${kind}"><b>unit ${unit}</b> <small>${where}</small>
${usageBar(stats, size)}</span>`;
  });
  return html`<p class="chain">${boxes}</p>`;
}

function usageBar(stats: UnitStats | undefined, size: LogSize): Html {
  if (stats === undefined) return html``;
  const usage = unitUsage(stats, size);
  if ('bytes' in usage) return html`<small>${humanise(usage.bytes, 'bytes')} in memory</small>`;
  const { share } = usage;
  const width = (100 * share).toFixed(1);
  return html`<svg class="full" viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true">
<rect width="${width}" height="1"/></svg><small>${percent(share)} full</small>`;
}

function threadsPanel({ threads, moreThreads }: DashboardStats): Html {
  const rows = threads.map(threadRow);
  const omitted =
    moreThreads === 0
      ? ''
      : html`<p class="note"><small>And ${grouped(moreThreads)} more.</small></p>`;
  return html`<table class="threads"><thead><tr><th>thread</th><th>roles</th><th>appends/s</th>
<th>log reads/s</th><th>messages/s</th></tr></thead><tbody>${rows}</tbody></table>${omitted}`;
}

function threadRow(statistics: DashboardThread): Html {
  const { thread, isAlive, isThis, rates } = statistics;
  const roles = `${describeRoles(statistics)}${isThis ? ' (dashboard)' : ''}`;
  const cell = (value = 0): Html => html`<td>${value === 0 ? '' : humanise(value)}</td>`;
  const exited = isAlive ? '' : 'exited: ';
  return html`<tr class="${isAlive ? '' : 'dead'}"><td>${thread}</td><td>${exited}${roles}</td>
${cell(rates?.appends)}${cell(rates?.reads)}${cell(rates?.received)}</tr>`;
}

function processesPanel(processes: readonly DashboardProcess[]): Html {
  const rows = processes.map(({ pid, process, openedAt, isFrozen, isThis }) => {
    const opened = `${isoTime(openedAt)?.slice(0, 19).replace('T', ' ')} UTC`;
    return html`<tr class="${isFrozen ? 'dead' : ''}"><td>${pid}${isThis ? ' (this process)' : ''}</td>
<td>${process}</td><td>${opened}</td><td>${isFrozen ? 'frozen' : 'running'}</td></tr>`;
  });
  return html`<table class="named"><thead><tr><th>pid</th><th>process</th><th>opened</th><th>state</th>
</tr></thead><tbody>${rows}</tbody></table>
<p class="note"><small>The storage units, threads and events below belong to this process.</small></p>`;
}

function changesPanel({ changes }: DashboardStats): Html {
  if (changes.length === 0) return html`<p><small>No events since the log was opened.</small></p>`;
  const rows = changes.map(
    ({ secondsAgo, what }) =>
      html`<li><small>${formatAge(secondsAgo)}</small><span>${what}</span></li>`,
  );
  return html`<ul>${rows}</ul>`;
}

const STATE_NAMES: Readonly<Record<PositionState, string>> = {
  entry: 'entries',
  junk: 'junk',
  open: 'unwritten',
  trimmed: 'trimmed',
  lost: 'lost',
};
const TAPE_HEIGHT = 20;

/** Draws the log as a tape that shows the state of its positions, with a legend. */
function tapePanel({ tape, decidedMark, durableMark }: DashboardStats): Html {
  const { from, to, last } = tape;
  if (from === to)
    return html`<p>The log is empty: everything below ${grouped(to)} is trimmed.</p>`;
  const disk =
    durableMark === undefined
      ? ''
      : ` Positions below ${grouped(durableMark)} are on disk (green).`;
  return html`${overview(tape, durableMark)}
<p class="ends"><small>oldest position: ${grouped(from)}</small>
<small>next position (tail): ${grouped(to)}</small></p>
<h3>The last ${last.length} positions</h3>${lastPositions(last)}
<p class="legend">${legend(tape)}</p>
<p><small>All positions below ${grouped(decidedMark)} are written.${disk}</small></p>`;
}

/** Draws each cell as a bar that is stacked by state, and underlines the durable part of the log. */
function overview({ from, to, cells }: Tape, durableMark: number | undefined): Html {
  const paths = POSITION_STATES.map((state) => {
    const parts = cells.map((cell, i) => {
      const count = cell[state];
      if (count === undefined) return '';
      const total = sumOf(cell, POSITION_STATES);
      const bottom = sumOf(cell, POSITION_STATES.slice(0, POSITION_STATES.indexOf(state)));
      const top = TAPE_HEIGHT * (1 - (bottom + count) / total);
      return `M${i} ${top.toFixed(1)}h1v${((TAPE_HEIGHT * count) / total).toFixed(1)}h-1z`;
    });
    return html`<path class="${state}" d="${parts.join('')}"/>`;
  });
  const onDisk = durableMark === undefined ? 0 : Math.max(0, (durableMark - from) / (to - from));
  const width = onDisk * cells.length;
  const disk = html`<rect class="disk" y="${TAPE_HEIGHT + 1}" width="${width}" height="2"/>`;
  const box = `0 0 ${cells.length} ${TAPE_HEIGHT + 3}`;
  return html`<svg class="tape" viewBox="${box}" preserveAspectRatio="none"
role="img" aria-label="the log from ${grouped(from)} to ${grouped(to)}">${paths}${disk}</svg>`;
}

function sumOf(cell: Tape['cells'][number], states: readonly PositionState[]): number {
  return states.reduce((sum, state) => sum + (cell[state] ?? 0), 0);
}

function lastPositions(last: readonly PositionState[]): Html {
  const paths = POSITION_STATES.map((state) => {
    const parts = last.map((actual, i) => (actual === state ? `M${i} 0h.8v1h-.8z` : ''));
    return html`<path class="${state}" d="${parts.join('')}"/>`;
  });
  return html`<svg class="last" viewBox="0 0 ${last.length} 1" preserveAspectRatio="none"
role="img" aria-label="the last positions">${paths}</svg>`;
}

function legend({ cells }: Tape): readonly Html[] {
  const sums = POSITION_STATES.map((state) =>
    cells.reduce((sum, cell) => sum + (cell[state] ?? 0), 0),
  );
  const total = sums.reduce((sum, count) => sum + count, 0);
  return POSITION_STATES.flatMap((state, i) => {
    if (sums[i] === 0 && state === 'lost') return [];
    const share = sums[i] === 0 ? '' : ` ${percent(sums[i] / total)}`;
    return [html`<span><i class="${state}"></i>${STATE_NAMES[state]}${share}</span> `];
  });
}
