/** Tests stores under a quota, which statfs() does not show, and on a disk that rejects even overwrites. */

import { spawnSync } from 'node:child_process';
import { extname } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { inLongRun, onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { withCaseFilter } from '../support/case-filter.ts';
import { canPreload, WriteShim } from './write-shim.ts';

const quota = withCaseFilter(suite('disk quota'));
const test = canPreload ? inLongRun(quota) : quota.skip;

/** Makes writes to a file named `log` fail beyond the offset that is the size of the file `quota`. */
const shim = new WriteShim(`struct stat limit;
  return !strcmp(strrchr(path, '/'), "/log") && !stat("quota", &limit) && end > limit.st_size;`);

const PRELUDE = `import fs from 'node:fs';
  import { setTimeout } from 'node:timers/promises';
  const { open } = await import(process.argv[1]);
  const options = { directory: 'store', ...JSON.parse(process.argv[2]) };
  const setQuota = (mebibytes) => {
    fs.writeFileSync('quota.new', '');
    fs.truncateSync('quota.new', mebibytes * 2 ** 20);
    fs.renameSync('quota.new', 'quota');
  };
  const outcome = (call) => call.then(() => 'ok', (error) => error.code);
  const retried = async (call) => {
    for (let result; (result = await outcome(call())) !== 'ok'; await setTimeout(20))
      if (result !== 'ERR_DISK_FULL') throw new Error(result);
  };
  const value = 'x'.repeat(50_000);
  const burst = (count, call) => Promise.all(Array.from({ length: count }, (_, i) => call(i)));`;

/** Runs a program in the directory `cwd`, and returns the lines of its output. */
function run(program: string, options: object, cwd = temporaryDirectory()): string[] {
  const { href } = new URL(`../../../index${extname(import.meta.url)}`, import.meta.url);
  const args = ['--input-type=module', '-e', PRELUDE + program, href, JSON.stringify(options)];
  const env = { ...process.env, ...shim.environment() };
  const result = spawnSync(process.execPath, args, {
    cwd,
    env,
    encoding: 'utf8',
    timeout: 120_000,
  });
  shim.checkIntercepted();
  assert.is(result.status, 0, result.stdout + result.stderr);
  return result.stdout.trim().split('\n');
}

for (const processes of [false, true]) {
  const kind = processes ? 'a shared store' : 'a store';

  test(`${kind} rejects data at the quota, and accepts it once the quota is raised`, () => {
    const program = `setQuota(12);
      const tango = await open(options);
      const map = await tango.map('m');
      let [count, last] = [0, 'ok'];
      while (last === 'ok') last = await outcome(map.set(count++, value));
      console.log(last);
      setQuota(1000);
      for (let key = count - 1; key < 300; key++) await retried(() => map.set(key, value));
      console.log(map.size);
      await tango.close();`;
    assert.equal(run(program, { processes }), ['ERR_DISK_FULL', '300']);
  });

  test(`${kind} that has reached the quota accepts data again after clear()`, () => {
    const program = `setQuota(12);
      const tango = await open(options);
      const map = await tango.map('m');
      for (let key = 0; (await outcome(map.set(key, value))) === 'ok'; key++);
      await map.clear();
      for (let key = 0; key < 40; key++) await retried(() => map.set(key, value));
      console.log(map.size);
      await tango.close();`;
    assert.equal(run(program, { processes }), ['40']);
  });

  onlyIf(canPreload, quota)(
    `${kind} accepts a burst of overwrites that is larger than the quota`,
    () => {
      const program = `setQuota(9);
      const tango = await open(options);
      const map = await tango.map('m');
      await burst(220, (i) => map.set(i % 10, value));
      console.log(await map.delete(0));
      await tango.close();`;
      assert.equal(run(program, { processes }), ['true']);
    },
  );

  test(`${kind} drops its history for a large value`, () => {
    const program = `setQuota(40);
      const tango = await open(options);
      const map = await tango.map('m');
      for (let i = 0; i < 440; i++) await map.set(i % 20, value);
      console.log(await outcome(map.set('large', Buffer.alloc(10_000_000))));
      await tango.close();`;
    assert.equal(run(program, { processes }), ['ok']);
  });

  for (const call of ['append', 'appendSync']) {
    test(`${kind} with objects drops its history for log.${call}`, () => {
      const program = `setQuota(16);
        const tango = await open(options);
        const map = await tango.map('m');
        for (let i = 0; i < 200; i++) await map.set(i % 20, value);
        for (let i = 0; i < 120; i++) await tango.log.${call}(Buffer.from(value));
        console.log(map.size);
        await tango.close();`;
      assert.equal(run(program, { processes }), ['20']);
    });
  }

  for (const call of ['forget(await tango.checkpoint())', 'vacuum()']) {
    test(`${kind} without compaction has space for ${call} at the quota`, () => {
      const program = `setQuota(24);
        const tango = await open(options);
        const map = await tango.map('m');
        let count = 0;
        while ((await outcome(map.set(count % 60, value))) === 'ok') count++;
        await tango.${call};
        console.log(count > 250, await outcome(map.set(0, value)));
        await tango.close();`;
      assert.equal(run(program, { processes, compaction: false }), ['true ok']);
    });
  }

  for (const entryBytesMax of [50_000, 1_100_000]) {
    test(`${kind} rejects log.append at the quota, until it is trimmed: ${entryBytesMax} bytes`, () => {
      const program = `setQuota(16);
        const tango = await open(options);
        const append = () => outcome(tango.log.append(Buffer.alloc(${entryBytesMax})));
        for (let round = 0; round < 2; round++) {
          console.log(...new Set(await burst(${Math.ceil(2e7 / entryBytesMax)}, append)));
          await tango.log.trimPrefix(await tango.log.tail());
        }
        await tango.close();`;
      assert.equal(run(program, { processes, entryBytesMax }), Array(2).fill('ok ERR_DISK_FULL'));
    });
  }

  test(`${kind} stores the result of a job once the quota is raised`, () => {
    const program = `setQuota(12);
      const tango = await open(options);
      const [map, jobs] = [await tango.map('m'), await tango.jobs('j')];
      await jobs.add(0, { key: 'a', keepMs: 600_000 });
      let [reads, first] = [0, 0];
      const work = jobs.work(async () => {
        for (let key = 0; (await outcome(map.set(key, value))) === 'ok'; key++);
        return { get text() { reads++; return value + value; } };
      });
      while ((first = reads) === 0) await setTimeout(20);
      while (reads === first && jobs.stats().running > 0) await setTimeout(20);
      setQuota(1000);
      console.log((await jobs.result('a')).text.length);
      await tango.close();
      await work;`;
    assert.equal(run(program, { processes }), ['100000']);
  });

  for (const [durability, count] of [
    ['commit', 1],
    ['commit', 60],
    ['later', 1],
  ] as const) {
    test(`${kind} drops its history at the quota: ${count} at a time, ${durability}`, () => {
      const program = `setQuota(24);
        const tango = await open(options);
        const map = await tango.map('m');
        for (let i = 0; i < 720; i += ${count})
          await burst(${count}, (n) => retried(() => map.set((i + n) % 20, value)));
        console.log(map.size);
        await tango.close();`;
      assert.equal(run(program, { processes, durability }), ['20']);
    });
  }

  for (const ending of ['await tango.close()', 'process.exit()']) {
    test(`${kind} opens if even overwrites fail, after ${ending}`, () => {
      const cwd = temporaryDirectory();
      const opening = `const tango = await open(options);
        const map = await tango.map('m');`;
      const setKey = (key: number): string => `await retried(() => map.set(${key}, 'v${key}'));`;
      run(`${opening} ${setKey(1)} ${ending};`, { processes }, cwd);
      const read = `setQuota(0); ${opening} console.log(map.get(1), await outcome(map.set(2, 0)));`;
      assert.equal(run(`${read} await tango.close();`, { processes }, cwd), ['v1 ERR_DISK_FULL']);
      run(`${read} setQuota(1000); ${setKey(3)} ${ending};`, { processes }, cwd);
      const list = `${opening} console.log(...map.values()); await tango.close();`;
      assert.equal(run(list, { processes }, cwd), ['v1 v3']);
    });
  }
}

test('a shared store leaves space for its checkpoint although the maintainer is late', () => {
  const program = `setQuota(24);
    const tango = await open(options);
    const map = await tango.map('m');
    await tango.actorStats();
    const stalled = tango.stall('journal', 3000);
    await setTimeout(100);
    // The changes of one tick outrun the checkpoint that they make due.
    await burst(500, (n) => retried(() => map.set(n % 20, value)));
    await stalled;
    console.log(map.size);
    await tango.close();`;
  assert.equal(run(program, { processes: true }), ['20']);
});

test("two processes leave space for each other's checkpoints", () => {
  const program = `const { spawn } = await import('node:child_process');
    const { once } = await import('node:events');
    setQuota(24);
    const tango = await open(options);
    const map = await tango.map('m');
    if (process.send) {
      process.once('disconnect', () => process.exit(1)).send('ready');
      process.channel.unref();
    } else {
      const args = [...process.execArgv, ...process.argv.slice(1)];
      await once(spawn(process.execPath, args, { stdio: [0, 1, 2, 'ipc'] }), 'message');
    }
    await burst(500, (n) => retried(() => map.set(n % 20, value)));
    console.log(map.size);
    await tango.close();`;
  assert.equal(run(program, { processes: true }), ['20', '20']);
});

test('a stalled feed of a process that only reads gives way at the quota', () => {
  const program = `setQuota(24);
    const [writer, reader] = [await open(options), await open(options)];
    const map = await writer.map('m');
    await reader.map('m');
    const feed = reader.changes()[Symbol.asyncIterator]();
    await Promise.all([feed.next(), map.set(0, value)]);
    for (let i = 0; i < 1000; i++) await map.set(i % 60, value);
    console.log(map.size);
    await Promise.all([writer.close(), reader.close()]);`;
  assert.equal(run(program, { processes: true }), ['60']);
});

quota.run();
