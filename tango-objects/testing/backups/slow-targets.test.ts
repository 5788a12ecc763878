/** Tests incremental backups whose target is slow, or does not respond at all. */
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { extname, join } from 'node:path';
import * as assert from 'uvu/assert';
import {
  codeAndOutcomeOf,
  codeOf,
  temporaryDirectory,
} from '../../../shared-memory/testing/fixtures.ts';
import { sleep, until, within } from '../../../shared-memory/testing/within.ts';
import { OpenedLogs, viewsOf } from '../support/opened-logs.ts';
import { backupSuite, filesIn, restored, STEP, steps } from './backup-fixture.ts';
import { WatchedTarget } from './watched-target.ts';

const logs = new OpenedLogs();
const test = backupSuite(logs, 'incremental backups to slow targets');
/** It exceeds the 5 seconds that close() gives other calls, and the 4 seconds of a pin. */
const SLOW_MS = 5500;
const EXTENSION = extname(import.meta.url);

test('a step makes no blocking call on its target', async () => {
  using target = new WatchedTarget();
  const { directory } = logs;
  for (const from of [1, 21]) {
    const tango = await logs.openWithThreads({ directory });
    fs.chmodSync(join(directory, 'log'), 0o640);
    target.isWatchingBlockingCalls = true;
    await steps(tango, target.path, from, from + 3);
    await tango.vacuum();
    await steps(tango, target.path, from + 4, from + 19, 1e7);
    await tango.close();
  }
  assert.equal(target.blockingCalls, []);
  fs.existsSync(target.path);
  assert.equal(target.blockingCalls, ['existsSync']);
});

test('a stalled step delays no change, read or vacuum, even in a full log', async () => {
  for (const place of [{}, { directory: logs.directory, durability: 'later' as const }]) {
    using target = new WatchedTarget();
    const tango = await logs.openWithThreads({ ...place, logBytes: 2 ** 22 });
    const [map, stalled] = [await tango.map('map'), target.stall('writeFile')];
    const step = codeOf(tango.backup(target.path, STEP));
    const resume = await stalled;
    // The loop does not yield to timers, so the pin cannot expire.
    for (let n = 1; n <= 2000; n++) {
      map.setSync('n', n);
      map.setSync('large', 'x'.repeat(10_000));
      assert.is(map.get('n'), n);
    }
    assert.ok(viewsOf(tango).client.memory.sequencer.trimMark() > 0);
    await tango.vacuum();
    resume();
    assert.equal([await step, await restored(target.path)], ['none', 2000]);
  }
});

test('the calls during a step share the next step, and the longest keepMs', async () => {
  using target = new WatchedTarget();
  const tango = await logs.openWithThreads();
  const [map, stalled] = [await tango.map('map'), target.stall('rename')];
  const calls = [tango.backup(target.path, STEP)];
  const resume = await stalled;
  await tango.vacuum();
  for (let n = 1; n <= 5; n++) {
    await map.set('n', n);
    calls.push(tango.backup(target.path, { ...STEP, keepMs: n === 2 ? Infinity : 0 }));
  }
  // A step into another directory passes through the same asynchronous preparation.
  await tango.backup(temporaryDirectory(), STEP);
  let listings = 0;
  target.before = (call) => call === 'readdir' && listings++;
  resume();
  await Promise.all(calls);
  assert.equal([listings, filesIn(target.path).length, await restored(target.path)], [1, 2, 5]);
});

test('close() waits for a slow step, but not for a stalled step or task', async () => {
  using slow = new WatchedTarget();
  using stuck = new WatchedTarget();
  const slowStep = async (): Promise<void> => {
    const tango = await logs.openWithThreads();
    await steps(tango, slow.path, 1);
    const delayed = ['readdir', 'open', 'writeFile', 'datasync', 'rename'];
    slow.before = (call) => call === delayed[0] && delayed.shift() && sleep(SLOW_MS / 5);
    void (await tango.map('map')).set('n', 2);
    const step = codeOf(tango.backup(slow.path, STEP));
    await tango.close();
    assert.is(filesIn(slow.path).filter((file) => file.endsWith('.v1')).length, 2);
    assert.equal([await step, await restored(slow.path)], ['none', 2]);
  };
  const stalledStep = async (): Promise<void> => {
    const tango = await logs.openWithThreads({ directory: logs.directory, historyBytes: 0 });
    const [map, stalled] = [await tango.map('map'), stuck.stall('writeFile')];
    const step = codeAndOutcomeOf(tango.backup(stuck.path, STEP));
    const resume = await stalled;
    const other = await logs.attach(tango);
    const isTrimmed = async (): Promise<boolean> => {
      await sleep(200).then(() => other.checkpoint());
      return (await other.log.read(0)).kind === 'trimmed';
    };
    await map.set('n', 1);
    await until('the pin has expired', isTrimmed);
    await within(30_000, 'close()', tango.close());
    assert.is(await within(30_000, 'the step', step), 'ERR_CLOSED unknown');
    resume();
    await until('the step has removed its file', () => filesIn(stuck.path).length === 0);
  };
  const stalledTask = async (): Promise<void> => {
    const [tango, pipe] = [await logs.openOnDisk('commit'), join(temporaryDirectory(), 'pipe')];
    const pool = tango.pool({
      module: new URL(`./stalled-task-worker${EXTENSION}`, import.meta.url),
    });
    execFileSync('mkfifo', [pipe]);
    const writer = fs.openSync(pipe, 'r+');
    try {
      const task = codeOf(pool.run('read', pipe));
      await within(60_000, 'close() with a pool', tango.close());
      assert.is(await task, 'ERR_CLOSED');
    } finally {
      fs.closeSync(writer);
    }
  };
  await Promise.all([slowStep(), stalledStep(), process.platform !== 'win32' && stalledTask()]);
});

test.run();
