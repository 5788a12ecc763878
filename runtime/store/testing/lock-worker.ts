/**
 * A child process for tests. It locks the directory given as its first argument as soon as that is free,
 * sends `locked`, and then executes commands from its parent.
 */
import { spawn } from 'node:child_process';
import { setTimeout } from '../../../shared-memory/real-time.ts';
import { block } from '../../../shared-memory/testing/block.ts';
import { type DirectoryLock, lockDirectory } from '../locks/directory-lock.ts';

export type LockCommand =
  /** Releases the lock and takes it again. */
  | 'release'
  /** Blocks its event loop forever. */
  | 'block'
  /** Disconnects. The process should then exit, because the lock does not keep it alive. */
  | 'end'
  /** Starts a process that outlives it, and sends `started PID`. */
  | 'start';

async function lock(directory: string): Promise<DirectoryLock> {
  for (;;) {
    try {
      return await lockDirectory(directory);
    } catch (error) {
      if ((error as { code?: string }).code !== 'ERR_LOCKED') throw error;
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }
}

async function run(directory: string): Promise<void> {
  let held = await lock(directory);
  process.on('message', async (order: LockCommand) => {
    if (order === 'end') return process.disconnect?.();
    if (order === 'start') {
      const { pid } = spawn(process.execPath, ['-e', 'setTimeout(() => {}, 60_000)']);
      return void process.send?.(`started ${pid}`);
    }
    if (order === 'block') {
      process.send?.('blocked', () => {
        for (;;) block(1000);
      });
      return;
    }
    await held.release();
    held = await lock(directory);
    process.send?.('locked');
  });
  process.send?.('locked');
}

void run(process.argv[2]);
