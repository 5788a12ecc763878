/**
 * Puts the two sides of a litmus program on different cores. If another process keeps one of two cores busy,
 * Linux otherwise leaves both sides on the other core indefinitely, where they never race.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync, readlinkSync } from 'node:fs';
import { basename } from 'node:path';

/** Restricts the calling thread to its side's half of the allowed cores. Does nothing except on Linux. */
export function pinThread(side: 0 | 1): void {
  if (process.platform !== 'linux') return;
  const cores = allowedCores().filter((_core, index) => index % 2 === side);
  const threadId = basename(readlinkSync('/proc/thread-self'));
  // Node has no binding for sched_setaffinity(). If the command fails, the count of races still decides.
  spawnSync('taskset', ['-pc', cores.join(), threadId], { stdio: 'ignore' });
}

function allowedCores(): number[] {
  const status = readFileSync('/proc/thread-self/status', 'latin1');
  // A list of numbers and ranges, such as `0-3,8`.
  const list = status.replace(/^.*Cpus_allowed_list:\s*(\S+).*$/s, '$1');
  return list.split(',').flatMap((range) => {
    const [first, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, i) => first + i);
  });
}
