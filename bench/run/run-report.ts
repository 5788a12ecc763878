/** The output of `tangolog run`: a header, the verdict and results, and a timeline for each link. */

import { describeMachine, readMachine } from '../../common/text/machine.ts';
import { count } from '../../common/text/numbers.ts';
import { showBytes } from '../../common/text/option-values.ts';
import { textTable } from '../../common/text/table.ts';
import type { Link, LinkReport, RunOptions } from './stress-run.ts';

/** Formats the header. `what` holds the phrases that describe the workload. */
export function formatHeader(
  { threads, units, replicas, logBytes, faults }: Omit<RunOptions, 'link'>,
  links: readonly Link[],
  what: readonly string[],
): string {
  const size = Number.isFinite(logBytes) ? `of ${showBytes(logBytes)}` : 'without a limit';
  const parts = [
    `${count(threads, 'thread')} over the ${links.join(' link, then the ')} link`,
    `${count(units, 'unit')} ${size} in chains of ${replicas}`,
    ...what,
    faults ? 'threads killed during the load' : 'no threads killed',
  ];
  return `${wrap(describeMachine(readMachine()))}\n${wrap(parts.join(', '))}`;
}

/**
 * Formats the final report.
 *
 * @param rates The column headings of each report's rates.
 * @param loadWarning A warning about other load on the machine, if any.
 */
export function summarise(
  reports: readonly LinkReport[],
  verdict: string,
  rates: readonly string[],
  loadWarning: string | undefined,
): string {
  const rows = reports.map(({ link, rates, latency }) => [`${link} link`, ...rates, ...latency]);
  const heads = ['', ...rates, 'p50', 'p99', 'p99.9', 'max'];
  const lines = ['', wrap(`ok: ${verdict}`), '', textTable(heads, rows)];
  if (loadWarning !== undefined) lines.push('', wrap(loadWarning));
  for (const { link, load, events, notKilled, details } of reports) {
    lines.push('', `${link} link: ${load}`);
    for (const { atMs, what } of events.toSorted((a, b) => a.atMs - b.atMs)) {
      lines.push(wrap(`${(atMs / 1000).toFixed(1).padStart(5)} s  ${what}`, 9));
    }
    const skipped = notKilled.map((target) => `${target}: not killed, the load ended first`);
    for (const detail of [...skipped, ...details]) lines.push(wrap(`  ${detail}`, 2));
  }
  return lines.join('\n');
}

/** Wraps `text` at the terminal's width, and indents continuation lines by `indent` spaces. */
export function wrap(
  text: string,
  indent = 0,
  columns = process.stdout.columns ?? Number.POSITIVE_INFINITY,
): string {
  const margin = ' '.repeat(indent);
  const lines: string[] = [];
  let line = '';
  for (const word of text.split(/(?<=\S) /)) {
    const longer = line === '' ? word : `${line} ${word}`;
    if (longer.length <= columns || line.trim() === '') line = longer;
    else {
      lines.push(line);
      line = margin + word;
    }
  }
  return [...lines, line].join('\n');
}
