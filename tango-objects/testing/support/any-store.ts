/** Helpers for property tests of on-disk stores with arbitrary values. */
import * as fc from 'fast-check';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import { open, type Tango } from '../../tango.ts';

export const anyValue = fc.anything({
  withBigInt: true,
  withDate: true,
  withMap: true,
  withSet: true,
  withTypedArray: true,
  withSparseArray: true,
  withNullPrototype: true,
  stringUnit: 'binary',
  key: fc.oneof(
    fc.string(),
    fc.constantFrom(
      '__proto__',
      '__keys__',
      'constructor',
      'toJSON',
      '$',
      '$$a',
      '$Date',
      '$same',
      '0',
    ),
  ),
});

/**
 * Checks `property` with random values. The error message ends with the command that reproduces the
 * failure.
 */
export async function checkRandom<T>(
  test: string,
  values: fc.Arbitrary<T>,
  runs: { readonly short: number; readonly long: number },
  property: (value: T) => void | Promise<void>,
): Promise<void> {
  try {
    const numRuns = amount('RUNS', runs);
    await fc.assert(
      fc.property(values, async (value) => property(value)),
      {
        seed: SEED,
        numRuns,
        // Shrink counterexamples only if a single run is cheap.
        endOnFailure: runs.short < 100,
      },
    );
  } catch (error) {
    const file = `dist/${test}.test.js`;
    const command = `repeat: SEED=${SEED} RUNS=${amount('RUNS', runs)} node ${file}`;
    const { message, cause } = error as Error;
    const why = cause instanceof Error ? cause.message : '';
    throw new Error(`${why}\n${message}\n${command}`, { cause: error });
  }
}

const SIZES = { logBytes: 2 ** 18, entryBytesMax: 4096, storageUnits: 1, replicas: 1 };

/** Opens a store, calls `use`, and closes it. */
export async function inStore<T>(directory: string, use: (tango: Tango) => Promise<T>): Promise<T> {
  const tango = await open({ ...SIZES, directory, durability: 'later' });
  try {
    return await use(tango);
  } finally {
    await tango.close();
  }
}
