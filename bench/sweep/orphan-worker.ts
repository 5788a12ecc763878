/**
 * A watchdog thread in a trial's process. If the parent process exits, the watchdog removes the trial's
 * folders and kills the trial and all its child processes, even while the other threads are blocked.
 */
import { rmSync } from 'node:fs';
import { parentPort, workerData } from 'node:worker_threads';

const POLL_MS = 250;

export interface WatchdogData {
  /** The process id of the parent. */
  readonly parent: number;
  readonly folders: readonly string[];
}

// `parentPort` is null if the main thread imports this file.
if (parentPort !== null) {
  const { parent, folders } = workerData as WatchdogData;
  setInterval(() => {
    // An orphaned process is reparented, so its ppid changes.
    if (process.ppid === parent) return;
    try {
      for (const folder of folders) rmSync(folder, { recursive: true, force: true });
    } finally {
      // The trial is the leader of its process group.
      process.kill(-process.pid, 'SIGKILL');
    }
  }, POLL_MS);
}
