/** Formats the results of an experiment for the terminal. */
import { humanise } from '../../common/text/numbers.ts';
import { textTable } from '../../common/text/table.ts';
import type { Evidence } from './evidence.ts';
import type { ParameterValue, Result } from './experiment.ts';

/** Returns the results as a text table, without empty columns. */
export function resultTable(results: readonly Result[]): string {
  const headings = ['name', 'value', 'limit', 'ratio', 'details', 'beside', 'parameters'];
  headings.push('succeeded', 'failed', 'retried', 'messages/op', 'threads');
  const rows = results.map((result) => [
    result.name,
    humanise(result.value, result.unit),
    result.limit === undefined ? '' : humanise(result.limit, result.unit),
    result.ratio === undefined ? '' : humanise(result.ratio * 100, '%'),
    listDetails(result),
    listPeers(result),
    listParameters(result.parameters),
    ...(result.evidence ? evidenceCells(result.evidence) : []),
  ]);
  const isUsed = headings.map((_heading, column) => rows.some((row) => row[column]));
  return textTable(
    headings.filter((_heading, column) => isUsed[column]),
    rows.map((row) => row.filter((_cell, column) => isUsed[column])),
  );
}

function evidenceCells(evidence: Evidence): string[] {
  const { succeeded, failed, retried, messagesPerOperation, busyThreads, cores } = evidence;
  return [
    ...[succeeded, failed, retried].map((count) => humanise(count, '')),
    messagesPerOperation?.toFixed(2) ?? '',
    evidence.isOversubscribed ? `${busyThreads} > ${cores} cores` : `${busyThreads}`,
  ];
}

export function listDetails({ details = {}, unit, detailsUnit = unit }: Result): string {
  return Object.entries(details)
    .map(([name, value]) => `${name} ${humanise(value, name === 'count' ? '' : detailsUnit)}`)
    .join(', ');
}

/** Lists each peer's value, followed by the result's value divided by the peer's value. */
function listPeers({ peers = {}, value, unit }: Result): string {
  return Object.entries(peers)
    .map(
      ([name, peerValue]) =>
        `${name} ${humanise(peerValue, unit)} (${humanise(value / peerValue, '')} ×)`,
    )
    .join(', ');
}

export function listParameters(parameters: Readonly<Record<string, ParameterValue>>): string {
  return Object.entries(parameters)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ');
}
