/** For tests: stores with whatever objects can hold, and the command that makes the same ones again. */
import fc from 'fast-check';
import { amount } from '../../../shared-memory/testing/amounts.ts';
import { open, type Tango } from '../../tango.ts';

export const anyValue = fc.anything({
  withBigInt: true,
  withDate: true,
  withMap: true,
  withSet: true,
  withTypedArray: true,
  withSparseArray: true,
  withNullPrototype: true,
  withUnicodeString: true,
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

/** Checks `property` for random values; an error ends with the command that repeats it. */
export async function checkRandom<T>(
  test: string,
  values: fc.Arbitrary<T>,
  runs: { readonly short: number; readonly long: number },
  property: (value: T) => void | Promise<void>,
): Promise<void> {
  const seed = Number(process.env.SEED ?? fc.sample(fc.noBias(fc.nat()), 1)[0]);
  try {
    const numRuns = amount('RUNS', runs);
    await fc.assert(
      fc.asyncProperty(values, async (value) => property(value)),
      {
        seed,
        numRuns,
        // Smaller examples are worth looking for only where a run is short.
        endOnFailure: runs.short < 100,
      },
    );
  } catch (error) {
    const file = `dist/${test}.test.js`;
    const command = `repeat: SEED=${seed} RUNS=${amount('RUNS', runs)} node ${file}`;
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
