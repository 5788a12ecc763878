/** Tests how numbers, tables and the progress line are shown. */
import { setTimeout } from 'node:timers/promises';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { humanise, percent } from './numbers.ts';
import { Progress } from './progress.ts';
import { textTable } from './table.ts';

const shown = suite('text');

for (const [value, unit, text] of [
  [2_310_482.6, 'records/s', '2.31 M/s'],
  [1_702, 'ns', '1.70 µs'],
  [999_999, 'ns', '1.00 ms'],
  [850, 'ns', '850 ns'],
  [1.5e9, 'ns', '1.50 s'],
  [0, 'ns', '0 ns'],
  [19.6e9, 'B/s', '19.6 G/s'],
  [12.34, 'records/s', '12.3 /s'],
  [24.04, '%', '24.0 %'],
  [4096, 'bytes', '4.10 kB'],
  [12_345, 'events', '12.3 K events'],
  [7, '', '7'],
  [0.00023, '', '0.0002'],
  [Number.NaN, 'ns', '-'],
] as const) {
  shown(`shows ${value} ${unit} as ${text}`, () => {
    assert.is(humanise(value, unit), text);
  });
}

shown('shows 0 % and 100 % only if they are exact', () => {
  assert.equal([0, 0.001, 0.5, 0.999, 1].map(percent), ['0 %', '< 1 %', '50 %', '> 99 %', '100 %']);
});

shown('aligns numbers right and words left', () => {
  const text = textTable(
    ['name', 'value'],
    [
      ['a', '1 s'],
      ['longer', '100 s'],
    ],
  );
  assert.is(text, ['name     value', 'a          1 s', 'longer   100 s'].join('\n'));
});

/** Updates the line at each of the times, and returns what was written. */
function writtenAt(times: readonly number[], isTTY: boolean): string[] {
  const written: string[] = [];
  let nowMs = 0;
  const stream = { isTTY, write: (text: string) => written.push(text) };
  const options = { delayMs: 1000, plainMs: 5000, now: () => nowMs };
  const progress = new Progress(stream, (seconds) => `${seconds} s`, options);
  for (nowMs of times) progress.showIfDue();
  progress.stop();
  return written;
}

shown('shows nothing before the delay', () => {
  for (const isTTY of [false, true]) assert.equal(writtenAt([0, 500, 999], isTTY), []);
});

shown('prints a line per interval if the output is not a terminal', () => {
  assert.equal(writtenAt([1000, 2000, 5999, 6000], false), ['1 s\n', '6 s\n']);
});

shown('updates one line on a terminal, and erases it at the end', () => {
  assert.equal(writtenAt([1000, 1050, 1100], true), [
    '\r\x1b[2K1 s',
    '\r\x1b[2K1.1 s',
    '\r\x1b[2K',
  ]);
});

shown('the timer shows progress even if the task never reports', async () => {
  const written: string[] = [];
  let nowMs = 0;
  const progress = new Progress({ write: (text) => written.push(text) }, String, {
    now: () => nowMs,
  });
  nowMs = 3000;
  while (written.length === 0) await setTimeout(10);
  progress.stop();
  assert.equal(written, ['3\n']);
});

shown.run();
