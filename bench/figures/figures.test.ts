import { readFileSync } from 'node:fs';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { findExperiment } from '../experiments/experiments.ts';
import { measureFigures, PAGE } from '../figures.ts';
import type { Result } from '../harness/experiment.ts';
import { experimentsIn, writeFigures } from './write-figures.ts';

const figures = suite('figures');

const page = readFileSync(PAGE, 'utf8');

figures('leaves the page unchanged if there are no new results', () => {
  for (const heading of experimentsIn(page).keys()) {
    assert.fixture(writeFigures(page, heading, []), page);
  }
});

figures('names only experiments that exist', () => {
  for (const [heading, names] of experimentsIn(page)) {
    for (const name of names) assert.ok(findExperiment(name), `${heading}: ${name}`);
  }
  assert.is(experimentsIn(page).size, page.split('<!-- bench ').length - 1);
});

const SMALL = `## Measured

| what | figure | beside |
| --- | --- | --- |
| sets | old | old |
| gets | old | old |
| missing | retained | – |

<!-- bench a b
| | median {set}, p99 {set [] p99} | at most {set [] limit} |
| | {get [keys=1/9]} | lmdb {get [keys=1] @lmdb}, {get [keys=1] ×lmdb} |
| | {no such result} | |
-->

## Another

| what | figure |
| --- | --- |
| sets | old |

<!-- bench c
| | {set} |
-->`;

const RESULTS: readonly Result[] = [
  { name: 'get', unit: 'gets/s', value: 2e6, parameters: { keys: 1 }, peers: { lmdb: 1e6 } },
  { name: 'get', unit: 'gets/s', value: 1.5e6, parameters: { keys: 9 } },
  { name: 'set', unit: 'ns', value: 1500, limit: 500, parameters: {}, details: { p99: 3e6 } },
];

figures('updates the cells that have new results, in the measured section only', () => {
  const expected = SMALL.split('\n').toSpliced(
    4,
    2,
    '| sets | median 1.50 µs, p99 3 ms | at most 500 ns |',
    '| gets | 2 / 1.50 M/s | lmdb 1 M/s, 2 × |',
  );
  assert.equal(writeFigures(SMALL, 'Measured', RESULTS).split('\n'), expected);
});

figures('rejects patterns that do not match the rows of their table', () => {
  const withoutRow = SMALL.replace('| gets | old | old |\n', '');
  assert.throws(() => experimentsIn(withoutRow), /do not match .*: section=Measured$/);
});

figures('rejects a section that has no experiment', async () => {
  const { error } = console;
  const said: string[] = [];
  console.error = (text) => said.push(text);
  try {
    assert.is(await measureFigures(['Transfers']), 2);
  } finally {
    console.error = error;
  }
  assert.match(said[0], /: section=Transfers; choose from Failures, /);
});

figures.run();
