/** Renders HTML tables for a paper's experiment: its constants, and the results of the experiments it ran. */

import { humanise } from '../../common/text/numbers.ts';
import { listDetails, listParameters } from '../harness/result-table.ts';
import type { Constant } from '../papers/paper-experiment.ts';
import type { ExperimentResults } from './experiment-points.ts';
import { escapeHtml } from './page/escape.ts';
import { capitalize } from './words.ts';

type Result = ExperimentResults['results'][number];

/** Renders the results and notes of one experiment. */
export function resultsSection({ name, title, results, notes }: ExperimentResults): string {
  const hasLimit = results.some(({ limit }) => limit !== undefined);
  const heads = ['Result', 'Parameters', 'Value', ...(hasLimit ? ['Limit'] : [])];
  const rows = results.map((result) => {
    const { parameters, value, unit, limit } = result;
    const details = describeDetails(result);
    const small = details === '' ? '' : `<small>${escapeHtml(details)}</small>`;
    const shownLimit = limit === undefined ? '–' : humanise(limit, unit);
    return [
      escapeHtml(result.name),
      escapeHtml(listParameters(parameters)),
      `${escapeHtml(humanise(value, unit))}${small}`,
      ...(hasLimit ? [escapeHtml(shownLimit)] : []),
    ];
  });
  const sentences = notes.map((note) => `<li>${escapeHtml(note)}</li>`);
  const list = sentences.length === 0 ? '' : `<ul class="notes">${sentences.join('')}</ul>`;
  return section(name, title, `Results of the experiment ${name}.`, heads, rows) + list;
}

/** Lists a result's details (minimum and maximum, or percentiles), followed by the values of its peers. */
function describeDetails(result: Result): string {
  const { unit, peers = {} } = result;
  const others = Object.entries(peers).map(([name, value]) => `${name} ${humanise(value, unit)}`);
  return [listDetails(result), ...others].filter(Boolean).join(', ');
}

export function constantsSection(constants: readonly Constant[]): string {
  const rows = constants.map(({ what, paper, here }) =>
    [capitalize(what), paper, here].map(escapeHtml),
  );
  const caption = 'Constants of this implementation. They are not measured.';
  return section('constants', 'Sizes and limits', caption, ['What', 'The paper', 'Here'], rows);
}

/** Renders a section with a table. The cells must already be HTML. */
function section(
  id: string,
  title: string,
  caption: string,
  heads: readonly string[],
  rows: readonly (readonly string[])[],
): string {
  const head = heads.map((text) => `<th scope="col">${escapeHtml(text)}</th>`).join('');
  const body = rows.map(([first, ...cells]) => {
    return `<tr><th scope="row">${first}</th>${cells.map((one) => `<td>${one}</td>`).join('')}</tr>`;
  });
  return `<section aria-labelledby="${id}-title">
<div class="heading"><h2 id="${id}-title">${escapeHtml(title)}</h2></div>
<div class="scroll" role="region" aria-labelledby="${id}-title" tabindex="0">
<table class="words">
<caption>${escapeHtml(caption)}</caption>
<thead><tr>${head}</tr></thead>
<tbody>
${body.join('\n')}
</tbody>
</table>
</div>
</section>`;
}
