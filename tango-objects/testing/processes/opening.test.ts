/** Tests opening and closing a store with `processes: true`. `OPENS=` sets the number of repeated opens. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { sequencerActor } from '../../../actors/actor-ids.ts';
import { allocateLog, LogMemory } from '../../../actors/log-memory.ts';
import { firstProjection } from '../../../actors/projection.ts';
import { checkOpenOptions, type OpenOptions } from '../../../runtime/options/open-options.ts';
import { PROCESSES_NAME } from '../../../runtime/store/locks/process-files.ts';
import { PROCESS_MAX } from '../../../runtime/store/locks/process-roster.ts';
import { SharedStore } from '../../../runtime/store/processes/shared-store.ts';
import { firstIncarnation } from '../../../shared-memory/process-table.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { attach, open } from '../../tango.ts';
import { Peer } from './peer.ts';
import { failureOf, SharedDirectory, WAIT_MS_MAX } from './shared-directory.ts';

const OPENS = Number(process.env.OPENS ?? 200);
const OPENS_PER_REPORT = 5000;
const SMALL = { logBytes: 2 ** 18, entryBytesMax: 4096, storageUnits: 1, replicas: 1 };

const shared = new SharedDirectory();
const test = shared.suite('opening a shared store');
const longTest = inLongRun(test);

test('rejects invalid options without creating the directory', async () => {
  const cases: [unknown, RegExp][] = [
    [{ processes: 'yes' }, /^ERR_INVALID_ARGUMENT: .*processes/],
    [{ processes: 4 }, /^ERR_INVALID_ARGUMENT: .*processes/],
    [{ directory: undefined }, /^ERR_INVALID_ARGUMENT: .*directory=undefined/],
    [{ logBytes: 1 }, /^ERR_INVALID_ARGUMENT: .*logBytes/],
    [{ sequencer: false }, /^ERR_UNSUPPORTED: /],
    [{ signal: AbortSignal.abort() }, /^ERR_ABORTED: /],
  ];
  for (const [options, expected] of cases) {
    assert.match(await failureOf(shared.open(options as OpenOptions)), expected);
    assert.not(existsSync(shared.directory), JSON.stringify(options));
  }
});

test('aborts an open that waits for the write lock', async () => {
  const first = await shared.open();
  await shared.withWriteLock(async () => {
    const controller = new AbortController();
    const failure = failureOf(shared.open({ signal: controller.signal }));
    // An open that waits for the write lock keeps no other open waiting.
    const next = failureOf(shared.open({ entryBytesMax: 1 }));
    assert.match(await next, /^ERR_INVALID_ARGUMENT: /);
    controller.abort();
    assert.match(await failure, /^ERR_ABORTED: /);
  });
  await shared.open();
  assert.is(first.stats().processes?.length, 2);
});

test('opens a store with and without the option in turn, but never at once', async () => {
  const peer = shared.add(Peer.inProcess());
  const pushed: number[] = [];
  for (const processes of [false, true, false]) {
    await peer.open(shared.options({ processes }));
    for (const other of processes ? [false] : [false, true]) {
      const failure = await failureOf(shared.open({ processes: other }));
      assert.match(failure, /^ERR_LOCKED: .*`processes: true`/);
      assert.match(failure, `pid=${peer.pid}`);
    }
    pushed.push(pushed.length);
    const found = await peer.run(async ({ tango }) => {
      const list = await tango.list('list');
      await list.push(list.length);
      return list.toArray();
    });
    assert.equal(found, pushed);
    await peer.closeLog();
  }
});

longTest('opens a store in either mode after a process in the other mode was killed', async () => {
  for (const [count, processes] of [true, false, true, false].entries()) {
    const peer = await shared.openPeer({ processes });
    const next = await peer.run(async ({ tango }) => {
      await (await tango.lock('lock')).acquire();
      return (await tango.counter('counter')).next();
    });
    assert.is(next, count);
    await peer.kill();
  }
  await shared.verify();
});

longTest('lets many processes create the same store at once', async () => {
  const peers = Array.from({ length: 6 }, () => shared.add(Peer.inProcess()));
  await Promise.all(peers.map((peer) => peer.run(() => {})));
  await Promise.all(peers.map((peer) => peer.open(shared.options())));
  const numbers = await Promise.all(
    peers.map((peer) => peer.run(async ({ tango }) => (await tango.counter('counter')).next())),
  );
  assert.equal(numbers.sort(), [0, 1, 2, 3, 4, 5]);
  const listed = await peers[0].run(({ tango }) => tango.stats().processes ?? []);
  assert.equal(listed.map(({ pid }) => pid).sort(), peers.map(({ pid }) => pid).sort());
  assert.is(new Set(listed.map(({ process }) => process)).size, peers.length);
  await Promise.all(peers.map((peer) => peer.closeLog()));
  await shared.verify();
});

longTest('raises entryBytesMax only while no other process has the store open', async () => {
  const peer = await shared.openPeer({ entryBytesMax: 4096 });
  const larger = { entryBytesMax: 2 ** 17 };
  assert.match(await failureOf(shared.open(larger)), /^ERR_INVALID_ARGUMENT: entryBytesMax/);
  await peer.closeLog();
  const tango = await shared.open(larger);
  await peer.open(shared.options());
  const position = await peer.run(({ tango }) => tango.log.append(new Uint8Array(2 ** 17)));
  assert.is((await tango.log.read(position)).kind, 'data');
});

longTest("keeps the changes of durability: 'later' after a close and after a kill", async () => {
  let count = 0;
  for (const ending of ['closeLog', 'kill'] as const) {
    const peer = await shared.openPeer({ durability: 'later' });
    const tail = await peer.run(async ({ tango }) => {
      const counter = await tango.counter('counter');
      for (let i = 0; i < 100; i++) counter.addSync(1);
      return tango.log.tail();
    });
    await peer[ending]();
    const tango = await shared.open();
    assert.is((await tango.counter('counter')).value, (count += 100));
    // Only after a crash does the next process skip the positions that may have been granted.
    if (ending === 'closeLog') assert.ok((await tango.log.tail()) < tail + 10);
    await tango.close();
  }
});

/** Creates a store whose next process gets the number after `process`. */
async function createStoreAfter(process: number): Promise<void> {
  const tango = await open({ ...SMALL, directory: shared.directory });
  new LogMemory(tango.handle.buffers).threads.setLastIncarnation(firstIncarnation(process));
  const attached = await attach(tango.handle);
  await (await attached.counter('counter')).add(1);
  await attached.close();
  await tango.close();
}

longTest('tells live processes from dead processes when their numbers wrap', async () => {
  await createStoreAfter(PROCESS_MAX - 2);
  const tango = await shared.open();
  const peers = [await shared.openPeer(), await shared.openPeer(), await shared.openPeer()];
  const numbers = tango.stats().processes?.map(({ process }) => process);
  assert.equal(numbers, [PROCESS_MAX - 1, PROCESS_MAX, 1, 2]);
  for (const peer of peers) {
    await peer.run(async ({ tango }) => {
      await (await tango.namespace('nodes')).create(`/${process.pid}`, 0, { ephemeral: true });
    });
  }
  const nodes = await tango.namespace('nodes');
  for (let peer = peers.shift(); peer !== undefined; peer = peers.shift()) {
    const { pid } = peer;
    await peer.kill();
    await until('the node is deleted', () => !nodes.exists(`/${pid}`));
    assert.equal([...nodes.children('/')].sort(), peers.map(({ pid }) => `${pid}`).sort());
  }
});

/** Opens and closes the store without starting threads, and returns the process number. */
async function openAndClose(): Promise<number | undefined> {
  const given = shared.options({ attachMax: 1, spareUnits: 0 });
  const store = await SharedStore.open(shared.directory, given);
  const options = checkOpenOptions(store.optionsFor(given));
  const memory = new LogMemory(allocateLog(options, { streamsMax: 16 }));
  memory.layoutStore.propose(firstProjection(1, 1, sequencerActor(0)));
  await store.load(memory, options);
  await store.start(memory);
  const number = store.location?.process;
  assert.is(await store.close(memory), undefined);
  return number;
}

longTest(`a process keeps its lock and its number during ${OPENS} other opens`, async () => {
  let expected = PROCESS_MAX - 5;
  await createStoreAfter(expected - 1);
  const own = expected;
  const tango = await shared.open();
  const hold = await (await tango.lock('lock')).acquire();
  const map = await tango.map<number, string>('map');
  for (let count = 1; count <= OPENS; count++) {
    do expected = (expected % PROCESS_MAX) + 1;
    while (expected === own);
    assert.is(await within(WAIT_MS_MAX, 'an open', openAndClose()), expected);
    if (count % 10 === 0) await map.set(0, `${count}`.padEnd(2000));
    if (count % OPENS_PER_REPORT === 0) console.log(`  ${count} opens`);
  }
  const peer = await shared.openPeer();
  const isFree = await peer.run(
    async ({ tango }) => !!(await (await tango.lock('lock')).tryAcquire()),
  );
  assert.equal([isFree, hold.isHeld], [false, true]);
  assert.ok(readdirSync(join(shared.directory, PROCESSES_NAME)).length < 10, 'files are reused');
  await Promise.all([tango.close(), peer.closeLog()]);
  await shared.verify();
});

test.run();
