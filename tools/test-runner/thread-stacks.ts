/** Lists the processes of a test, and reads the stacks of their threads with gdb. Both need Linux. */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';

/** gdb needs about 1.5 s of CPU time to load Node's symbols for each process. */
const PROCESSES_MAX = 16;
const GDB_MS_MAX = 120_000;
const GDB_OUTPUT_BYTES_MAX = 2 ** 24;
const GDB_ARGS = [
  '--batch',
  '--nx',
  '--init-eval-command=set auto-load off',
  '--init-eval-command=set print frame-arguments presence',
  '--init-eval-command=set print thread-events off',
  '--eval-command=thread apply all -ascending -c backtrace 40',
];

/**
 * Returns the running processes that the session leader `leader` has started, directly or not. They include
 * orphans, which may hold a pipe open.
 */
export function processesStartedBy(leader: number): number[] {
  const names = existsSync('/proc/self/stat') ? readdirSync('/proc') : [];
  const pids = names.filter((name) => /^\d+$/.test(name)).map(Number);
  const all = pids.flatMap((pid) => {
    // These fields follow the parenthesized name (see proc_pid_stat(5)).
    const [state, parent, , session] = procFile(pid, 'stat')
      .replace(/^.*\) /s, '')
      .split(' ');
    return state === 'Z' ? [] : { pid, parent: Number(parent), session: Number(session) };
  });
  const found = new Set([leader]);
  for (const ancestor of found) {
    for (const { pid, parent, session } of all) {
      if (parent === ancestor || session === ancestor) found.add(pid);
    }
  }
  return [...found].slice(1);
}

/**
 * Returns the command line and the stacks of each process, or an empty string if gdb is not installed. Each
 * process pauses while gdb reads it.
 */
export async function threadStacks(pids: readonly number[]): Promise<string> {
  const stacks = (await Promise.all(pids.slice(0, PROCESSES_MAX).map(stacksOf))).join('');
  const omitted = pids.slice(PROCESSES_MAX).map((pid) => `omitted ${describe(pid)}\n`);
  return stacks && stacks + omitted.join('');
}

function stacksOf(pid: number): Promise<string> {
  const heading = describe(pid);
  const options = {
    // Otherwise gdb may wait for a download of debugging symbols.
    env: { ...process.env, DEBUGINFOD_URLS: '' },
    maxBuffer: GDB_OUTPUT_BYTES_MAX,
    timeout: GDB_MS_MAX,
    killSignal: 'SIGKILL',
  } as const;
  return new Promise((resolve) => {
    execFile('gdb', [...GDB_ARGS, `--pid=${pid}`], options, (error, stdout, stderr) => {
      // If the system does not allow gdb to attach, its messages say so.
      resolve(error?.code === 'ENOENT' ? '' : `${heading}\n${stderr}${stdout}\n`);
    });
  });
}

function describe(pid: number): string {
  return `process ${pid}: ${procFile(pid, 'cmdline').replaceAll(/[\0\s]+/g, ' ')}`.trimEnd();
}

/** Returns an empty string if the process has exited. */
function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}
