/** No call may wait forever on a log whose owner is gone, regardless of how the owner exited. */

import { once } from 'node:events';
import { extname } from 'node:path';
import { Worker } from 'node:worker_threads';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { OpenOptions } from '../../../runtime/options/open-options.ts';
import { someOf } from '../../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';
import { within } from '../../../shared-memory/testing/within.ts';
import { attach, open } from '../../tango.ts';
import type { BlockingCall, Ending, EndingData } from './ending-owner-worker.ts';

const ENTRY = new URL(`./ending-owner-worker${extname(import.meta.url)}`, import.meta.url);
const DEADLINE_MS = 30_000;

type Case = [Ending | 'terminate', BlockingCall, OpenOptions & { readonly isOnDisk?: true }];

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

const endingOwner = suite('owner exit');

for (const [ending, call, { isOnDisk, ...given }] of someOf(CASES, 2)) {
  const where = `${isOnDisk ? 'on disk' : 'in memory'} ${JSON.stringify(given)}`;
  endingOwner(
    `an owner that exits by ${ending} ends a ${call} loop in another thread, ${where}`,
    async () => {
      const directory = temporaryDirectory();
      const workers: Worker[] = [];
      const start = (workerData: EndingData): Worker => {
        workers.push(new Worker(ENTRY, { workerData }));
        return workers[workers.length - 1];
      };
      try {
        const options = { ...given, logBytes: 2 ** 22, ...(isOnDisk && { directory }) };
        const owner = start({ options });
        const [handle] = await once(owner, 'message');
        const blocked = start({ handle, call });
        await once(blocked, 'message');
        const reported = once(blocked, 'message');
        owner.on('error', () => {});
        if (ending === 'terminate') await owner.terminate();
        else owner.postMessage(ending);
        const [codes] = await within(DEADLINE_MS, 'the blocked calls', reported);
        assert.equal(codes, Array(4).fill('ERR_CLOSED'));
      } finally {
        await Promise.all(workers.map((worker) => worker.terminate()));
      }
    },
  );
}

// Node reports a closed socket in steps, and a call may block between any two of them.
endingOwner(
  "an owner's exit ends a blocking call regardless of its thread's last event-loop tick",
  async () => {
    const directory = temporaryDirectory();
    const owner = new Worker(ENTRY, { workerData: { options: { directory, logBytes: 2 ** 22 } } });
    const [handle] = await once(owner, 'message');
    const workers = [0, 1, 2].map((turns) => new Worker(ENTRY, { workerData: { handle, turns } }));
    try {
      const gates = await Promise.all(workers.map((worker) => once(worker, 'message')));
      const reports = Promise.all(workers.map((worker) => once(worker, 'message')));
      await owner.terminate();
      for (const [gate] of gates) gate[0] = 1;
      const codes = await within(DEADLINE_MS, 'the blocked calls', reports);
      assert.equal(codes.flat(), Array(3).fill('ERR_CLOSED'));
    } finally {
      await Promise.all([owner, ...workers].map((worker) => worker.terminate()));
    }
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
