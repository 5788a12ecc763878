/** No call may wait forever on a log whose owner is gone, regardless of how the owner exited. */

import { once } from 'node:events';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { someOf } from '../../../shared-memory/testing/amounts.ts';
import { unblock } from '../../../shared-memory/testing/block.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { attach, open } from '../../tango.ts';
import { Peer } from '../processes/peer.ts';
import type { PeerScope } from '../processes/peer-worker.ts';
import { OpenedLogs } from '../support/opened-logs.ts';

const DEADLINE_MS = 30_000;

type Ending = 'terminate' | 'exit' | 'throw' | 'return' | 'close';
type BlockingCall = 'setSync' | 'transactSync' | 'appendSync' | 'slowAppendSync' | 'trimSync';
type Case = [Ending, BlockingCall, OpenOptions & { readonly isOnDisk?: true }];

const CASES: readonly Case[] = [
  ['terminate', 'setSync', { isOnDisk: true }],
  ['terminate', 'setSync', { isOnDisk: true, durability: 'later' }],
  ['terminate', 'trimSync', { isOnDisk: true, durability: 'later' }],
  ['throw', 'appendSync', { isOnDisk: true, link: 'mailbox' }],
  ['exit', 'transactSync', { isOnDisk: true }],
  ['return', 'transactSync', { link: 'mailbox' }],
  ['terminate', 'setSync', {}],
  // These appends need no other thread, and the log has enough space for minutes of them.
  ['terminate', 'slowAppendSync', {}],
  ['close', 'transactSync', { isOnDisk: true }],
];

const logs = new OpenedLogs();
const endingOwner = logs.suite('owner exit');

/** Opens a log in a new thread. */
async function startOwner(options: OpenOptions) {
  const owner = await logs.addPeer(Peer.inThread()).open({ ...options, logBytes: 2 ** 22 });
  return { owner, handle: await owner.run(({ tango }) => tango.handle) };
}

/** Repeats a blocking call without yielding. Resolves to the error codes of that loop and of later calls. */
async function repeat({ tango, report, codeOf }: PeerScope, call: BlockingCall): Promise<string[]> {
  const map = await tango.map<number, number>('orders');
  const append = (): number => tango.log.appendSync(new Uint8Array(8));
  const calls: Record<BlockingCall, (i: number) => unknown> = {
    setSync: (i) => map.setSync(i % 100, i),
    transactSync: (i) => tango.transactSync(() => map.setSync(0, (map.get(0) ?? 0) + i + 1)),
    appendSync: append,
    slowAppendSync: () => {
      for (const endMs = performance.now() + 5; performance.now() < endMs;);
      append();
    },
    trimSync: () => tango.log.trimSync(append()),
  };
  const loop = (): never => {
    for (let i = 0; ; i++) calls[call](i);
  };
  report();
  const codes: string[] = [];
  for (const one of [
    loop,
    () => map.set(1, -1),
    () => tango.flush(),
    () => tango.until(() => undefined),
  ]) {
    codes.push(await codeOf(one));
  }
  await tango.close().catch(() => {});
  return codes;
}

for (const [ending, call, { isOnDisk, ...given }] of someOf(CASES, 2)) {
  const where = `${isOnDisk ? 'on disk' : 'in memory'} ${JSON.stringify(given)}`;
  endingOwner(
    `an owner that exits by ${ending} ends a ${call} loop in another thread, ${where}`,
    async () => {
      const { owner, handle } = await startOwner({
        ...given,
        ...(isOnDisk && { directory: logs.directory }),
      });
      const blocked = await logs.attachThread({ handle });
      const codes = blocked.run(repeat, call);
      await blocked.reported();
      owner.host.on('error', () => {});
      if (ending === 'terminate') await owner.kill();
      owner.start(({ tango, stopServing }, ending) => {
        stopServing();
        if (ending === 'exit') process.exit();
        if (ending === 'throw') void Promise.reject(new Error('the owner fails'));
        if (ending === 'close') void tango.close();
      }, ending);
      assert.equal(await codes, Array(4).fill('ERR_CLOSED'));
    },
  );
}

// Node reports a closed socket in steps, and a call may block between any two of them.
endingOwner(
  "an owner's exit ends a blocking call regardless of its thread's last event-loop tick",
  async () => {
    const { owner, handle } = await startOwner({ directory: logs.directory });
    const gate = new SharedArrayBuffer(4);
    const peers = await Promise.all([0, 1, 2].map(() => logs.attachThread({ handle })));
    const codes = peers.map((peer, ticks) =>
      peer.run(
        async ({ tango, report, codeOf, blockUntilNotified }, gate, ticks) => {
          const map = await tango.map('orders');
          await new Promise(setImmediate);
          report();
          blockUntilNotified(gate);
          for (let tick = 0; tick < ticks; tick++) await new Promise(setImmediate);
          return codeOf(() => map.setSync(ticks, ticks));
        },
        gate,
        ticks,
      ),
    );
    await Promise.all(peers.map((peer) => peer.reported()));
    await owner.kill();
    unblock(gate);
    assert.equal(await Promise.all(codes), Array(3).fill('ERR_CLOSED'));
  },
);

endingOwner('closing the owner aborts the signals of locks that other threads hold', async () => {
  const tango = await open({ logBytes: 2 ** 20 });
  const other = await attach(tango.handle);
  const [first, second] = [await other.lock('first'), await other.lock('second')];
  const [{ signal }, unasked] = [await first.acquire(), await second.acquire()];
  const aborted = once(signal, 'abort');
  await tango.close();
  await within(DEADLINE_MS, 'the abort', aborted);
  assert.equal([signal.reason.code, unasked.signal.aborted], ['ERR_SESSION_EXPIRED', true]);
  await other.close();
});

endingOwner.run();
