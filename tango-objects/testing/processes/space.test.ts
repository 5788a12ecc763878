/** Tests trimming, size limits and a full disk with several processes. */
import * as assert from 'uvu/assert';
import { LogMemory } from '../../../actors/log-memory.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import { Peer } from './peer.ts';
import { failureOf, SharedDirectory, WAIT_MS_MAX } from './shared-directory.ts';

const MIB = 2 ** 20;
const VALUE_BYTES = 4000;
const KEYS_PER_STEP = 20;

const shared = new SharedDirectory();
const all = shared.suite('space in a shared store');
const test = inLongRun(all);

/** Makes `count` changes that set the keys from `first` on, cycling through `keys` keys. */
function write(peer: Peer, count: number, keys = count, first = 0): Promise<void> {
  const plan = { count, keys, first, bytes: VALUE_BYTES, step: KEYS_PER_STEP };
  return peer.run(async ({ tango }, { count, keys, first, bytes, step }) => {
    const map = await tango.map('map');
    const set = (i: number) => map.set(first + (i % keys), `${i}`.padEnd(bytes));
    for (let done = 0; done < count; done += step) {
      const outcomes = await Promise.allSettled(
        Array.from({ length: step }, (_, i) => set(done + i)),
      );
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
    }
  }, plan);
}

/** Resolves to the number of the change that last set `key`. */
function read(peer: Peer, key: number): Promise<number> {
  return peer.run(async ({ tango }, key) => Number((await tango.map('map')).get(key)), key);
}

function deleteEvenKeys(peer: Peer): Promise<void> {
  return peer.run(async ({ tango }) => {
    const map = await tango.map<number, string>('map');
    await Promise.all([...map.keys()].filter((key) => key % 2 === 0).map((key) => map.delete(key)));
  });
}

all('a process that falls behind the trim mark continues from a checkpoint', async () => {
  const options = { logBytes: MIB, sessionTimeoutMs: 200, durability: 'later' } as const;
  const [writer, sleeper] = await Promise.all([shared.openPeer(options), shared.openPeer(options)]);
  await sleeper.run(async ({ tango, saved }) => {
    for (const name of ['map', 'untouched', 'dropped']) await (await tango.map(name)).set(0, -1);
    saved.feed = tango.changes({ objects: ['map'] });
  });
  await shared.stopOutsideWrite(sleeper);
  await writer.run(({ tango }) => tango.drop('dropped'));
  await write(writer, 4000, 20);
  assert.ok(shared.fileBytes < 2000 * VALUE_BYTES, `segments were reused: ${shared.fileBytes}`);
  sleeper.resume();
  assert.is(await read(sleeper, 19), 3999);
  const others = await sleeper.run(async ({ tango }) => [
    (await tango.map('untouched')).get(0),
    (await tango.map('dropped')).size,
  ]);
  assert.equal(others, [-1, 0]);
  const delivered = sleeper.run(async ({ saved }) => {
    for await (const _change of saved.feed as AsyncIterable<unknown>);
  });
  assert.match(await failureOf(delivered), /^ERR_TRIMMED/);
  await write(sleeper, 400, 20);
  assert.is(await read(writer, 19), 399);
  await Promise.all([writer.closeLog(), sleeper.closeLog()]);
  await shared.verify();
});

all("a process advances its state start after another process's checkpoint", async () => {
  const [tango, peer] = await shared.openBoth({ durability: 'later' });
  const { usage } = new LogMemory(tango.handle.buffers);
  const map = await tango.map('map');
  for (let round = 0; round < 2; round++) {
    await write(peer, KEYS_PER_STEP);
    const tail = await tango.sync();
    assert.ok(usage.stateStart() < tail);
    await peer.run(({ tango }) => tango.checkpoint());
    await map.set('own', round);
    await until('the state start has advanced', () => map.has('own') && usage.stateStart() >= tail);
  }
});

test('a feed and a snapshot pin history against the trims of another process', async () => {
  const [tango, peer] = await shared.openBoth({ historyBytes: 0, durability: 'later' });
  await (await tango.map('map')).set(0, 'first');
  const from = await tango.sync();
  const [snapshot, feed] = [await tango.at(from), tango.changes({ objects: ['map'], from })];
  const count = 6000;
  await write(peer, count, 20);
  // Otherwise up to 4 MiB of changes follow the last checkpoint, and the final size depends on how many do.
  await peer.run(({ tango }) => tango.checkpoint());
  const kindInPeer = () =>
    peer.run(({ tango }, position) => tango.log.readSync(position).kind, from);
  await until('the other process has trimmed', async () => (await kindInPeer()) === 'trimmed');
  assert.is((await snapshot.map('map')).get(0), 'first');
  const readFeed = async (): Promise<void> => {
    let expected = 0;
    for await (const { updates } of feed) {
      for (const { operation } of updates)
        assert.is(Number((operation as { value: string }).value), expected++);
      if (expected === count) return;
    }
  };
  await within(WAIT_MS_MAX, 'every change', readFeed());
  snapshot.close();
  await until('the history is trimmed', () => tango.log.readSync(from).kind === 'trimmed');
  await until('the file shrinks', () => shared.fileBytes < (count * VALUE_BYTES) / 2);
});

test('logBytes limits the data of all processes together, but not overwrites', async () => {
  const options = { logBytes: 2 * MIB, durability: 'later' } as const;
  const peers = await Promise.all([shared.openPeer(options), shared.openPeer(options)]);
  await Promise.all(peers.map((peer) => write(peer, 2000, 40)));
  assert.ok(shared.fileBytes < 2000 * VALUE_BYTES, `the file is bounded: ${shared.fileBytes}`);
  const failures = peers.map((peer, i) => failureOf(write(peer, 2000, 2000, 10_000 * i)));
  for (const failure of failures) assert.match(await failure, /^ERR_LOG_FULL/);
  const size = await peers[0].run(async ({ tango }) => (await tango.map('map')).size);
  assert.ok(size > 100 && size * VALUE_BYTES < options.logBytes, `keys: ${size}`);
  await peers[0].run(async ({ tango }) => (await tango.map('map')).clear());
  // A process learns of the free space by measuring the data, which it does only at intervals.
  await until(
    'the data is measured',
    async () => (await failureOf(write(peers[1], 100))) === 'none',
  );
  assert.is(await read(peers[0], 99), 99);
});

test('the file shrinks after clear() while two processes have it open', async () => {
  const options = { historyBytes: 0, durability: 'later' } as const;
  const [writer, reader] = await Promise.all([shared.openPeer(options), shared.openPeer(options)]);
  await write(writer, 6000);
  assert.is(await read(reader, 5999), 5999);
  const before = shared.fileBytes;
  await writer.run(async ({ tango }) => (await tango.map('map')).clear());
  await until('the file shrinks', () => shared.fileBytes < before / 2);
  await write(reader, 1000);
  assert.is(await read(writer, 999), 999);
  await Promise.all([writer.closeLog(), reader.closeLog()]);
  await shared.verify();
});

test('a store on a full disk can be opened and read, and deleting frees space', async () => {
  const openLimited = () => shared.add(Peer.inProcess(24 * 1024)).open(shared.options());
  const peers = await Promise.all([openLimited(), openLimited()]);
  const failures = peers.map((peer, i) => failureOf(write(peer, 10_000, 10_000, 10_000 * i)));
  for (const failure of failures) assert.match(await failure, /^ERR_DISK_FULL/);
  assert.is(await read(peers[1], 1), 1);
  await Promise.all([peers[0].closeLog(), peers[1].kill()]);
  const [first, second] = [await openLimited(), await openLimited()];
  assert.is(await read(second, 1), 1);
  await deleteEvenKeys(first);
  await write(second, 400, 400, 100_000);
  assert.is(await read(first, 100_399), 399);
  await Promise.all([first.closeLog(), second.closeLog()]);
  await shared.verify();
});

for (const processes of [true, false]) {
  test(`the space that a trim frees is not mistaken for a full disk: processes=${processes}`, async () => {
    const options = shared.options({ processes, durability: 'later' });
    const openLimited = () => shared.add(Peer.inProcess(24 * 1024)).open(options);
    const first = await openLimited();
    const second = processes ? await openLimited() : first;
    // The data stays well below its limit, but the changes and checkpoints fill the disk again and again.
    const work = async (peer: Peer, firstKey: number): Promise<void> => {
      for (let round = 0; round < 60; round++) {
        await write(peer, 100, 100, firstKey + 100 * (round % 8));
        // Only a change that adds data is checked against the data limit.
        await peer.run(
          async ({ tango }, key) => (await tango.set('set')).add(key),
          firstKey + round,
        );
      }
    };
    await Promise.all([work(first, 0), work(second, 10_000)]);
    assert.is(await first.run(async ({ tango }) => (await tango.set('set')).size), 120);
  });
}

all.run();
