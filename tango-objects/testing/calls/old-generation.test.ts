/** Counts the bytes that changes add to V8's old generation, where garbage makes a process grow. */
import { GCProfiler, type HeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import * as assert from 'uvu/assert';
import { OpenedLogs } from '../support/opened-logs.ts';

const logs = new OpenedLogs({ logBytes: 64 * 2 ** 20, compaction: false });
const test = logs.suite('old generation');
const CALLS = 20_000;
/** The smallest hash table has about 150 bytes. The allowance is for the compiler's data. */
const BYTES_PER_CALL_MAX = 75;

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');

/** Returns the bytes that `run` allocates directly in the old generation, between collections. */
function oldBytesOf(run: () => void): number {
  const used = (heap: { heapSpaceStatistics: HeapSpaceStatistics[] }): number =>
    heap.heapSpaceStatistics.find(({ spaceName }) => spaceName === 'old_space')!.spaceUsedSize;
  const profiler = new GCProfiler();
  // This promotes the library's long-lived objects.
  collectGarbage();
  profiler.start();
  collectGarbage();
  run();
  collectGarbage();
  const { statistics } = profiler.stop();
  return statistics
    .slice(1)
    .reduce(
      (sum, { beforeGC }, i) => sum + Math.max(0, used(beforeGC) - used(statistics[i].afterGC)),
      0,
    );
}

for (const [what, value] of Object.entries({ strings: 'x'.repeat(200), objects: { tags: [{}] } })) {
  test(`overwriting ${what} leaves no garbage in the old generation`, async () => {
    const map = await (await logs.openWithThreads()).map('map');
    const overwrite = (): void => {
      for (let i = 0; i < CALLS; i++) map.setSync(i % 100, value);
    };
    overwrite();
    const bytes = oldBytesOf(overwrite) / CALLS;
    assert.ok(bytes < BYTES_PER_CALL_MAX, `${bytes} bytes per call`);
  });
}

test.run();
