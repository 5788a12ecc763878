/** Whatever closes a thread's fast path, the path must reopen once the cause is gone. */

import * as assert from 'uvu/assert';
import { DISK_FULL } from '../../../actors/sequencer.ts';
import { Counter } from '../../../actors/thread-counters.ts';
import { ANY_STREAM } from '../../../runtime/objects/playback/priority.ts';
import { codeOf, temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { until } from '../../../shared-memory/testing/within.ts';
import { AdvisoryLock } from '../../../shared-memory/view-table.ts';
import { open, type Tango } from '../../tango.ts';
import { blind } from '../support/blind-writes.ts';
import { expireSession, LINKS, OpenedLogs, viewsOf } from '../support/opened-logs.ts';

const LOG_BYTES = 2 ** 22;

const logs = new OpenedLogs({ link: 'direct', logBytes: LOG_BYTES, entryBytesMax: 8192 });
const fastPath = logs.suite('the fast path opens again');

/** Makes changes until the fast path is open and the lane accepts a change. */
async function untilFast(tango: Tango): Promise<void> {
  const { fastPath: path, calls, client } = viewsOf(tango);
  const counter = await tango.counter('probe');
  await until('a change takes the fast path', () => {
    const [wasOpen, disturbed] = [
      !calls.isPending && (path.tryOpen() || path.maySend()),
      client.counters.get(Counter.DISTURBED_APPENDS),
    ];
    blind(counter).writeSync(1);
    return wasOpen && client.counters.get(Counter.DISTURBED_APPENDS) === disturbed;
  });
}

const CAUSES: Readonly<Record<string, (tango: Tango) => Promise<unknown>>> = {
  'a drop by another thread': async (tango) => {
    await tango.map('old');
    await (await logs.attach(tango)).drop('old');
  },
  'priority of a thread that has succeeded': async (tango) => {
    const { priority } = viewsOf(await logs.attach(tango));
    priority.onConflict(4, ANY_STREAM);
    priority.onCommit();
  },
  'priority of a thread that has left': async (tango) => {
    const other = await logs.attach(tango);
    viewsOf(other).priority.onConflict(4, ANY_STREAM);
    await other.close();
  },
  'a thread that never finishes catching up': async (tango) => {
    viewsOf(await logs.attach(tango)).priority.requestCatchUp();
  },
  'a checkpoint whose writer has left': async (tango) => {
    const other = await logs.attach(tango);
    const { memory, incarnation } = viewsOf(other).client;
    memory.views.tryLock(AdvisoryLock.CHECKPOINT, incarnation, () => true);
    await other.close();
  },
  'a lost session': async (tango) => {
    await using _hold = await (await tango.lock('lock')).acquire();
    expireSession(tango);
    const counter = await tango.counter('probe');
    assert.is(await codeOf(() => blind(counter).writeSync(1)), 'ERR_SESSION_EXPIRED');
  },
  'a full log': async (tango) => {
    const map = await tango.map('large');
    const fill = (): void => {
      for (let key = 0; ; key++) map.setSync(key, new Uint8Array(4000));
    };
    assert.is(await codeOf(fill), 'ERR_LOG_FULL');
    await map.clear();
  },
  'a new sequencer': (tango) => tango.log.reconfigure({ sequencer: 'replace' }),
  'a time without a sequencer': async (tango) => {
    await tango.log.reconfigure({ sequencer: 'none' });
    await tango.log.reconfigure({ sequencer: 'replace' });
  },
  'a replaced storage unit': (tango) => tango.log.reconfigure({ remove: 1 }),
};

for (const [cause, bringAbout] of Object.entries(CAUSES)) {
  for (const link of LINKS) {
    fastPath(`after ${cause}: ${link}`, async () => {
      const tango = await logs.openWithThreads({ link });
      await untilFast(tango);
      await bringAbout(tango);
      await untilFast(tango);
    });
  }
}

fastPath('after a full disk', async () => {
  const tango = await logs.openOnDisk('later');
  await untilFast(tango);
  const { sequencer } = viewsOf(tango).client.memory;
  sequencer.setRejectReason(DISK_FULL);
  await until('the journal finds free space', () => sequencer.rejectReason() === 0);
  await untilFast(tango);
});

fastPath('in a store whose checkpoint contains a dropped object', async () => {
  const directory = temporaryDirectory();
  const options = { directory, logBytes: LOG_BYTES, durability: 'later' } as const;
  const first = await open(options);
  await first.map('old');
  await first.drop('old');
  await first.forget(await first.checkpoint());
  await first.close();

  const tango = logs.add(await open(options));
  const other = await logs.attach(tango);
  await untilFast(tango);
  await untilFast(other);
  const map = await other.map('new');
  await tango.drop('new');
  assert.is(await codeOf(() => map.setSync(1, 1)), 'ERR_DROPPED', 'later drops are noticed');
});

fastPath.run();
