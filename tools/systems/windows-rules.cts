/**
 * The rules of Windows that Linux does not have. They follow libuv's `src/win/`. Where versions of Node
 * differ, the strictest rule applies. emulation.cts loads this file.
 *
 * The rules have no state of their own: they read the open files and their locks from `/proc`. Each emulated
 * process registers in the folder EMULATED_STATE, so that the rules also hold between processes.
 */
const fs = require('node:fs') as typeof import('node:fs');
const net = require('node:net') as typeof import('node:net');
const { EventEmitter } = require('node:events') as typeof import('node:events');
const { join, resolve } = require('node:path') as typeof import('node:path');
const { after, before, replace, systemError } =
  require('./interception.cjs') as import('./interception.cts').Interception;

type SystemLocks = import('../../runtime/store/locks/lock-addon.ts').SystemLocks;
type FileHandle = import('node:fs/promises').FileHandle;

/** The functions of Linux, from before any interception. */
const linux = { ...fs };
const PROCESSES = process.env.EMULATED_STATE ?? '';
const PIPE_PREFIX = '\\\\.\\pipe\\';
/** No test has a file of this size, so a lock from this offset on covers no data. */
const DATA_BYTES_MAX = 2 ** 36;

linux.writeFileSync(join(PROCESSES, `${process.pid}`), '');
restrictDescriptors();
keepDeletedFiles();
protectOpenFiles();
reduceStats();
silenceWatches();
restrictSignals();
emulatePipes();
module.exports = { restrictLocks };

/** A file that was opened for appending cannot be truncated. Syncing needs write access. */
function restrictDescriptors(): void {
  const flagsOf = (descriptor: unknown): number =>
    Number.parseInt(/^flags:\s+(\d+)/m.exec(infoOf(descriptor))?.[1] ?? '2', 8);
  const checkTruncate = (descriptor: unknown): void => {
    if (flagsOf(descriptor) & fs.constants.O_APPEND) throw systemError('EPERM', 'ftruncate');
  };
  const checkSync = (syscall: string) => (descriptor: unknown) => {
    const { O_WRONLY, O_RDWR } = fs.constants;
    if ((flagsOf(descriptor) & (O_WRONLY | O_RDWR)) === 0) throw systemError('EPERM', syscall);
  };
  const checks = {
    truncate: checkTruncate,
    sync: checkSync('fsync'),
    datasync: checkSync('fdatasync'),
  };
  before('ftruncate', checks.truncate);
  before('fsync', checks.sync);
  before('fdatasync', checks.datasync);
  after<FileHandle | number>('open', (handle) => {
    if (typeof handle === 'number') return handle;
    for (const [name, check] of Object.entries(checks)) {
      replace(handle, name, async (call, args) => {
        check(handle.fd);
        return call(...args);
      });
    }
    return handle;
  });
}

/** Until a deleted file is closed, every call on its name fails. Newer versions do this only on some disks. */
function keepDeletedFiles(): void {
  const names = [
    'open',
    'stat',
    'lstat',
    'access',
    'unlink',
    'mkdir',
    'readFile',
    'writeFile',
  ] as const;
  for (const name of names) {
    before(name, (path) => {
      if (typeof path !== 'string' || path.startsWith('/proc/') || linux.existsSync(path)) return;
      if (openPaths().includes(`${resolve(path)} (deleted)`))
        throw systemError('EPERM', name, path);
    });
  }
}

/** An open file cannot be replaced, and its folder cannot be renamed or removed. */
function protectOpenFiles(): void {
  const hasOpenFiles = (folder: unknown): boolean =>
    openPaths().some((path) => path.startsWith(`${resolve(String(folder))}/`));
  before('rename', (from, to) => {
    const target = resolve(String(to));
    const isOpen = openPaths().some((path) => path === target || path === `${target} (deleted)`);
    if (isOpen || hasOpenFiles(from)) throw systemError('EPERM', 'rename', from);
  });
  for (const name of ['rmdir', 'rm'] as const) {
    before(name, (path) => {
      if (hasOpenFiles(path)) throw systemError('ENOTEMPTY', 'rmdir', path);
    });
  }
}

/** There are no user ids, and some versions of Node report no device number for a path. */
function reduceStats(): void {
  for (const name of ['stat', 'lstat'] as const) {
    after<{ dev: number | bigint } | undefined>(name, (stats) => {
      if (stats !== undefined) stats.dev = typeof stats.dev === 'bigint' ? 0n : 0;
      return stats;
    });
  }
  for (const name of ['getuid', 'geteuid', 'getgid', 'getegid', 'getgroups'])
    Reflect.deleteProperty(process, name);
}

/** A watch need not report writes to a file that stays open. */
function silenceWatches(): void {
  replace(fs, 'watch', () =>
    Object.assign(new EventEmitter(), { close() {}, ref() {}, unref() {} }),
  );
}

/** Four signals terminate the process at once, without calling its listeners. The others cannot be sent. */
function restrictSignals(): void {
  replace(process, 'kill', (kill, [pid, signal = 'SIGTERM']) => {
    if (signal === 0) return kill(pid, 0);
    if (/^SIG(?:INT|TERM|KILL|QUIT)$/.test(String(signal))) return kill(pid, 'SIGKILL');
    throw systemError('ENOSYS', 'kill');
  });
}

/** Named pipes become abstract sockets, which also have no file and disappear with their listener. */
function emulatePipes(): void {
  const rename = (call: (...args: unknown[]) => unknown, args: unknown[]): unknown => {
    // net.connect() passes its arguments on as one array.
    const [options] = args.flat() as [{ path?: string } | undefined];
    if (options?.path?.startsWith(PIPE_PREFIX))
      options.path = `\0${options.path.slice(PIPE_PREFIX.length)}`;
    return call(...args);
  };
  replace(net.Server.prototype, 'listen', rename);
  replace(net.Socket.prototype, 'connect', rename);
}

/**
 * Locks are mandatory: a lock on a file's data would make other descriptors fail to read or write it, so the
 * emulation rejects such a lock. A descriptor cannot convert its lock, or release a lock that it lacks.
 */
function restrictLocks(locks: SystemLocks): Partial<SystemLocks> {
  const holds = (descriptor: number, offset: number): boolean =>
    [...infoOf(descriptor).matchAll(/^lock:.* (\d+) (\d+|EOF)$/gm)].some(
      ([, first, last]) => Number(first) <= offset && (last === 'EOF' || offset <= Number(last)),
    );
  return {
    tryLock(descriptor, offset, length, isExclusive) {
      if (offset < DATA_BYTES_MAX) throw new Error(`the lock would block reads: offset=${offset}`);
      if (holds(descriptor, offset)) {
        if (isExclusive) throw systemError('EBUSY', 'LockFileEx');
        throw new Error(
          'the lock would be added to the one that the descriptor has, not replace it',
        );
      }
      locks.tryLock(descriptor, offset, length, isExclusive);
    },
    unlock(descriptor, offset, length) {
      if (!holds(descriptor, offset)) throw systemError('UNKNOWN', 'UnlockFileEx');
      locks.unlock(descriptor, offset, length);
    },
  };
}

/** Returns what Linux reports about a descriptor, or an empty string if it is closed. */
function infoOf(descriptor: unknown): string {
  const bytes = Buffer.alloc(4096);
  // readFileSync() would call the intercepted functions.
  const file = orElse(-1, () => linux.openSync(`/proc/self/fdinfo/${descriptor}`, 'r'));
  if (file < 0) return '';
  const count = orElse(0, () => linux.readSync(file, bytes));
  linux.closeSync(file);
  return bytes.toString('latin1', 0, count);
}

/** Returns the paths of the files that emulated processes have open. Linux appends ` (deleted)` to some. */
function openPaths(): string[] {
  return linux.readdirSync(PROCESSES).flatMap((pid) => {
    const descriptors = orElse([], () => linux.readdirSync(`/proc/${pid}/fd`));
    return descriptors.map((one) => orElse('', () => linux.readlinkSync(`/proc/${pid}/fd/${one}`)));
  });
}

/** Returns `fallback` if `read` fails, because the process has exited or the descriptor was closed. */
function orElse<T>(fallback: T, read: () => T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}
