/** Formats the results of an experiment for the terminal. */
import { humanise, textTable } from '../../cli/text/table.ts';
import type { ParameterValue, Result } from './experiment.ts';

/** Returns the results as a text table, without empty columns. */
export function resultTable(results: readonly Result[]): string {
  const heads = ['name', 'value', 'limit', 'ratio', 'details', 'beside', 'parameters'];
  const rows = results.map((result) => [
    result.name,
    humanise(result.value, result.unit),
    result.limit === undefined ? '' : humanise(result.limit, result.unit),
    result.ratio === undefined ? '' : humanise(result.ratio * 100, '%'),
    listDetails(result),
    listPeers(result),
    listParameters(result.parameters),
  ]);
  const used = heads.map((_head, column) => rows.some((row) => row[column] !== ''));
  return textTable(
    heads.filter((_head, column) => used[column]),
    rows.map((row) => row.filter((_cell, column) => used[column])),
  );
}

function listDetails({ details = {}, unit, detailsUnit = unit }: Result): string {
  return Object.entries(details)
    .map(([name, value]) => `${name} ${humanise(value, name === 'count' ? '' : detailsUnit)}`)
    .join(', ');
}

/** Lists each peer's value and the ratio of the result to it. */
function listPeers({ peers = {}, value, unit }: Result): string {
  return Object.entries(peers)
    .map(
      ([name, figure]) => `${name} ${humanise(figure, unit)} (${humanise(value / figure, '')} ×)`,
    )
    .join(', ');
}

export function listParameters(parameters: Readonly<Record<string, ParameterValue>>): string {
  return Object.entries(parameters)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ');
}
