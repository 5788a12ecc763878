/**
 * Scales the amount of work in tests. `npm test` must finish within minutes, so it uses few seeds, kills
 * and mutants. `npm run test:long` sets LONG=1 and uses many.
 *
 *     const SEEDS = amount('SEEDS', { short: 500, long: 12_000 });
 */
export const IS_LONG = process.env.LONG === '1';

/** Returns the value of the environment variable if it is set, and otherwise `short` or `long`. */
export function amount(variable: string, { short, long }: { short: number; long: number }): number {
  return Number(process.env[variable] ?? (IS_LONG ? long : short));
}

/** Defines a test that only the long run executes: `inLongRun(suite)('name', body)`. */
export function inLongRun<
  Define extends ((name: string, body: never) => void) & { skip?: unknown },
>(define: Define): (...test: Parameters<Define>) => void {
  return (...test) => {
    if (IS_LONG) define(test[0], test[1] as never);
    else if (typeof define.skip === 'function') define.skip(...test);
  };
}

/** Returns all items in the long run, and otherwise `few` items spread evenly over the list. */
export function someOf<T>(all: readonly T[], few: number): readonly T[] {
  if (IS_LONG || all.length <= few) return all;
  return Array.from({ length: few }, (_, i) => all[Math.floor((i * all.length) / few)]);
}
