/**
 * Finds out whether a seccomp filter would kill this process for an optional system call. systemd's filters
 * kill by default, and a process cannot read its own filter. So a child process, which inherits the filter,
 * makes the calls first. Without a filter, no child is started.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { basename } from 'node:path';
import { getEnvironmentData, setEnvironmentData } from 'node:worker_threads';
import { descriptorShortage } from '../../../actors/start-thread.ts';

/** A 'safe' call may still fail with an error. 'unknown' means that the child could not make the calls. */
export type ProbeResult = 'safe' | 'fatal' | 'unknown';

/** The child's calls. Their arguments are invalid or change nothing. */
const PROBES = {
  sharedMemory: `for (const name of ['shmget', 'shmat', 'shmctl', 'shmdt'])
    libc.func('long ' + name + '(long, long, long)')(name === 'shmget' ? 0 : -1, 0, 0);`,
  fchown: `try { require('node:fs').fchownSync(2 ** 31 - 1, -1, -1); } catch {}`,
};
/** Loads `koffi` if it is installed, and clears PR_SET_DUMPABLE so that a killed child dumps no core. */
const PRELUDE = `let libc;
  try {
    libc = require('node:module').createRequire(process.argv[1])('koffi').load(null);
    libc.func('int prctl(int, long, long, long, long)')(4, 0, 0, 0, 0);
  } catch {}`;
/** An old systemd kills only the calling thread, and the child then never exits. */
const PROBE_MS_MAX = 5000;

/** Returns what the calls would do. Under a filter, the first call blocks while the child runs. */
export function probeSystemCalls(calls: keyof typeof PROBES): ProbeResult {
  // Threads that are started later inherit the result.
  const key = `tangolog.probe.${calls}`;
  const known = getEnvironmentData(key) as ProbeResult | undefined;
  const result = known ?? (mayHaveFilter() ? runInChild(PROBES[calls]) : 'safe');
  if (result !== 'unknown' || !descriptorShortage()) setEnvironmentData(key, result);
  return result;
}

function mayHaveFilter(): boolean {
  if (process.platform !== 'linux') return false;
  try {
    return /^Seccomp:\s*[1-9]/m.test(readFileSync('/proc/self/status', 'latin1'));
  } catch {
    return true;
  }
}

function runInChild(script: string): ProbeResult {
  // An executable that embeds Node, such as a single executable application, would run the application.
  if (!/^node(?:js)?[-\d.]*$/.test(basename(process.execPath))) return 'unknown';
  try {
    const load = createRequire(import.meta.url);
    const { spawnSync } = load('node:child_process') as typeof import('node:child_process');
    // MemoryDenyWriteExecute requires --jitless, which removes WebAssembly.
    const flags = 'WebAssembly' in globalThis ? [] : ['--jitless'];
    const args = [...flags, '--eval', `${PRELUDE}\n${script}`, import.meta.url];
    const { status, signal } = spawnSync(process.execPath, args, {
      // Omit NODE_OPTIONS and similar variables, which can load application code.
      env: { LD_LIBRARY_PATH: process.env.LD_LIBRARY_PATH },
      cwd: '/',
      stdio: 'ignore',
      timeout: PROBE_MS_MAX,
      killSignal: 'SIGKILL',
    });
    if (status === 0) return 'safe';
    return signal === null ? 'unknown' : 'fatal';
  } catch {
    // Node's permission model forbids child processes.
    return 'unknown';
  }
}
