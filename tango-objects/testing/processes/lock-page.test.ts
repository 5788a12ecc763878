/** Tests the lock page with real processes: what it saves, and processes that cannot share it. */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { listProcesses } from '../../../runtime/store/locks/process-files.ts';
import { addon } from '../../../runtime/store/locks/system-lock.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { Peer } from './peer.ts';
import { SharedDirectory, WAIT_MS_MAX } from './shared-directory.ts';

const CALLS = 100;
const LATER = { durability: 'later' } as const;
const CONTAINER = ['unshare', '--ipc', '--pid', '--fork', '--kill-child'];

const shared = new SharedDirectory();
const test = shared.suite('the lock page of a shared store');
const linuxTest = process.platform === 'linux' ? test : test.skip;
const hasContainers = spawnSync(CONTAINER[0], [...CONTAINER.slice(1), 'true']).status === 0;

const pages = () => listProcesses(shared.directory).map(({ page }) => page);
const increment = (n = 0): number => n + 1;

/** Returns how often `action` reads a file or takes a lock of the system. */
function systemCallsOf(action: () => void): number {
  const [locks, { readSync }] = [addon(), fs];
  const { tryLock } = locks;
  let count = 0;
  const counted =
    (call: (...args: never[]) => unknown) =>
    (...args: never[]) => {
      count++;
      return call(...args);
    };
  Object.assign(locks, { tryLock: counted(tryLock) });
  Object.assign(fs, { readSync: counted(readSync) });
  syncBuiltinESMExports();
  try {
    action();
    return count;
  } finally {
    Object.assign(locks, { tryLock });
    Object.assign(fs, { readSync });
    syncBuiltinESMExports();
  }
}

function isSegmentListed(segment: number | undefined): boolean {
  return new RegExp(`^ *0 +${segment} `, 'm').test(fs.readFileSync('/proc/sysvipc/shm', 'latin1'));
}

/** Makes the peer increment a key until stopWriting(), and resolves once it has begun. */
async function startWriting(peer: Peer): Promise<void> {
  await peer.run(async ({ tango, saved }) => {
    const map = await tango.map<string, number>('map');
    map.updateSync('n', (n = 0) => n + 1);
    saved.count = (async () => {
      let count = 1;
      for (; saved.stops === undefined; await new Promise(setImmediate))
        for (let i = 0; i < 20; i++, count++) map.updateSync('n', (n = 0) => n + 1);
      return count;
    })();
  });
}

/** Resolves to the number of the peer's increments. */
function stopWriting(peer: Peer): Promise<number> {
  return peer.run(({ saved }) => {
    saved.stops = true;
    return saved.count as Promise<number>;
  });
}

/** Stops the peer while no page is exempt. An exemption can still begin after the last change. */
async function stopWithoutExemption(peer: Peer): Promise<void> {
  const mark = () => fs.readFileSync(join(shared.directory, 'log')).subarray(464, 476);
  const hasNoExemption = (): boolean => mark().every((byte) => byte === 0x0a);
  for (let isStopped = false; !isStopped;) {
    await until('the exemption has ended', hasNoExemption);
    // Check again WITH the write lock, without which the mark cannot change.
    await shared.withWriteLock(async () => {
      isStopped = hasNoExemption();
      if (isStopped) await peer.stop();
    });
  }
}

linuxTest('reads and changes need no read and no lock of the system', async () => {
  const [tango] = await shared.openBoth(LATER);
  const map = await tango.map<string, number>('map');
  const calls = (): void => {
    for (let i = 0; i < CALLS; i++) map.get(`${map.updateSync('n', increment)}`);
  };
  // The page becomes exempt once the store is being written, and each check for other pages takes a few
  // system calls.
  await until('calls without system calls', () => systemCallsOf(calls) === 0);
});

linuxTest('processes share one page, which is freed when they are killed', async () => {
  const peers = [await shared.openPeer(), await shared.openPeer()];
  const [first, second] = pages();
  assert.equal(first, second);
  assert.ok(isSegmentListed(first?.segment));
  await Promise.all(peers.map((peer) => peer.kill()));
  assert.not(isSegmentListed(first?.segment));
});

linuxTest('attached threads use the page of their process, which close() frees', async () => {
  const tango = await shared.open(LATER);
  const [{ segment } = { segment: -1 }] = pages();
  const thread = await shared.add(Peer.inThread()).attach(tango.handle);
  const map = await tango.map<string, number>('map');
  const calls = (): void => void map.updateSync('n', increment);
  await thread.run(async ({ tango }) => (await tango.map('map')).set('n', 0));
  await until('a change without system calls', () => systemCallsOf(calls) === 0);
  assert.ok(isSegmentListed(segment));
  await thread.closeLog();
  await thread.kill();
  await tango.close();
  assert.not(isSegmentListed(segment));
});

linuxTest('only the option `processes` loads the addon that maps the page', async () => {
  const isLoaded = (peer: Peer) =>
    fs.readFileSync(`/proc/${peer.pid}/maps`, 'latin1').includes('koffi');
  const alone = await shared.openPeer({ ...LATER, processes: false });
  await startWriting(alone);
  assert.not(isLoaded(alone));
  await alone.kill();
  assert.ok(isLoaded(await shared.openPeer()));
});

/** Each function returns a process that will not use the page of the running processes. */
const OUTSIDERS: Record<string, (() => Promise<Peer>) | undefined> = {
  'whose owner is a worker': async () => shared.add(Peer.inThread()),
  'in a container': hasContainers ? async () => shared.add(Peer.under(CONTAINER)) : undefined,
};

for (const [kind, start] of Object.entries(OUTSIDERS)) {
  const define = start === undefined ? test.skip : linuxTest;
  const openOutsider = async () =>
    (await (start as () => Promise<Peer>)()).open(shared.options(LATER));

  inLongRun(define)(`a process ${kind} joins a busy store, and no update is lost`, async () => {
    const insider = await shared.openPeer(LATER);
    await startWriting(insider);
    const outsider = await openOutsider();
    assert.not.equal(pages()[0], pages()[1]);
    await startWriting(outsider);
    const slowly = outsider.run(async ({ tango }) => {
      const map = await tango.map<string, number>('map');
      map.updateSync('n', (n = 0) => {
        for (const endMs = Date.now() + 30; Date.now() < endMs;);
        return n + 1;
      });
    });
    await slowly;
    const count = 1 + (await stopWriting(outsider)) + (await stopWriting(insider));
    for (const peer of [insider, outsider])
      assert.is(await peer.run(async ({ tango }) => (await tango.map('map')).get('n')), count);
    await shared.verify();
  });

  inLongRun(define)(
    `a process ${kind} joins an idle store whose only process is frozen`,
    async () => {
      const insider = await shared.openPeer(LATER);
      await startWriting(insider);
      const count = await stopWriting(insider);
      await within(WAIT_MS_MAX, 'an idle store', stopWithoutExemption(insider));
      const outsider = await openOutsider();
      const update = outsider.run(async ({ tango }) =>
        (await tango.map<string, number>('map')).update('n', (n = 0) => n + 1),
      );
      assert.is(await update, count + 1);
    },
  );
}

inLongRun(linuxTest)('processes that cannot find the old page create one new page', async () => {
  const frozen = await shared.openPeer();
  await shared.stopOutsideWrite(frozen);
  fs.rmSync(join(shared.directory, 'processes'), { recursive: true });
  await Promise.all([shared.open(), shared.open(), shared.open()]);
  const numbers = pages().flatMap((page) => page?.pageNumber ?? []);
  assert.equal([numbers.length, new Set(numbers).size], [3, 1]);
});

test('a transaction function that never returns does not stop the other processes', async () => {
  const [tango, peer] = await shared.openBoth();
  const gate = join(shared.folder, 'gate');
  peer.start(async ({ tango, blockOn }, gate) => {
    (await tango.map('map')).updateSync('n', () => blockOn(gate));
  }, gate);
  await until('the function runs', () => fs.existsSync(gate));
  const map = await tango.map<string, number>('map');
  assert.is(await within(WAIT_MS_MAX, 'the update', map.update('n', increment)), 1);
});

inLongRun(test)('many processes open a busy store at once', async () => {
  const writer = await shared.openPeer(LATER);
  await startWriting(writer);
  await Promise.all(Array.from({ length: 8 }, () => shared.openPeer()));
  const count = await stopWriting(writer);
  assert.is(new Set(pages().map((page) => page?.pageNumber)).size, 1);
  assert.is((await (await shared.open()).map('map')).get('n'), count);
});

test.run();
