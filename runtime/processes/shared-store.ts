/**
 * Opens and closes a store that processes share, for the log's owner. Processes open the store one at a
 * time, under the directory's lock:
 *
 *   the first process   recovers, creates or resizes the store, exactly as without `processes`
 *   a later process     finds the end of the store without stopping the others, and changes no size
 *   both                take a process file and a process number, and write a batch that records the number
 *
 * The last process to close the store records that no further position has been granted. Without that
 * batch, the next process assumes a power loss, and turns the grant window into junk.
 */
import { mkdirSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { join } from 'node:path';
import type { LogMemory } from '../../actors/log-memory.ts';
import { abortedError } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { monotonicMs, performance, setTimeout } from '../../shared-memory/real-time.ts';
import type { FoundBatch } from '../journal/batch.ts';
import { holderOf, isShared, lockHolderOf } from '../journal/directory-lock.ts';
import { DiskStore, type Recovered } from '../journal/disk-store.ts';
import {
  FROZEN_MS,
  listProcesses,
  PROCESSES_NAME,
  ProcessFile,
  processFilePath,
  WRITE_LOCK_NAME,
} from '../journal/process-files.ts';
import {
  acquireDirectory,
  directoryError,
  type StoreDirectory,
} from '../journal/store-directory.ts';
import type { StoreFile } from '../journal/store-file.ts';
import { tryLock, unlock, unlockAndClose } from '../journal/system-lock.ts';
import { DEFAULT_TIMES } from '../log/client-options.ts';
import type { LogOptions, OpenOptions } from '../options/open-options.ts';
import { heartbeatMsOf, ProcessWatch } from './process-watch.ts';
import { lockShared, type SharedStoreLocation } from './store-access.ts';
import { nextProcessNumber, StoreMember, setProcessNumber } from './store-member.ts';
import { blockedError } from './write-turns.ts';

/** How long to wait for other processes to finish opening the store. The first one has to verify it. */
const JOIN_MS_MAX = 60_000;
const JOIN_POLL_MS = 2;
/** How long close() waits for the write lock. Without the lock, it only flushes the file. */
const CLOSE_LOCK_MS = 200;

export class SharedStore {
  /** Known after load(). */
  location: SharedStoreLocation | undefined;
  readonly #disk: DiskStore;
  readonly #directory: StoreDirectory;
  /** Whether no other process had the store open when this one began to open it. */
  readonly #isFirst: boolean;
  /** When open() was called. The time since then shortens the wait for the write lock in #join(). */
  #calledMs = 0;
  /** The `signal` option of open(). It ends the wait in #join(). */
  #signal: AbortSignal | undefined;
  #writeLock: FileHandle | undefined;
  #processFile: FileHandle | undefined;
  /** This process's number, and the index of its file. */
  #own: { readonly process: number; readonly index: number } | undefined;
  /** Set once this process has begun to join. */
  #member: StoreMember | undefined;

  private constructor(disk: DiskStore, directory: StoreDirectory, isFirst: boolean) {
    this.#disk = disk;
    this.#directory = directory;
    this.#isFirst = isFirst;
  }

  /** Creates and locks the directory. Rejects with ERR_LOCKED if the store is open without `processes`. */
  static async open(path: string, options: OpenOptions): Promise<SharedStore> {
    const calledMs = performance.now();
    let directory: StoreDirectory | undefined;
    const disk = await DiskStore.open(
      path,
      options,
      false,
      async () => (directory = await acquireToJoin(path, options.signal)),
    );
    assert(directory !== undefined, 'the directory is locked');
    try {
      const store = new SharedStore(disk, directory, !(await isShared(directory.path)));
      store.#calledMs = calledMs;
      store.#signal = options.signal;
      return store;
    } catch (error) {
      await disk.close();
      throw directoryError(directory.path, error);
    }
  }

  /** See DiskStore.optionsFor(). */
  optionsFor(options: OpenOptions): OpenOptions {
    const merged = this.#disk.optionsFor(options);
    const recorded = this.#disk.store?.shape.entryBytesMax;
    if (this.#isFirst || merged.entryBytesMax === recorded) return merged;
    const text = 'entryBytesMax cannot be changed while other processes have the store open';
    const details = `entryBytesMax=${merged.entryBytesMax}, recorded=${recorded}`;
    throw new TangoError(
      'ERR_INVALID_ARGUMENT',
      `${text}: ${details}; close the log in all of them first`,
    );
  }

  /** Initializes the log's memory. If this is the first process, an existing store stays unchanged. */
  async load(memory: LogMemory, options: LogOptions): Promise<Recovered> {
    const { path, lock } = this.#directory;
    const startedMs = performance.now();
    try {
      const recovered = this.#isFirst
        ? await this.#loadAsFirst(memory, options)
        : await this.#loadAsLater(memory, options);
      const { file } = this.#disk;
      const { process, index } = this.#registered();
      assert(file !== undefined, 'the store has been read');
      this.location = { directory: path, file, process, index };
      setProcessNumber(memory, process, this.#joined?.cursor.last.number ?? 0);
      // Fill the process table now, because the first objects may be opened before the housekeeper runs.
      const watch = new ProcessWatch(
        { memory, times: { ...DEFAULT_TIMES, ...options } },
        this.location,
      );
      try {
        watch.round();
      } finally {
        watch.close();
      }
      // The other threads open the store by its final name, so a new file has to be installed now.
      if (this.#disk.isTemporary) await this.#commit(memory);
      if (this.#joined !== undefined) await lock.releaseDirectory();
      return { ...recovered, ms: performance.now() - startedMs };
    } catch (error) {
      await lock.releaseDirectory();
      throw directoryError(path, error);
    }
  }

  /** Makes the store writable for this process's threads, and lets the next process open it. */
  async start(memory: LogMemory): Promise<void> {
    try {
      if (this.#joined === undefined) await this.#commit(memory);
    } catch (error) {
      throw directoryError(this.#directory.path, error);
    }
    assert(this.#joined !== undefined, 'the process has joined');
    this.#joined.start();
    await this.#directory.lock.releaseDirectory();
  }

  /**
   * Flushes the store and releases it. Call it AFTER the actor threads have stopped. Returns the error of a
   * failed flush instead of throwing it.
   */
  async close(memory?: LogMemory): Promise<unknown> {
    let failure: unknown;
    try {
      if (memory !== undefined && this.#joined !== undefined) await this.#leave(this.#joined);
    } catch (error) {
      failure = error;
    }
    // Unlock in one tick, so that the next process does not find the store shared but without processes.
    const handles = [this.#processFile, this.#writeLock];
    [this.#member, this.#processFile, this.#writeLock] = [undefined, undefined, undefined];
    await Promise.allSettled([
      ...handles.map((file) => file && unlockAndClose(file)),
      this.#disk.close(),
    ]);
    return failure;
  }

  get #joined(): StoreMember | undefined {
    return this.#member?.hasJoined ? this.#member : undefined;
  }

  get #store(): StoreFile {
    const { store } = this.#disk;
    assert(store !== undefined, 'the store exists');
    return store;
  }

  #registered(): { readonly process: number; readonly index: number } {
    assert(this.#own !== undefined, 'the process has a number');
    return this.#own;
  }

  /** Makes the first process's first writes to the store. */
  async #commit(memory: LogMemory): Promise<void> {
    this.#disk.commit(memory);
    await this.#join(memory, () => this.#registered().process);
  }

  async #loadAsFirst(memory: LogMemory, options: LogOptions): Promise<Recovered> {
    const recovered = await this.#disk.fill(memory, options);
    const index = await this.#takeProcessFile();
    this.#register(index, options, {
      threads: memory.threads.lastIncarnation(),
      trimMark: memory.sequencer.trimMark(),
    });
    return recovered;
  }

  async #loadAsLater(memory: LogMemory, options: LogOptions): Promise<Recovered> {
    const index = await this.#takeProcessFile();
    // Write the process record under the write lock, so that no segment above its trim mark is reused later.
    const member = await this.#join(memory, (last) => this.#register(index, options, last));
    return this.#disk.fill(memory, options, member.contents());
  }

  /** Locks the first process file that is not in use, creating it if necessary, and returns its index. */
  async #takeProcessFile(): Promise<number> {
    const { path } = this.#directory;
    mkdirSync(join(path, PROCESSES_NAME), { recursive: true });
    this.#writeLock = await open(join(path, WRITE_LOCK_NAME), 'a+');
    for (let index = 0; ; index++) {
      const file = await open(processFilePath(path, index), 'a+');
      this.#processFile = file;
      if (tryLock(file)) {
        ProcessFile.erase(path, index);
        // No other process takes the file in between, because this process has the directory's lock.
        unlock(file);
        await lockShared(file);
        return index;
      }
      await file.close();
    }
  }

  /** Writes this process's record. Returns its number: the first free number after the one in `last`. */
  #register(
    index: number,
    { sessionTimeoutMs }: LogOptions,
    last: { threads: number; trimMark: number },
  ): number {
    const { path } = this.#directory;
    const taken = new Set(listProcesses(path).map(({ process }) => process));
    const number = nextProcessNumber(last.threads, taken);
    // A lease starts at the last heartbeat. Add one interval, so that it never ends before the timeout.
    const leaseMs = sessionTimeoutMs + heartbeatMsOf(sessionTimeoutMs);
    const now = Date.now();
    const file = ProcessFile.open(path, index);
    try {
      file?.write({
        process: number,
        pid: process.pid,
        openedAt: now,
        writtenAt: now,
        heartbeat: 0,
        leaseMs,
        trimMark: last.trimMark,
        blocksWriters: false,
      });
    } finally {
      file?.close();
    }
    this.#own = { process: number, index };
    return number;
  }

  /** Waits for the write lock, and joins the store. See StoreMember.tryJoin(). */
  async #join(memory: LogMemory, numberOf: (last: FoundBatch) => number): Promise<StoreMember> {
    const handle = this.#writeLock;
    assert(handle !== undefined, 'the process has opened its files');
    const writeLock = { tryLock: () => tryLock(handle), unlock: () => unlock(handle) };
    const member = new StoreMember({ store: this.#store, memory, writeLock, now: monotonicMs });
    this.#member = member;
    const tryJoin = (): boolean => member.tryJoin(() => numberOf(member.cursor.last));
    const leftMs = this.#calledMs + DEFAULT_TIMES.operationMs - performance.now();
    if (await retryFor(Math.max(leftMs, FROZEN_MS), tryJoin, this.#signal)) return member;
    throw blockedError(listProcesses(this.#directory.path));
  }

  async #leave(member: StoreMember): Promise<void> {
    if (!member.beginLeaving()) return;
    const { process } = this.#registered();
    const hasOtherProcesses = (): boolean =>
      listProcesses(this.#directory.path).some((other) => other.process !== process);
    await retryFor(CLOSE_LOCK_MS, () => member.tryLeave(hasOtherProcesses));
    member.sync();
  }
}

/** Calls `attempt` until it returns true. Resolves to false after `ms`, and rejects if `signal` aborts. */
async function retryFor(
  ms: number,
  attempt: () => boolean,
  signal?: AbortSignal,
): Promise<boolean> {
  for (const endMs = performance.now() + ms; !attempt(); await sleep(0)) {
    if (signal?.aborted) throw abortedError(signal);
    if (performance.now() >= endMs) return false;
  }
  return true;
}

/** Locks the directory. Waits for processes that are opening the store, but not for an exclusive holder. */
async function acquireToJoin(path: string, signal?: AbortSignal): Promise<StoreDirectory> {
  const endMs = performance.now() + JOIN_MS_MAX;
  for (; ; await sleep(JOIN_POLL_MS)) {
    try {
      return await acquireDirectory(path, 'join');
    } catch (error) {
      if (!(error instanceof TangoError) || error.code !== 'ERR_LOCKED') throw error;
      const { use = 'join' } = lockHolderOf(path);
      if (use !== 'join' || performance.now() >= endMs || (await holderOf(path))) throw error;
      if (signal?.aborted) throw abortedError(signal);
    }
  }
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
