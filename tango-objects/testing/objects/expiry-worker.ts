/**
 * A worker for expiry-stress.test.ts. It increments counters that expire after a few milliseconds, until it
 * is killed.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { Random } from '../../../actors/simulation/random.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';
import { attach } from '../../tango.ts';
import { MAP_KINDS, openMap } from '../support/map-kinds.ts';

const KEYS = 8;
/** After this many calls, the worker reports that it is ready to be killed. */
const CALLS = 150;

async function main(): Promise<void> {
  const { handle, link, seed } = workerData as {
    handle: TangoHandle;
    link: LinkKind;
    seed: number;
  };
  const tango = await attach(handle, { link });
  const maps = await Promise.all(MAP_KINDS.map((kind) => openMap(tango, kind)));
  const random = new Random(seed);
  for (let calls = 0; ; calls++) {
    if (calls === CALLS) parentPort?.postMessage('ready');
    const [map, key, ttlMs] = [random.pick(maps), random.below(KEYS), 1 + random.below(40)];
    await random.pick<() => unknown>([
      () => map.update(key, (n = 0) => Number(n) + 1, { ttlMs }),
      () => map.updateSync(key, (n = 0) => Number(n) + 1, { ttlMs }),
      () => map.touch(key, ttlMs),
      () => map.get(key),
      () => [...map.range({ index: 'value' })],
    ])();
  }
}

void main();
