/**
 * Makes Node on Linux follow the rules of Windows or macOS. Preload it with `--require`, and name the system
 * in EMULATED_PLATFORM (see emulatedSystem() in systems.ts). It also loads itself into every worker,
 * including the log's threads, which ignore preloaded files.
 *
 * On both systems `process.platform` has the system's name, and there is no `/proc`. On macOS, only whole
 * files can be locked. windows-rules.cts has the rules of Windows.
 */
const fs = require('node:fs') as typeof import('node:fs');
const threads = require('node:worker_threads') as typeof import('node:worker_threads');
const { syncBuiltinESMExports } = require('node:module') as typeof import('node:module');
const { before, systemError } =
  require('./interception.cjs') as import('./interception.cts').Interception;

type SystemLocks = import('../../runtime/journal/lock-addon.ts').SystemLocks;

/** The emulation is set up once per process tree, but a thread may get an environment of its own. */
const { EMULATED_PLATFORM: platform = '', EMULATED_PROCESSES } = process.env;

// Node's modules read the platform when they are loaded, so load them BEFORE it changes.
for (const name of ['child_process', 'net', 'os', 'tty', 'url']) require(`node:${name}`);
const restrictLocks: (locks: SystemLocks) => SystemLocks =
  platform === 'win32' ? require('./windows-rules.cjs').restrictLocks : wholeFileLocks;
hideProc();
loadLinuxAddons();
emulateInWorkers();
Object.defineProperty(process, 'platform', { value: platform });
syncBuiltinESMExports();

function hideProc(): void {
  for (const name of [
    'open',
    'readFile',
    'readlink',
    'readdir',
    'realpath',
    'stat',
    'lstat',
  ] as const) {
    before(name, (path) => {
      if (String(path).startsWith('/proc/')) throw systemError('ENOENT', name, path);
    });
  }
}

/** Loads the Linux build in place of the emulated system's addon, and restricts its locks. */
function loadLinuxAddons(): void {
  const { dlopen } = process;
  process.dlopen = (module, path) => {
    const linuxPath = path.replace(`${platform}-`, 'linux-');
    dlopen(module, fs.existsSync(linuxPath) ? linuxPath : path);
    const loaded = module as { exports: SystemLocks };
    if ('tryLock' in loaded.exports) loaded.exports = restrictLocks(loaded.exports);
  };
}

/** On macOS the addon calls flock(), which has no ranges. */
function wholeFileLocks(locks: SystemLocks): SystemLocks {
  const check = (offset: number, length: number): void => {
    if (offset !== 0 || length !== 0) throw systemError('EINVAL', 'flock');
  };
  return {
    tryLock(descriptor, offset, length, isExclusive) {
      check(offset, length);
      locks.tryLock(descriptor, offset, length, isExclusive);
    },
    unlock(descriptor, offset, length) {
      check(offset, length);
      locks.unlock(descriptor, offset, length);
    },
  };
}

function emulateInWorkers(): void {
  const own = { EMULATED_PLATFORM: platform, EMULATED_PROCESSES };
  class Worker extends threads.Worker {
    constructor(entry: string | URL, options: import('node:worker_threads').WorkerOptions = {}) {
      const { env = process.env, execArgv = process.execArgv } = options;
      super(entry, {
        ...options,
        env: typeof env === 'symbol' ? env : { ...env, ...own },
        execArgv: [...execArgv, `--require=${__filename}`],
      });
    }
  }
  Object.assign(threads, { Worker });
}
