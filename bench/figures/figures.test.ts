import { readFileSync } from 'node:fs';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { findExperiment } from '../experiments/experiments.ts';
import { PAGE, README } from '../figures.ts';
import { evidenceOf } from '../harness/evidence.ts';
import { plansOf, quoteFigures, writeFigures } from './figures-page.ts';

const figures = suite('figures');
const page = readFileSync(PAGE, 'utf8');

figures('the README quotes the page', () => {
  const readme = readFileSync(README, 'utf8');
  assert.fixture(quoteFigures(readme, page), readme);
  assert.not.equal(quoteFigures(readme, ''), readme);
});

figures('names existing experiments and parameters, and shows each result once', () => {
  for (const [name, { only: _only, ...parameters }] of plansOf(page, false)) {
    const known = findExperiment(name)?.parameters;
    assert.ok(known && Object.keys(parameters).every((key) => key in known), name);
  }
  const rows = writeFigures(page, {}, '').missing;
  assert.is(new Set(rows.map((row) => row.label)).size, rows.length);
  assert.is(new Set(rows.map((row) => row.experiment + row.selectors)).size, rows.length);
});

figures('marks losses, shows evidence, and retains no value of another run', () => {
  const spec =
    'a\n| rate | get [keys=1]\n| time | open\n| ambiguous | get\n| no peer | get [keys=9]';
  const old = `<!-- summary -->\nold\n<!-- end -->\n## Maps\n<!-- table P=p\n${spec}\n-->\n\n| old |\n`;
  const evidence = evidenceOf('get', { succeeded: 9, failed: 1, threads: 3 }, 2);
  const a = [
    { name: 'get', unit: 'gets/s', value: 4, parameters: { keys: 1 }, peers: { p: 2 }, evidence },
    { name: 'get', unit: 'gets/s', value: 3, parameters: { keys: 9 } },
    { name: 'open', unit: 'ns', value: 4, parameters: {}, peers: { p: 2 } },
  ];
  const { text, missing } = writeFigures(old, { a }, 'here');
  assert.match(text, '| rate | 4 /s †, **1 of 10 failed** | 2 /s (2 ×) |');
  assert.match(text, '| time | 4 ns | 2 ns (**0.5 ×, loss**) |');
  assert.match(text, '| Maps | 1 | 0 | 1 | 2 ×: rate (P) | 0.5 ×: time (P) |');
  assert.not.match(text, 'old');
  assert.is(missing.map((row) => row.label).join(), 'ambiguous,no peer');
  assert.fixture(writeFigures(text, { a }, 'here').text, text);
});

figures('rewrites one section and its row of the summary, and names the run there', () => {
  const sectionOf = (name: string) =>
    `## ${name}\n\n<!-- table P=p\n${name}\n| ${name} | get\n-->\n`;
  const empty = `<!-- summary -->\n<!-- end -->\n${sectionOf('a')}${sectionOf('b')}`;
  const rate = (value: number) => [
    { name: 'get', unit: 'gets/s', value, parameters: {}, peers: { p: 2 } },
  ];
  const both = { a: rate(4), b: rate(6) };
  const whole = writeFigures(empty, both, 'first').text;
  const { text, missing } = writeFigures(whole, { b: rate(8) }, 'second', 'b');
  const expected = whole
    .replace('## b\n', '## b\n\n**Measured on:** second.\n')
    .replace('6 /s', '8 /s')
    .replaceAll('3 ×', '4 ×');
  assert.fixture(text, expected);
  assert.equal(missing, []);
  assert.fixture(writeFigures(text, { b: rate(8) }, 'second', 'b').text, text);
  assert.fixture(writeFigures(text, both, 'first').text, whole);
});

figures.run();
