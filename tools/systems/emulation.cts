/**
 * Makes Node on Linux follow the rules of Windows or macOS. Preload it with `--require`, and name the system
 * in EMULATED_PLATFORM (see Project in systems.ts). It also loads itself into every worker,
 * including the log's threads, which ignore preloaded files.
 *
 * On both systems `process.platform` has the system's name, and there is no `/proc`. The other rules are in
 * windows-rules.cts and macos-rules.cts. They keep what processes share in the folder EMULATED_STATE.
 */
const fs = require('node:fs') as typeof import('node:fs');
const threads = require('node:worker_threads') as typeof import('node:worker_threads');
const { syncBuiltinESMExports } = require('node:module') as typeof import('node:module');
const { before, systemError } =
  require('./interception.cjs') as import('./interception.cts').Interception;

type SystemLocks = import('../../runtime/store/locks/lock-addon.ts').SystemLocks;

const { EMULATED_PLATFORM: platform = '', EMULATED_STATE } = process.env;

// Node's modules read the platform when they are loaded, so load them BEFORE it changes.
for (const name of ['child_process', 'net', 'os', 'tty', 'url']) require(`node:${name}`);
const { restrictLocks } = (
  platform === 'win32' ? require('./windows-rules.cjs') : require('./macos-rules.cjs')
) as { restrictLocks(locks: SystemLocks): Partial<SystemLocks> };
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
    if (!('tryLock' in loaded.exports)) return;
    const restricted = Object.getOwnPropertyDescriptors(restrictLocks(loaded.exports));
    loaded.exports = Object.create(loaded.exports, restricted);
  };
}

function emulateInWorkers(): void {
  const own = { EMULATED_PLATFORM: platform, EMULATED_STATE };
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
