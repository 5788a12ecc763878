/** Freezes another process, which keeps its connections, files and locks. */
import { execFileSync } from 'node:child_process';
import { until } from './within.ts';

/** Linux stops the threads of a process one by one, so `ps` must list each of them. */
const THREAD_FLAGS = process.platform === 'linux' ? ['-L'] : [];

/**
 * Sends SIGSTOP, and resolves when it has taken effect. `process.kill()` only queues the signal. Until the
 * thread that receives it gets a core, the other threads continue, and a server can still answer a request.
 */
export function freeze(pid: number): Promise<void> {
  process.kill(pid, 'SIGSTOP');
  return untilFrozen(pid);
}

/** Resolves when every thread of the process has stopped. */
export function untilFrozen(pid: number): Promise<void> {
  return until(`process ${pid} is frozen`, () => {
    const output = execFileSync('ps', [...THREAD_FLAGS, '-o', 'state=', '-p', `${pid}`]);
    const states = `${output}`.trim().split('\n');
    return states.every((state) => state.includes('T'));
  });
}

export function unfreeze(pid: number): void {
  process.kill(pid, 'SIGCONT');
}
