/** A client that follows part of the log gets ERR_TRIMMED only if a trim removed something from that part. */

import * as assert from 'uvu/assert';
import { TangoError } from '../../../common/tango-error.ts';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 20_000;

const logs = new OpenedLogs({ logBytes: 4 << 20, compaction: false });
const trimmed = logs.suite('trimmed feeds');

/** Changes another object, then trims everything so far. */
async function othersAndTrim(tango: Tango): Promise<void> {
  const hot = await tango.map<number, number>('hot');
  for (let i = 0; i < 100; i++) hot.setSync(i % 10, i);
  await tango.forget(await tango.checkpoint());
  hot.setSync(0, 0);
}

function next<T>(feed: AsyncIterator<T>): Promise<T> {
  const value = feed.next().then((result) => result.value as T);
  return within(DEADLINE_MS, 'what comes next', value);
}

trimmed('a feed continues past a trim that removed no changes to its objects', async () => {
  const tango = await logs.open();
  const quiet = await tango.register<number>('quiet');
  const feed = tango.changes({ objects: ['quiet', 'later'] })[Symbol.asyncIterator]();
  for (let round = 0; round < 3; round++) {
    await othersAndTrim(tango);
    await quiet.set(round);
    assert.equal((await next(feed)).updates[0].operation, { set: round });
  }
  // This object is created in the trimmed range, and first changed after it.
  const later = await tango.register<number>('later');
  await othersAndTrim(tango);
  await tango.transact(() => later.setSync((quiet.get() ?? 0) + 1));
  assert.equal((await next(feed)).updates[0], {
    object: 'later',
    operation: { set: 3 },
    keys: [],
  });
});

trimmed(
  'a feed fails if a trim removed a plain change, a transaction or a change to a new object',
  async () => {
    const tango = await logs.open();
    const quiet = await tango.register<number>('quiet');
    const changes: Record<string, () => Promise<unknown>> = {
      alone: () => quiet.set(1),
      'in a transaction': async () => {
        const other = await tango.counter('other');
        await tango.transact(() => {
          other.addSync(1);
          quiet.setSync((quiet.get() ?? 0) + 1);
        });
      },
      'of a lock': async () => (await tango.lock('lock')).tryAcquire(),
      'of a new name': async () => (await tango.register<number>('new')).set(1),
    };
    for (const [name, change] of Object.entries(changes)) {
      const feed = tango.changes({ objects: ['quiet', 'new', 'lock'] })[Symbol.asyncIterator]();
      await change();
      await othersAndTrim(tango);
      await quiet.set(2);
      const error = await next(feed).catch((thrown: unknown) => thrown);
      assert.instance(error, TangoError, name);
      assert.is((error as TangoError).code, 'ERR_TRIMMED', name);
    }
  },
);

trimmed('a feed of all objects is unaffected by trimmed application entries', async () => {
  const tango = await logs.open();
  const register = await tango.register<number>('r');
  await register.set(0);
  const feed = tango.changes()[Symbol.asyncIterator]();
  for (let i = 0; i < 50; i++) tango.log.appendSync(Buffer.from('x'), { streams: [7] });
  await tango.log.trimPrefix(await tango.log.tail());
  await register.set(1);
  assert.equal((await next(feed)).updates[0].operation, { set: 1 });
  await othersAndTrim(tango);
  assert.is(await codeOf(() => next(feed)), 'ERR_TRIMMED');
});

trimmed(
  'views continue past application entries that are trimmed singly or as a prefix',
  async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    const map = await tango.map<string, number>('m');
    const otherMap = await other.map<string, number>('m');
    for (const [round, isTogether] of [false, true, false].entries()) {
      const positions: number[] = [];
      await map.set('first', round);
      assert.is(otherMap.get('first'), round);
      for (let i = 0; i < 10; i++) positions.push(await tango.log.append(Buffer.from('x')));
      // The commit that follows has a snapshot below the trimmed entries.
      const feed = tango.changes()[Symbol.asyncIterator]();
      if (isTogether) await tango.log.trimPrefix(positions[9] + 1);
      else for (const position of positions) await tango.log.trim(position);
      await tango.transact(() => map.setSync('second', (map.get('first') ?? 0) + 1));
      assert.is(otherMap.get('second'), round + 1);
      assert.is((await next(feed)).updates[0].keys[0], 'second');
    }
    const ofObjects = tango.log.tailSync();
    await map.set('third', 3);
    assert.is(await codeOf(() => tango.log.trim(ofObjects)), 'ERR_UNSUPPORTED');
    assert.is(otherMap.get('third'), 3);
  },
);

trimmed(
  'after a failover, feeds from before it fail at a trim and later feeds continue',
  async () => {
    const tango = await logs.open();
    const quiet = await tango.register<number>('quiet');
    await quiet.set(0);
    const behind = tango.changes({ objects: ['quiet'] })[Symbol.asyncIterator]();
    await othersAndTrim(tango);
    await tango.log.reconfigure({ sequencer: 'replace' });
    const feed = tango.changes({ objects: ['quiet'] })[Symbol.asyncIterator]();
    await othersAndTrim(tango);
    await quiet.set(1);
    assert.equal((await next(feed)).updates[0].operation, { set: 1 });
    assert.is(await codeOf(() => next(behind)), 'ERR_TRIMMED');
  },
);

trimmed(
  'a feed at the tail finds an object that reuses the stream of a dropped object',
  async () => {
    const tango = await logs.open();
    const other = await logs.attach(tango);
    await tango.register('before');
    await other.drop('before');
    const after = await other.register<number>('after');
    // The directory change is below the feed's start, and this client's views have not played it.
    const feed = tango.changes({ objects: ['after'], from: tango.log.tailSync() });
    const delivered = next(feed[Symbol.asyncIterator]());
    for (let i = 0; i < 10; i++) await after.set(i);
    assert.is((await delivered).updates[0].object, 'after');
  },
);

for (const isLate of [false, true]) {
  const what = isLate ? 'fail where an entry was missed' : 'continue after a trim of other streams';
  trimmed(`a cursor and log.entries of a stream ${what}`, async () => {
    const tango = await logs.open();
    const { log } = tango;
    const append = (text: string, stream: number) =>
      log.append(Buffer.from(text), { streams: [stream] });
    await append('before', 1);
    const cursor = log.stream(1);
    await cursor.sync();
    await cursor.readnext();
    const from = await log.tail();
    const entries = log.entries({ streams: [1], live: true, from })[Symbol.asyncIterator]();
    if (isLate) await append('missed', 1);
    for (let i = 0; i < 50; i++) await append('other', 2);
    await log.trimPrefix(await log.tail());
    await append('after', 1);
    const read = () => cursor.sync().then(() => cursor.readnext());
    if (isLate) {
      assert.is(await codeOf(read), 'ERR_TRIMMED');
      assert.is(await codeOf(() => next(entries)), 'ERR_TRIMMED');
    } else {
      assert.is(Buffer.from((await read())?.payload ?? []).toString(), 'after');
      assert.is(Buffer.from((await next(entries)).payload).toString(), 'after');
    }
  });
}

trimmed.run();
