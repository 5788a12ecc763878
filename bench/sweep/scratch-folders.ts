/**
 * Temporary folders for a trial, one in memory and one on disk. The parent process removes them, because a
 * killed trial cannot clean up, and the files that it left would fill the memory or the disk. If the parent
 * dies first, the trial's watchdog (orphan-worker.ts) removes them.
 */
import { tmpdir } from 'node:os';
import { MEMORY_FOLDER_VARIABLE, memoryFolder } from '../stores/memory-folder.ts';
import { TrialFolder } from '../workloads/trial-log.ts';

export class ScratchFolders implements Disposable {
  readonly #memory = new TrialFolder(memoryFolder());
  readonly #disk = new TrialFolder(tmpdir());

  get paths(): readonly string[] {
    return [this.#memory.path, this.#disk.path];
  }

  /**
   * The environment for the trial's process, in which `tmpdir()` and `memoryFolder()` return these folders.
   */
  get environment(): NodeJS.ProcessEnv {
    const { path: TMPDIR } = this.#disk;
    return { ...process.env, TMPDIR, [MEMORY_FOLDER_VARIABLE]: this.#memory.path };
  }

  [Symbol.dispose](): void {
    this.#memory[Symbol.dispose]();
    this.#disk[Symbol.dispose]();
  }
}
