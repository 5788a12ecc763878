/** Tests the `signal` of each kind of backup. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import {
  codeAndOutcomeOf,
  codeOf,
  temporaryDirectory,
} from '../../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { open, type Tango } from '../../tango.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { SlowStore } from '../waits/slow-store.ts';
import { backupSuite, filesIn, restored, STEP, steps } from './backup-fixture.ts';
import { WatchedTarget } from './watched-target.ts';

const logs = new OpenedLogs();
const test = backupSuite(logs, 'aborted backups');
const DEADLINE_MS = 30_000;
const KEYS = 30;

/** Opens a log whose copy needs several batches. */
async function filled(): Promise<Tango> {
  const tango = await logs.openWithThreads();
  const map = await tango.map('map');
  for (let key = 0; key < KEYS; key++) await map.set(key, 'x'.repeat(100_000));
  return tango;
}

/** Returns a signal that is aborted when it is checked for the nth time. */
function abortedAtCheck(n: number): AbortSignal {
  const controller = new AbortController();
  const get = (): boolean => {
    if (--n === 0) controller.abort();
    return n <= 0;
  };
  return Object.defineProperty(controller.signal, 'aborted', { get });
}

async function keysIn(directory: string): Promise<number> {
  await using copy = await open({ directory, readOnly: true });
  return (await copy.map('map')).size;
}

test('an aborted or invalid signal creates nothing', async () => {
  const [tango, to] = [await logs.open(), join(temporaryDirectory(), 'backup')];
  for (const kind of [{}, { history: false }, STEP]) {
    const backUp = (signal: unknown) => tango.backup(to, { ...kind, signal } as object);
    const { code, cause, outcome } = await backUp(AbortSignal.abort('why')).catch((error) => error);
    deepEqual([code, cause, outcome], ['ERR_ABORTED', 'why', 'not-applied']);
    equal(await codeOf(backUp(new AbortController())), 'ERR_INVALID_ARGUMENT');
  }
  ok(!existsSync(to));
});

for (const history of [true, false]) {
  test(`an abort at any check leaves an empty directory: history=${history}`, async () => {
    const [tango, to] = [await filled(), temporaryDirectory()];
    let n = 1;
    for (; ; n++) {
      const signal = abortedAtCheck(n);
      const end = await tango.backup(to, { history, signal }).catch((error) => error);
      if (typeof end === 'number') break;
      deepEqual([end.code, end.outcome, readdirSync(to)], ['ERR_ABORTED', 'not-applied', []]);
    }
    ok(n > 6, 'each batch has a check');
    equal(await keysIn(to), KEYS);
  });
}

test('an abort during the vacuum of the copy leaves an empty directory', async () => {
  const tango = await filled();
  for (const ticks of [0, 4, 16, 64]) {
    const [to, stop] = [temporaryDirectory(), new AbortController()];
    const isInstalled = () => existsSync(join(to, 'log'));
    const ended = codeOf(tango.backup(to, { history: false, signal: stop.signal }));
    await until(
      'the vacuum',
      () => isInstalled() || existsSync(join(to, 'backup.unfinished/lock')),
    );
    for (let tick = 0; tick < ticks; tick++) await setImmediate();
    const expected = isInstalled() ? ['none', ['log']] : ['ERR_ABORTED', []];
    stop.abort();
    deepEqual([await within(DEADLINE_MS, 'the backup', ended), readdirSync(to)], expected);
  }
});

test("an abort ends the wait for the log's own disk", async () => {
  const store = await new SlowStore(logs).open();
  const [to, stop] = [temporaryDirectory(), new AbortController()];
  await store.allocate(2 ** 20);
  await store.stopDisk();
  try {
    store.map.setSync('unsynced', 1);
    const ended = codeOf(store.owner.backup(to, { signal: stop.signal }));
    const { pins } = viewsOf(store.owner).client;
    await until(
      'the copy',
      () => existsSync(join(to, 'log.new')) && pins.holds.lowest === Infinity,
    );
    stop.abort();
    deepEqual(
      [await within(DEADLINE_MS, 'the abort', ended), readdirSync(to)],
      ['ERR_ABORTED', []],
    );
  } finally {
    store.release();
  }
});

test('an aborted step rejects although its target stalls, and adds no file', async () => {
  using target = new WatchedTarget();
  const [tango, stop] = [await logs.open(), new AbortController()];
  await steps(tango, target.path, 1);
  const [before, stalled] = [filesIn(target.path), target.stall('writeFile')];
  await (await tango.map('map')).set('n', 2);
  const ended = codeAndOutcomeOf(tango.backup(target.path, { ...STEP, signal: stop.signal }));
  const resume = await stalled;
  stop.abort();
  equal(await within(DEADLINE_MS, 'the abort', ended), 'ERR_ABORTED unknown');
  resume();
  await until('the step has ended', () => filesIn(target.path).every((file) => !/tmp$/.test(file)));
  deepEqual([filesIn(target.path), await restored(target.path)], [before, 1]);
  await steps(tango, target.path, 3);
  equal(await restored(target.path), 3);
});

test('an abort does not fail another call that shares the step', async () => {
  using target = new WatchedTarget();
  const [tango, stop] = [await logs.open(), new AbortController()];
  await steps(tango, target.path, 1);
  await (await tango.map('map')).set('n', 2);
  const stalled = target.stall('writeFile');
  const ends = [{ signal: stop.signal }, {}].map((options) =>
    codeOf(tango.backup(target.path, { ...STEP, ...options })),
  );
  const resume = await stalled;
  stop.abort();
  resume();
  deepEqual([await Promise.all(ends), await restored(target.path)], [['ERR_ABORTED', 'none'], 2]);
});

test.run();
