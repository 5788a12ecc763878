/**
 * Scales the amount of work in tests. `npm test` must finish within minutes, so it uses few seeds, kills
 * and mutants. `npm run test:long` sets LONG=1 and uses many.
 *
 *     const SEEDS = amount('SEEDS', { short: 500, long: 12_000 });
 */
import { createHash } from 'node:crypto';

export const IS_LONG = process.env.LONG === '1';

/** The argument of the test runner's `--changed`. If it is set, nothing is sampled. */
export const { CHANGED } = process.env;

/** The share of the long run's seeds, kills and mutants that a short run uses. `.ci/run` sets it. */
export const SHARE = Number(process.env.SHARE ?? 0);

/** The seed of a randomized test. The test runner derives FIRST_SEED from `.ci/seed`. */
export const SEED = Number(process.env.SEED ?? process.env.FIRST_SEED ?? 1);

/**
 * Rotates the samples. The test runner sets it to the number in `.ci/seed`, except in the short run: 0
 * selects the same samples each time, which keeps that run within its time.
 */
export const SAMPLE_SEED = Number(process.env.SAMPLE_SEED ?? 0);

/** A uvu suite, or a function that defines a test in one. */
export interface Define {
  (name: string, body: never): void;
  skip?(name: string, body: never): void;
}

/** Returns the value of the environment variable if it is set, and otherwise the size for this run. */
export function amount(variable: string, { short, long }: { short: number; long: number }): number {
  return Number(
    process.env[variable] ?? (IS_LONG ? long : Math.max(short, Math.round(SHARE * long))),
  );
}

/** Returns `count` consecutive seeds, or only the seed that the environment variable SEED names. */
export function seedsOf(count: number): number[] {
  return Array.from({ length: process.env.SEED === undefined ? count : 1 }, (_, i) => SEED + i);
}

/**
 * Returns the suite if its tests can run here. Otherwise returns a stand-in that reports its tests as skipped
 * and ignores its hooks: `onlyIf(isRoot, suite)('name', body)`.
 */
export function onlyIf<Suite extends Define>(canRun: boolean, suite: Suite): Suite {
  if (canRun) return suite;
  const ignore = Object.assign(() => {}, { each() {} });
  const skip: Define = (name, body) => suite.skip?.(name, body);
  return Object.assign(skip, suite, { before: ignore, after: ignore });
}

/** Defines a test that only the long run executes: `inLongRun(suite)('name', body)`. */
export function inLongRun<Suite extends Define>(suite: Suite): Suite {
  return onlyIf(IS_LONG, suite);
}

/**
 * Returns all items in the long run and with `--changed`, and otherwise `few` items spread evenly over the
 * list. Each seed shifts the selection by one, so `all.length / few` consecutive seeds reach every item.
 */
export function someOf<T>(all: readonly T[], few: number): readonly T[] {
  if (IS_LONG || CHANGED !== undefined || all.length <= few) return all;
  const indexOf = (i: number) => (Math.floor((i * all.length) / few) + SAMPLE_SEED) % all.length;
  return Array.from({ length: few }, (_, i) => all[indexOf(i)]);
}

/**
 * Returns about one in `parts` of the items, so that `parts` consecutive seeds reach every item. A hash of
 * its name selects an item, so adding a test or mutant does not displace another. If the hashes select
 * nothing, returns the first item.
 */
export function sampleOf<T>(all: readonly T[], parts: number, nameOf: (item: T) => string): T[] {
  const hashOf = (item: T) => createHash('sha256').update(nameOf(item)).digest().readUInt32LE();
  const sample = all.filter((item) => (hashOf(item) + SAMPLE_SEED) % parts === 0);
  return sample.length > 0 ? sample : all.slice(0, 1);
}
