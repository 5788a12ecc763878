/** Lists the processes of a test, and reads the stacks of their threads with gdb. Both need Linux. */
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';

export interface RunningProcess {
  readonly pid: number;
  readonly parent: number;
  readonly session: number;
  /** When the process started, in clock ticks since boot. */
  readonly startedAt: number;
}

/** gdb needs about 1.5 s of CPU time to load Node's symbols for each process. */
const PROCESSES_MAX = 8;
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

/** Returns the machine's processes, newest first. Returns none on other systems than Linux. */
export function runningProcesses(): RunningProcess[] {
  const names = existsSync('/proc/self/stat') ? readdirSync('/proc') : [];
  const found = names.filter((name) => /^\d+$/.test(name)).map(Number);
  return found
    .flatMap((pid) => {
      // The state is the first field after the parenthesized name (see proc_pid_stat(5)).
      const fields = procFile(pid, 'stat')
        .replace(/^.*\) /s, '')
        .split(' ');
      if (fields[0] === '' || fields[0] === 'Z') return [];
      const [parent, session, startedAt] = [1, 3, 19].map((i) => Number(fields[i]));
      return { pid, parent, session, startedAt };
    })
    .sort((a, b) => b.startedAt - a.startedAt || b.pid - a.pid);
}

/**
 * Returns the command line and the stacks of each process and of its descendants. Returns an empty string if
 * gdb is not installed. Each process pauses while gdb reads it, and then continues.
 */
export async function threadStacks(roots: readonly RunningProcess[]): Promise<string> {
  const all = runningProcesses();
  const pids = new Set(roots.map(({ pid }) => pid));
  for (const parent of pids) {
    for (const child of all) if (child.parent === parent) pids.add(child.pid);
  }
  const stacks = await Promise.all([...pids].slice(0, PROCESSES_MAX).map(stacksOf));
  return stacks.join('');
}

function stacksOf(pid: number): Promise<string> {
  const command = procFile(pid, 'cmdline').replaceAll(/[\0\s]+/g, ' ');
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
      const text = `process ${pid}: ${command.trimEnd()}\n${stderr}${stdout}\n`;
      resolve(error?.code === 'ENOENT' ? '' : text);
    });
  });
}

/** Returns an empty string if the process has exited. */
function procFile(pid: number, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}
