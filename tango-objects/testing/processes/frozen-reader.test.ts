/** A test of a byte range locks the range for a moment, and its thread may be frozen in that moment. */
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { hasUsers, tryUsePage } from '../../../runtime/store/locks/page-users.ts';
import { listProcesses, rosterOn } from '../../../runtime/store/locks/process-files.ts';
import {
  addon,
  type ByteRange,
  tryLockRange,
  unlockRange,
} from '../../../runtime/store/locks/system-lock.ts';
import { LockPage } from '../../../shared-memory/lock-page.ts';
import { inLongRun, onlyIf } from '../../../shared-memory/testing/amounts.ts';
import { SharedDirectory } from './shared-directory.ts';

const shared = new SharedDirectory();
const suite = shared.suite('a thread that is frozen while it tests locks');
const test = onlyIf(process.platform === 'linux', suite);

const openLog = (): number => openSync(join(shared.directory, 'log'), 'r+');

/** Calls `action` once for each of the first three ranges that `check` locks, while that range is locked. */
async function whileFrozenIn(check: (descriptor: number) => unknown, action: () => unknown) {
  const [locks, descriptor] = [addon(), openLog()];
  const { tryLock } = locks;
  const ranges: ByteRange[] = [];
  locks.tryLock = (...values) => {
    tryLock(...values);
    ranges.push([values[1], values[2]]);
  };
  try {
    check(descriptor);
    locks.tryLock = tryLock;
    assert.ok(ranges.length > 0);
    for (const range of ranges.slice(0, 3)) {
      assert.ok(tryLockRange(descriptor, range, false));
      await action();
      unlockRange(descriptor, range);
    }
  } finally {
    locks.tryLock = tryLock;
    closeSync(descriptor);
  }
}

async function openAndWrite(): Promise<void> {
  const tango = await shared.open();
  await (await tango.map('map')).set('key', 1);
  assert.ok(listProcesses(shared.directory).every(({ page }) => page !== undefined));
  await tango.close();
}

test('does not block a thread with a private page', async () => {
  await openAndWrite();
  await whileFrozenIn(hasUsers, () => {
    const [own, other] = [openLog(), openLog()];
    const found = [tryUsePage(own, new LockPage()) !== undefined, hasUsers(other)];
    for (const descriptor of [own, other]) closeSync(descriptor);
    assert.equal(found, [true, true]);
  });
});

inLongRun(test)('does not block a process with a new page', async () => {
  await openAndWrite();
  await whileFrozenIn(hasUsers, openAndWrite);
});

inLongRun(test)('does not keep the first process out of the roster', async () => {
  await openAndWrite();
  await whileFrozenIn((descriptor) => rosterOn(descriptor).list(), openAndWrite);
});

test('does not keep a later process out of the roster', async () => {
  await shared.open();
  await whileFrozenIn((descriptor) => rosterOn(descriptor).list(), openAndWrite);
});

suite.run();
