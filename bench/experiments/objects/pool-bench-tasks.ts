/** The tasks of the `pool` experiment: an empty task and a transaction. */
import type { Tango } from '../../../index.ts';

export const MAP = 'keys';
const KEYS = 1000;

/** Also used with bare piscina, which passes no `tango`. */
export function empty(): void {}

/** Increments the key that the task's sequence number selects. */
export async function increment(tango: Tango, taskIndex: number): Promise<number> {
  const map = await tango.map<number, number>(MAP);
  const key = taskIndex % KEYS;
  return tango.transactSync(() => {
    const sum = (map.get(key) ?? 0) + 1;
    map.setSync(key, sum);
    return sum;
  });
}
