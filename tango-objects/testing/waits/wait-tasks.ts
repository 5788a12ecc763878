/** The task module of closing-changes.test.ts, new-indexes.test.ts and moves.test.ts. */
import type { TangoError } from '../../../common/tango-error.ts';
import type { Tango } from '../../tango.ts';

const LARGE = 'x'.repeat(3 * 2 ** 20);

export async function openMap(tango: Tango): Promise<void> {
  await tango.map('map');
}

/** Makes changes that need a larger file, and never returns. */
export async function setForEver(tango: Tango, isBlocking: boolean): Promise<never> {
  const map = await tango.map('map');
  // This throws once the thread is stopped.
  setInterval(() => tango.log.tailSync(), 1);
  for (let key = 0; ; key++) {
    if (isBlocking) map.setSync(`${key}`, LARGE);
    else await map.set(`${key}`, LARGE);
  }
}

/** Counts until a change fails, and returns its code. */
export async function addUntilFailure(tango: Tango, name: string): Promise<string> {
  const counter = await tango.counter(name);
  try {
    for (;;) await counter.add(1);
  } catch (error) {
    return (error as TangoError).code;
  }
}

export async function query(tango: Tango): Promise<number> {
  return (await tango.map('users', { indexes: { city: 'city' } })).find('city', 7).length;
}
