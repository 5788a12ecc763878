import { readFileSync } from 'node:fs';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { experimentNamed } from '../experiments/experiments.ts';
import { measureFigures, PAGE, TEMPLATE } from '../figures.ts';
import type { Result } from '../harness/experiment.ts';
import { experimentsIn, writeFigures } from './write-figures.ts';

const figures = suite('figures');

const template = readFileSync(TEMPLATE, 'utf8');
const page = readFileSync(PAGE, 'utf8');
const date = '2026-12-24';

figures('the page is what its template says, but for the figures', () => {
  assert.fixture(writeFigures(template, page, { results: [], date }), page);
});

figures('every section that has figures names its experiments', () => {
  for (const [heading, names] of experimentsIn(template)) {
    for (const name of names) assert.ok(experimentNamed(name), `${heading}: ${name}`);
  }
  assert.is(experimentsIn(template).size, template.split('Measured on {date}').length - 1);
});

const SMALL = `# Figures

## Made up

Measured on {date} by \`a\`: a word takes {word} from core to core, and many words are wrapped here.

| what | from | figure | beside |
| --- | --- | --- | --- |
| sets | \`b\` | median {set}, p99 {set [] p99} | at most {set [] limit} |
| gets | \`a\` | {get [keys=1/9]} | lmdb {get [keys=1] @lmdb}, {get [keys=1] ×lmdb} |
| missing | \`c\` | {no such result} | – |
| new | \`c\` | {no such result} | – |

What follows is new.

## Another

| gets | \`a\` | by hand | – |`;

const OLD = `# Figures

## Made up

Measured on 2020-01-01 by \`a\`: a word
takes 1 ns. It was cold.

| what | from | figure | beside |
| --- | --- | --- | --- |
| sets; on 2020-01-02, in the rain | \`b\` | old | old |
| missing | \`c\` | kept | – |

What followed.`;

const RESULTS: readonly Result[] = [
  { name: 'get', unit: 'gets/s', value: 2e6, parameters: { keys: 1 }, peers: { lmdb: 1e6 } },
  { name: 'get', unit: 'gets/s', value: 1.5e6, parameters: { keys: 9 } },
  { name: 'set', unit: 'ns', value: 1500, limit: 500, parameters: {}, details: { p99: 3e6 } },
  { name: 'word', unit: 'ns', value: 100, parameters: {} },
];

figures('puts new results into their places, and keeps the others', () => {
  const lines = writeFigures(SMALL, OLD, { results: RESULTS, date }).split('\n');
  assert.equal(lines.slice(4), [
    'Measured on 2026-12-24 by `a`: a word takes 100 ns from core to core, and many words are wrapped here.',
    '',
    '| what | from | figure | beside |',
    '| --- | --- | --- | --- |',
    '| sets | `b` | median 1.50 µs, p99 3 ms | at most 500 ns |',
    '| gets | `a` | 2 / 1.50 M/s | lmdb 1 M/s, 2 × |',
    '| missing | `c` | kept | – |',
    '| new | `c` | – | – |',
    '',
    ...SMALL.split('\n').slice(13),
  ]);
});

figures('refuses a section that has no experiment', async () => {
  const { error } = console;
  const said: string[] = [];
  console.error = (text) => said.push(text);
  try {
    assert.is(await measureFigures(['Transfers']), 2);
  } finally {
    console.error = error;
  }
  assert.match(said[0], /^the sections that can be measured are Failures, .*: section=Transfers$/);
});

figures('puts results only into the section that was measured', () => {
  const results = [{ name: 'set', unit: 'sets/s', value: 5, parameters: {} }];
  const text = '# A\n| a | {set} |\n# B\n| b | {set} |';
  const written = writeFigures(text, text.replaceAll('{set}', 'old'), {
    results,
    heading: 'A',
    date: '',
  });
  assert.match(written, /a \| 5.*b \| old/s);
});

figures.run();
