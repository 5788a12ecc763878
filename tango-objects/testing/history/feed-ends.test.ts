/** Tests how loops over feeds terminate. */

import { getEventListeners } from 'node:events';
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import * as assert from 'uvu/assert';
import { codeOf } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import type { Tango } from '../../tango.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 10_000;
const DONE = { done: true, value: undefined };
const logs = new OpenedLogs({ logBytes: 2 ** 20, link: 'direct', compaction: false });
const feeds = logs.suite('ending feeds');

/** Returns every kind of endless feed, positioned at the tail. */
async function endless(
  tango: Tango,
  signal?: AbortSignal,
): Promise<Record<string, AsyncIterable<unknown>>> {
  const namespace = await tango.namespace('nodes');
  const from = tango.log.tailSync();
  return {
    changes: tango.changes({ signal }),
    'changes of some objects': tango.changes({ objects: ['some'], signal }),
    entries: tango.log.entries({ live: true, from, signal }),
    'entries of a stream': tango.log.entries({ live: true, from, streams: [7], signal }),
    watch: namespace.watch('/', { signal }),
  };
}

/** Waits long enough for a feed to poll several times. */
async function waitTicks(): Promise<void> {
  for (let i = 0; i < 50; i++) await new Promise((resolve) => setImmediate(resolve));
}

feeds('return() ends a waiting feed and every pending next()', async () => {
  const { signal } = new AbortController();
  const all = await endless(await logs.open(), signal);
  for (const [name, feed] of Object.entries(all)) {
    const iterator = feed[Symbol.asyncIterator]();
    const waiting = [iterator.next(), iterator.next()];
    await waitTicks();
    assert.equal(await within(DEADLINE_MS, name, iterator.return!()), DONE, name);
    assert.equal(await within(DEADLINE_MS, name, Promise.all(waiting)), [DONE, DONE], name);
    assert.equal(await iterator.next(), DONE, name);
  }
  assert.equal(getEventListeners(signal, 'abort').length, 0, 'nothing is left of them');
});

feeds('a Readable made from a feed can be destroyed while it waits', async () => {
  const all = await endless(await logs.open());
  for (const [name, feed] of Object.entries(all)) {
    for (const reason of [undefined, new Error('enough')]) {
      const stream = Readable.from(feed).resume();
      const closed = finished(stream).catch(() => {});
      await waitTicks();
      stream.destroy(reason);
      await within(DEADLINE_MS, name, closed);
    }
  }
});

/** Loops over each feed and resolves to the error codes, or 'none', with which the loops end. */
function endCodes(all: Record<string, AsyncIterable<unknown>>): Promise<string[]> {
  const loops = Object.values(all).map((feed) =>
    codeOf(async () => {
      for await (const _ of feed);
    }),
  );
  return within(DEADLINE_MS, 'the end of all feeds', Promise.all(loops));
}

feeds('an abort signal ends a feed with ERR_ABORTED', async () => {
  const abort = new AbortController();
  const ended = endCodes(await endless(await logs.open(), abort.signal));
  await waitTicks();
  abort.abort();
  assert.equal(new Set(await ended), new Set(['ERR_ABORTED']));
  assert.equal(getEventListeners(abort.signal, 'abort').length, 0);
});

feeds('close() ends endless feeds without an error in every thread', async () => {
  const tango = await logs.open();
  const attached = await logs.attach(tango);
  await tango.log.append(new Uint8Array(1));
  const ended = [endCodes(await endless(tango)), endCodes(await endless(attached))];
  const past = tango.log.entries()[Symbol.asyncIterator]();
  await waitTicks();
  await tango.close();
  assert.equal(new Set((await Promise.all(ended)).flat()), new Set(['none']));
  assert.is(await codeOf(() => past.next()), 'ERR_CLOSED', 'there is more to deliver');
});

feeds('feeds fail with ERR_CLOSED if the owner thread is lost', async () => {
  const attached = await logs.attach(await logs.open());
  const ended = endCodes(await endless(attached));
  await waitTicks();
  attached.ownerClosed();
  assert.equal(new Set(await ended), new Set(['ERR_CLOSED']));
});

feeds.run();
