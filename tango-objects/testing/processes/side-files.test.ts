/** Tests that a shared store does not depend on the files beside `log`. */
import * as fs from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import { FORMAT } from '../../../runtime/store/format/store-shape.ts';
import { lockDirectory } from '../../../runtime/store/locks/directory-lock.ts';
import { waitForDirectory } from '../../../runtime/store/locks/store-directory.ts';
import { isRangeLocked, tryLockRange } from '../../../runtime/store/locks/system-lock.ts';
import { inLongRun } from '../../../shared-memory/testing/amounts.ts';
import { until, within } from '../../../shared-memory/testing/within.ts';
import type { LockHold } from '../../lock/lock-hold.ts';
import type { Tango } from '../../tango.ts';
import { formatIn, setFormat } from '../disk/refused-opens.ts';
import { Peer } from './peer.ts';
import { failureOf, SharedDirectory, WAIT_MS_MAX } from './shared-directory.ts';

const SHORT_LEASE = { sessionTimeoutMs: 3000 };
const PATIENT = { sessionTimeoutMs: 600_000 };
const [OWNER, GROUP] = [54321, 54320];
/** The range that the release d4e95d9 locks on Linux and macOS. */
const ALL_BYTES = [0, 0] as const;

const shared = new SharedDirectory();
const test = shared.suite('side files of a shared store');
const longTest = inLongRun(test);
const posixTest = process.platform === 'win32' ? test.skip : test;
const rootTest = process.getuid?.() === 0 ? longTest : test.skip;

const pathOf = (...names: string[]): string => join(shared.directory, ...names);
const processFiles = (): string[] =>
  fs.readdirSync(pathOf('processes')).map((name) => pathOf('processes', name));
const removeFolder = (): void =>
  fs.rmSync(pathOf('processes'), { recursive: true, force: true, maxRetries: 10 });

async function isFree(tango: Tango, name = 'lock'): Promise<boolean> {
  return (await (await tango.lock(name)).tryAcquire()) !== undefined;
}

function acquire(peer: Peer, name = 'lock'): Promise<void> {
  return peer.run(async ({ tango, saved }, name) => {
    saved.hold = await (await tango.lock(name)).acquire();
  }, name);
}

/** Asserts that the peer can write, and still has the lock of acquire(). */
async function assertHolds(peer: Peer): Promise<void> {
  const isHeld = await peer.run(async ({ tango, saved }) => {
    await (await tango.counter('counter')).add();
    return (saved.hold as LockHold).isHeld;
  });
  assert.ok(isHeld);
}

/** Starts a process that holds a lock. The returned function stops it, and waits until its lease is over. */
async function startLeaseTimer(observer: Tango): Promise<() => Promise<void>> {
  const peer = await shared.openPeer({ sessionTimeoutMs: SHORT_LEASE.sessionTimeoutMs + 1000 });
  await acquire(peer, 'timer');
  const lock = await observer.lock('timer');
  return async () => {
    await shared.stopOutsideWrite(peer);
    await until('the lease is over', () => lock.holder === undefined);
  };
}

test('has one write lock and one holder of a lock after the side files are deleted', async () => {
  const first = await shared.open(PATIENT);
  const hold = await (await first.lock('lock')).acquire();
  removeFolder();
  const second = await shared.open(PATIENT);
  assert.equal([await isFree(second), hold.isHeld], [false, true]);
  const counters = [await first.counter('counter'), await second.counter('counter')];
  let added: Promise<number>[] = [];
  await shared.withWriteLock(async () => {
    const before = fs.readFileSync(pathOf('log'));
    added = counters.map((counter) => counter.add());
    // A change that gets the write lock is in the file within a tick.
    await new Promise(setImmediate);
    assert.ok(fs.readFileSync(pathOf('log')).equals(before));
  });
  assert.equal((await Promise.all(added)).sort(), [1, 2]);
  const pids = () => `${second.stats().processes?.map(({ pid }) => pid)}`;
  await until('the file is created again', () => pids() === `${process.pid},${process.pid}`);
});

posixTest(
  'rejects another directory that links to the open file, but not a linked directory',
  async () => {
    const tango = await shared.open();
    await (await tango.counter('counter')).add();
    for (const link of [fs.symlinkSync, fs.linkSync]) {
      const directory = join(shared.folder, link.name);
      fs.mkdirSync(directory);
      link(pathOf('log'), join(directory, 'log'));
      for (const processes of [true, false]) {
        const failure = await failureOf(shared.open({ directory, processes }));
        assert.match(failure, /^ERR_LOCKED: .* through another directory/);
      }
      assert.equal(fs.readdirSync(directory), ['log']);
    }
    fs.symlinkSync(shared.directory, join(shared.folder, 'current'));
    const linked = await shared.open({ directory: join(shared.folder, 'current') });
    assert.is((await linked.counter('counter')).value, 1);
  },
);

test('does not join the processes of an earlier format', async () => {
  await shared.open();
  setFormat(shared.directory, FORMAT - 1);
  assert.match(await failureOf(shared.open()), /^ERR_LOCKED: an earlier version/);
  assert.is(formatIn(shared.directory), FORMAT - 1);
});

posixTest('excludes an earlier version, which locks all bytes of the file', async () => {
  const tango = await shared.open();
  const earlier = fs.openSync(pathOf('log'), 'r+');
  try {
    assert.ok(isRangeLocked(earlier, ALL_BYTES, true));
    if (process.platform === 'linux') assert.ok(isRangeLocked(earlier, ALL_BYTES));
    await tango.close();
    const before = fs.readFileSync(pathOf('log'));
    await until('the store is closed', () => tryLockRange(earlier, ALL_BYTES, false));
    assert.match(await failureOf(shared.open()), /^ERR_LOCKED: an earlier version/);
    assert.ok(tryLockRange(earlier, ALL_BYTES));
    for (const processes of [true, false])
      assert.match(await failureOf(shared.open({ processes })), /^ERR_LOCKED: /);
    assert.ok(fs.readFileSync(pathOf('log')).equals(before));
  } finally {
    fs.closeSync(earlier);
  }
});

posixTest('gives the side files the mode of the log, and reuses the files', async () => {
  await (await shared.open()).close();
  fs.chmodSync(pathOf('log'), 0o660);
  await (await shared.open()).close();
  const lock = await lockDirectory(shared.directory);
  const paths = [pathOf('lock'), pathOf('processes'), ...processFiles()];
  const modes = paths.map((path) => fs.statSync(path).mode & 0o777);
  await lock.release();
  assert.equal(modes, [0o660, 0o770, 0o660]);
});

test('stops waiting for a process that makes no progress in opening the store', async () => {
  fs.mkdirSync(shared.directory);
  const lock = await lockDirectory(shared.directory, 'join');
  const failure = await failureOf(waitForDirectory(shared.directory, ['join'], { stalledMs: 10 }));
  await lock.release();
  assert.match(failure, new RegExp(`^ERR_TIMEOUT: .* while it opens .* pid=${process.pid};`));
});

longTest('lets no process join during a migration whose lock file is deleted', async () => {
  await shared.open();
  const migration = await lockDirectory(shared.directory, 'join');
  await migration.store?.forbidJoining();
  fs.rmSync(pathOf('lock'));
  assert.match(await failureOf(lockDirectory(shared.directory, 'join')), /^ERR_LOCKED: /);
  await migration.release();
  await shared.open();
});

/** Each function prepares one kind of damage, and returns the function that does it. */
const DAMAGES: Record<string, (file: string) => () => void> = {
  deleted: (file) => () => fs.rmSync(file, { force: true }),
  emptied: (file) => () => fs.writeFileSync(file, ''),
  corrupted: (file) => () => fs.writeFileSync(file, 'x'.repeat(100)),
  'overwritten with an old copy': (file) => {
    const old = fs.readFileSync(file);
    return () => fs.writeFileSync(file, old);
  },
  'replaced with an old copy': (file) => {
    const old = fs.readFileSync(file);
    return () => {
      fs.writeFileSync(`${file}.copy`, old);
      fs.renameSync(`${file}.copy`, file);
    };
  },
  'replaced with a folder': (file) => () => {
    if (fs.statSync(file, { throwIfNoEntry: false })?.isDirectory()) return;
    fs.rmSync(file, { force: true });
    fs.mkdirSync(file);
  },
};

longTest('live processes keep their locks while their files are damaged', async () => {
  const observer = await shared.open(PATIENT);
  const outlastLease = await startLeaseTimer(observer);
  const holders = [];
  for (const [name, prepare] of Object.entries(DAMAGES)) {
    const peer = await shared.openPeer(SHORT_LEASE);
    await acquire(peer, name);
    const number = observer.stats().processes?.find(({ pid }) => pid === peer.pid)?.process;
    holders.push({ name, peer, damage: prepare(pathOf('processes', `${number}`)) });
  }
  const damages = holders.map(({ damage }) => damage);
  const timer = setInterval(() => {
    try {
      for (const damage of damages) damage();
    } catch {
      // A holder has created its file concurrently.
    }
  }, 5);
  try {
    await outlastLease();
    const newcomer = await shared.open(PATIENT);
    for (const { name, peer } of holders) {
      assert.equal(
        [await isFree(observer, name), await isFree(newcomer, name)],
        [false, false],
        name,
      );
      await assertHolds(peer);
    }
  } finally {
    clearInterval(timer);
  }
  await Promise.all(holders.map(({ peer }) => peer.kill()));
  for (const { name } of holders) await until(`${name} is released`, () => isFree(observer, name));
  await shared.verify();
});

longTest(
  'a process without free descriptors keeps its lock, and sees newcomers as alive',
  async () => {
    const observer = await shared.open(PATIENT);
    const outlastLease = await startLeaseTimer(observer);
    const peer = await shared.add(Peer.withDescriptorsMax(256)).open(shared.options(SHORT_LEASE));
    await acquire(peer);
    await assertHolds(peer);
    await peer.run(async ({ load }) => {
      const { openSync } = (await load('node:fs')) as typeof fs;
      const exhaust = (): void => {
        try {
          for (;;) openSync('/dev/null', 'r');
        } catch {
          // No descriptor is left.
        }
      };
      exhaust();
      setInterval(exhaust, 1);
    });
    removeFolder();
    const newcomer = await shared.openPeer(SHORT_LEASE);
    await acquire(newcomer, 'other');
    await outlastLease();
    const seen = await peer.run(async ({ tango }) => [
      await (await tango.lock('other')).tryAcquire(),
      tango.stats().processes?.length,
    ]);
    assert.equal([...seen, await isFree(observer)], [undefined, 4, false]);
    for (const holder of [peer, newcomer]) await assertHolds(holder);
  },
);

for (const fault of ['frozen', 'frozen without its file', 'blocked'] as const) {
  longTest(`a short run releases what is held by a process that is ${fault}`, async () => {
    const observer = await shared.open(PATIENT);
    const outlastLease = await startLeaseTimer(observer);
    const peer = await shared.openPeer(SHORT_LEASE);
    await peer.run(async ({ tango }) => {
      await (await tango.namespace('nodes')).create('/node', 0, { ephemeral: true });
      const jobs = await tango.jobs('jobs');
      await jobs.add('data', { backoffMs: 1 });
      await new Promise((started) => {
        jobs.work(() => new Promise(() => started(undefined))).catch(() => {});
      });
    });
    const gate = join(shared.folder, 'gate');
    if (fault !== 'blocked') await shared.stopOutsideWrite(peer);
    else {
      peer.run(({ blockOn }, gate) => blockOn(gate), gate).catch(() => {});
      await until('the holder is blocked', () => fs.existsSync(gate));
    }
    if (fault === 'frozen without its file') removeFolder();
    await outlastLease();
    // The observer has opened neither object, so it has released nothing.
    const run = await shared.open(PATIENT);
    assert.not((await run.namespace('nodes')).exists('/node'));
    // A blocked thread retains its jobs.
    if (fault === 'blocked') return;
    const jobs = await run.jobs('jobs');
    const started = new Promise((resolve) => void jobs.work(({ data }) => resolve(data)));
    assert.is(await within(WAIT_MS_MAX, 'the job', started), 'data');
    await jobs.drain();
  });
}

/** Opens the store in a process of the store's owner. */
async function openAsOwner(options = {}): Promise<Peer> {
  const peer = shared.add(Peer.inProcess());
  await peer.run((_, uid, gid) => [process.setgid?.(gid), process.setuid?.(uid)], OWNER, GROUP);
  return peer.open(shared.options(options));
}

function createOwnedDirectory(): void {
  fs.chmodSync(shared.folder, 0o755);
  fs.mkdirSync(shared.directory);
  fs.chownSync(shared.directory, OWNER, GROUP);
}

rootTest('root leaves only files that belong to the owner of the log', async () => {
  createOwnedDirectory();
  await (await openAsOwner({ processes: false })).closeLog();
  const root = shared.add(Peer.inProcess());
  await root.run(() => process.umask(0o077));
  await root.open(shared.options());
  for (const path of [pathOf('processes'), ...processFiles()]) {
    const { uid, gid, mode } = fs.statSync(path);
    assert.equal([uid, gid, mode & 0o666], [OWNER, GROUP, fs.statSync(pathOf('log')).mode & 0o666]);
  }
  await openAsOwner();
});

rootTest('the owner replaces side files that it cannot open, and keeps its lock', async () => {
  createOwnedDirectory();
  await (await openAsOwner({ processes: false })).closeLog();
  // What root leaves if it dies before it has given its files away.
  fs.writeFileSync(pathOf('lock'), '', { mode: 0o600 });
  fs.mkdirSync(pathOf('processes'), { mode: 0o700 });
  const service = await openAsOwner(SHORT_LEASE);
  await acquire(service);
  const observer = await shared.open(PATIENT);
  const outlastLease = await startLeaseTimer(observer);
  for (const path of [...processFiles(), pathOf('processes')]) fs.chmodSync(path, 0);
  await outlastLease();
  const second = await openAsOwner();
  const attempt = second.run(async ({ tango }) => (await tango.lock('lock')).tryAcquire());
  assert.is(await within(WAIT_MS_MAX, 'the attempt', attempt), undefined);
  await assertHolds(service);
});

test.run();
