/** Checks on synthetic data how often the confidence interval contains the true ratio. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { randomNumbers } from '../harness/random.ts';
import { isInsignificant } from './compare-command.ts';
import { ratioOf, studentT } from './ratio.ts';

const ratios = suite('ratio');
const RUNS = 10_000;
const STEPS = 2 ** 30;

/** Returns a generator of numbers in (0, 1), with a period that covers all runs of a test. */
function madeUpNumbers(): () => number {
  const numbers = randomNumbers(26 * RUNS * 2, STEPS);
  let next = 0;
  return () => (numbers[next++ % numbers.length] + 0.5) / STEPS;
}

/** Returns log-normally distributed values around 1, using the Box-Muller transform. */
function madeUpFigures(random: () => number, count: number, spread: number): number[] {
  const normal = (): number =>
    Math.cos(2 * Math.PI * random()) * Math.sqrt(-2 * Math.log(random()));
  return Array.from({ length: count }, () => Math.exp(spread * normal()));
}

for (const [ofA, ofB] of [
  [3, 3],
  [10, 10],
  [10, 3],
]) {
  ratios(`contains the true ratio in about 95 % of runs with ${ofA} and ${ofB} repeats`, () => {
    const random = madeUpNumbers();
    let held = 0;
    for (let i = 0; i < RUNS; i++) {
      const [a, b] = [madeUpFigures(random, ofA, 0.03), madeUpFigures(random, ofB, 0.1)];
      if (isInsignificant(ratioOf(a, b))) held++;
    }
    assert.ok(held > RUNS * 0.92 && held < RUNS * 0.99, `${held} of ${RUNS}`);
  });
}

ratios('contains the true ratio despite occasional outliers', () => {
  const random = madeUpNumbers();
  const values = (): number[] =>
    madeUpFigures(random, 3, 0.05).map((value) => value * (random() < 0.15 ? 1.3 : 1));
  let held = 0;
  for (let i = 0; i < RUNS; i++) held += isInsignificant(ratioOf(values(), values())) ? 1 : 0;
  assert.ok(held > RUNS * 0.93, `${held} of ${RUNS}`);
});

ratios('detects a difference of 20 % under noise of 5 %', () => {
  const random = madeUpNumbers();
  let found = 0;
  for (let i = 0; i < RUNS; i++) {
    const faster = madeUpFigures(random, 5, 0.05).map((value) => value * 1.2);
    const { interval } = ratioOf(madeUpFigures(random, 5, 0.05), faster);
    found += interval !== undefined && interval.low > 1 ? 1 : 0;
  }
  assert.ok(found > RUNS * 0.9, `${found} of ${RUNS}`);
});

ratios("computes the quantiles of Student's t-distribution", () => {
  // Values from published tables.
  for (const [freedom, t] of [
    [2, 4.303],
    [4, 2.776],
    [10, 2.228],
    [30, 2.042],
  ]) {
    assert.ok(Math.abs(studentT(freedom) / t - 1) < 0.01, `${freedom}: ${studentT(freedom)}`);
  }
});

ratios.run();
