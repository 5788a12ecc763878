/** Counts the calls of internal methods for which `stats()` has no counter. */

import { until } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { viewsOf } from './opened-logs.ts';

/** Resolves to the number of calls of a method while `body` runs. `counts` selects calls by arguments. */
export async function countCalls<T extends object>(
  target: T,
  name: keyof T,
  body: (soFar: () => number) => unknown,
  counts: (...args: never[]) => boolean = () => true,
): Promise<number> {
  const method = target[name] as (...args: never[]) => unknown;
  let calls = 0;
  Reflect.set(target, name, function (this: T, ...args: never[]) {
    if (counts(...args)) calls++;
    return method.apply(this, args);
  });
  try {
    await body(() => calls);
  } finally {
    Reflect.set(target, name, method);
  }
  return calls;
}

/** Waits until a client with an open object has done its periodic housekeeping `count` times. */
export async function idlePolls(tango: Tango, count: number): Promise<void> {
  await countCalls(viewsOf(tango), 'maintain', (soFar) =>
    until(`${count} polls`, () => soFar() >= count),
  );
}
