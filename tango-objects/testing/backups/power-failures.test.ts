/** Cuts the power of an incremental backup's target, or makes it fail, at each of its calls. */

import * as fs from 'node:fs';
import * as assert from 'uvu/assert';
import { Random } from '../../../actors/simulation/random.ts';
import { amount, SEED } from '../../../shared-memory/testing/amounts.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { OpenedLogs } from '../support/opened-logs.ts';
import { warningsOf } from '../support/warnings.ts';
import {
  backupSuite,
  clock,
  fieldsOf,
  filesIn,
  problemsIn,
  restored,
  START_MS,
  STEP,
  steps,
} from './backup-fixture.ts';
import { type Image, systemError, WatchedTarget, writeImage } from './watched-target.ts';

const logs = new OpenedLogs();
const test = backupSuite(logs, 'power failures during incremental backups');
/** The number of random states per call, besides the state that has only what was synced. */
const IMAGES = amount('IMAGES', { short: 3, long: 40 });

async function restoredFrom(image: Image): Promise<unknown> {
  const directory = writeImage(image);
  const n = await restored(directory);
  // Step 23 removes files, and the simulated disk may lose any of those removals.
  if (typeof n === 'number' && n < 23) assert.equal(await problemsIn(directory), []);
  fs.rmSync(directory, { recursive: true });
  return n;
}

/** Temporary files do not affect a restore, so images that differ only in them are checked once. */
function keyOf(image: Image): string {
  const files = [...image].filter(([path]) => !path.endsWith('.tmp'));
  return files.map(([path, bytes]) => `${path} ${Buffer.from(bytes).toString('base64')}`).join();
}

test('a power failure at any call leaves the last finished step, or the next one', async () => {
  using target = new WatchedTarget();
  const [tango, random] = [await logs.openWithThreads(), new Random(SEED)];
  const [map, calls] = [await tango.map('map'), new Set<string>()];
  const images = new Map<string, { image: Image; min: number; max: number; call: string }>();
  let finished = 0;
  target.before = (call) => {
    calls.add(call);
    for (let i = 0; i <= IMAGES; i++) {
      const image = target.crashed(i === 0 ? undefined : random);
      const max = images.get(keyOf(image))?.max ?? finished + 1;
      images.set(keyOf(image), { image, min: finished, max, call });
    }
  };
  // Step 5 is a full copy. Step 20 merges the steps 2 to 4, and step 23 removes all earlier files.
  for (let n = 1; n <= 24; finished = n++) {
    clock.ms += 1000;
    await map.set('n', n);
    if (n === 5 || n === 23) await tango.vacuum();
    if (n === 23) assert.is(fieldsOf(filesIn(target.path)[1]).steps, 3);
    await tango.backup(target.path, { ...STEP, keepMs: n < 23 ? Infinity : 0 });
  }
  assert.is(filesIn(target.path).length, 2);
  for (const call of ['mkdir', 'writeFile', 'datasync', 'rename', 'sync', 'unlink'])
    assert.ok(calls.has(call), call);
  for (const { image, min, max, call } of images.values()) {
    const n = await restoredFrom(image);
    const text = `n=${n}, min=${min}, call=${call}; repeat: SEED=${SEED} node ${process.argv[1]}`;
    if (min === 0 && String(n).startsWith('ERR_NO_STORE')) continue;
    assert.ok(typeof n === 'number' && n >= min && n <= max, text);
    // The states that a merge moves are always in one file or the other.
    if (min < 18 || min > 21) continue;
    assert.is(await restored(writeImage(image), 3000), 3, text);
  }
});

for (const [code, expected] of [
  ['ENOSPC', 'ERR_DISK_FULL'],
  ['EIO', 'ERR_DISK_FAILED'],
])
  test(`after ${code} from any call on, the next step is complete and durable`, async () => {
    const tango = await logs.openWithThreads();
    for (const earlierSteps of [0, 1])
      for (let failAt = 1, calls = Infinity; calls >= failAt - 1; failAt++) {
        using target = new WatchedTarget();
        await steps(tango, target.path, 1, earlierSteps);
        calls = 0;
        target.before = () => ++calls >= failAt && Promise.reject(systemError(code));
        const result = await codeOf(steps(tango, target.path, 100 + failAt));
        assert.ok(result === expected || (result === 'none' && calls <= failAt), result);
        target.before = () => {};
        // Another client knows nothing of the failure, like the successor of a killed process.
        const successor = code === 'EIO' ? await logs.attach(tango) : tango;
        await successor.backup(target.path, STEP);
        if (successor !== tango) await successor.close();
        assert.is(await restoredFrom(target.crashed()), 100 + failAt, `call ${failAt}`);
      }
  });

test('a full target still loses its old files', async () => {
  using target = new WatchedTarget();
  const tango = await logs.openWithThreads();
  await steps(tango, target.path, 1);
  await tango.vacuum();
  await steps(tango, target.path, 2);
  // Not even an empty file can be created.
  target.before = (call) => call === 'open' && Promise.reject(systemError('ENOSPC'));
  assert.is(await codeOf(steps(tango, target.path, 3, 3, 1e9)), 'ERR_DISK_FULL');
  assert.is(await codeOf(steps(tango, target.path, 4)), 'ERR_DISK_FULL');
  target.before = () => {};
  assert.equal([filesIn(target.path).length, await restored(target.path)], [1, 2]);
});

test('a failed merge or removal warns once, does not fail its step, and is repeated', async () => {
  using target = new WatchedTarget();
  const tango = await logs.openWithThreads();
  await steps(tango, target.path, 1, 4);
  await tango.vacuum();
  await steps(tango, target.path, 5, 19);
  // Only a merge reads files.
  let merges = 0;
  target.before = (call) => call === 'read' && ++merges && Promise.reject(systemError('ENOSPC'));
  const warnings = (run: () => unknown) => warningsOf('TANGO_BACKUP_UPKEEP_FAILED', run);
  assert.is((await warnings(() => steps(tango, target.path, 20, 40))).length, 1);
  assert.is(merges, 2);
  target.before = () => {};
  assert.equal([await restored(target.path), await problemsIn(target.path)], [40, []]);
  await steps(tango, target.path, 41, 56);
  assert.is(fieldsOf(filesIn(target.path)[1]).steps, 3);
  target.before = (call) => call === 'unlink' && Promise.reject(systemError('EPERM'));
  const step = () => tango.backup(target.path, { ...STEP, keepMs: 0 });
  assert.is((await warnings(() => step().then(step))).length, 1);
  target.before = () => {};
  await step();
  assert.is(fieldsOf(filesIn(target.path)[0]).time, START_MS + 5000);
});

test.run();
