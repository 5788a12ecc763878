/** The rules of macOS that differ from Linux, apart from its socket files. emulation.cts loads this file. */
const fs = require('node:fs') as typeof import('node:fs');
const { join } = require('node:path') as typeof import('node:path');
const { after, before, replace, systemError } =
  require('./interception.cjs') as import('./interception.cts').Interception;

type SystemLocks = import('../../runtime/store/locks/lock-addon.ts').SystemLocks;
type FileHandle = import('node:fs/promises').FileHandle;

/** The functions of Linux, from before any interception. */
const linux = { ...fs };
/** Maps each descriptor of this thread that has used a lock to the descriptor that has the lock on Linux. */
const proxies = new Map<unknown, number>();

before('close', closeProxy);
after<FileHandle | number>('open', (handle) => {
  if (typeof handle === 'number') return handle;
  replace(handle, 'close', (close) => {
    closeProxy(handle.fd);
    return close();
  });
  return handle;
});
module.exports = { restrictLocks };

/**
 * The addon calls flock(), which has no ranges. Unlike the locks that the addon uses on Linux, it needs no
 * write access, and also works on a directory. So each lock is taken on a writable proxy file.
 */
function restrictLocks(locks: SystemLocks): Partial<SystemLocks> {
  return {
    tryLock: (descriptor, offset, length, isExclusive) =>
      locks.tryLock(proxyOf(descriptor, offset, length), 0, 0, isExclusive),
    tryDowngradeLock: (descriptor, offset, length) =>
      locks.tryDowngradeLock(proxyOf(descriptor, offset, length), 0, 0),
    unlock: (descriptor, offset, length) => locks.unlock(proxyOf(descriptor, offset, length), 0, 0),
  };
}

function proxyOf(descriptor: number, offset: number, length: number): number {
  if (offset !== 0 || length !== 0) throw systemError('EINVAL', 'flock');
  const { dev, ino } = linux.fstatSync(descriptor, { bigint: true });
  const path = join(process.env.EMULATED_STATE ?? '', `lock-${dev}-${ino}`);
  const proxy = proxies.get(descriptor) ?? linux.openSync(path, 'a+');
  proxies.set(descriptor, proxy);
  return proxy;
}

function closeProxy(descriptor: unknown): void {
  const proxy = proxies.get(descriptor);
  proxies.delete(descriptor);
  if (proxy !== undefined) linux.closeSync(proxy);
}
