/**
 * Opens and closes a store that processes share, for the log's owner.
 *
 *   the first process   locks the directory, and recovers, creates or resizes the store
 *   a later process     finds the end of the store without stopping the others, and changes no size
 *   both                enter the roster with a new process number, and write a batch that records it
 *
 * On a full disk, the process opens without these writes (store-member.ts).
 *
 * The last process to close the store records that no further position has been granted. Without that
 * batch, the next process assumes a power loss, and turns the grant window into junk.
 */

import { closeSync, fstatSync, openSync } from 'node:fs';
import { join } from 'node:path';
import type { LogMemory } from '../../../actors/log-memory.ts';
import { abortedError } from '../../../common/arguments.ts';
import { systemMs } from '../../../common/dates.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { assert } from '../../../shared-memory/assert.ts';
import { monotonicMs, performance } from '../../../shared-memory/real-time.ts';
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import { DEFAULT_TIMES } from '../../log/client-options.ts';
import { isDiskFullError } from '../../log/disk-error.ts';
import type { LogOptions, OpenOptions } from '../../options/open-options.ts';
import { DiskStore, type Recovered } from '../disk-store.ts';
import { isFailedSync, isFull, STORE_NAME } from '../files/file-system.ts';
import { checkCanShare } from '../files/network-file-systems.ts';
import type { FoundBatch } from '../format/batch.ts';
import type { StoreFile } from '../format/store-file.ts';
import { busyError, earlierVersionError } from '../locks/directory-holder.ts';
import { freePageNumber } from '../locks/page-users.ts';
import { FROZEN_MS, ProcessFile, readProcesses, SYSTEM_CLOCKS } from '../locks/process-files.ts';
import { NO_JOINING, TESTED_NUMBERS_MAX } from '../locks/process-roster.ts';
import { directoryError, type StoreDirectory, waitForDirectory } from '../locks/store-directory.ts';
import { type StoreLock, sleepOneMs } from '../locks/store-lock.ts';
import { checkNotMoved } from '../moved-store.ts';
import { blockedError } from './file-lock.ts';
import { canMapPages, createPage, type MappedPage, openPage } from './page-mapping.ts';
import { openWatchAccess, ProcessWatch, recordOf } from './process-watch.ts';
import { type OpenWriteLock, openWriteLock, type SharedStoreLocation } from './store-access.ts';
import {
  hasEarlierWriters,
  nextProcessNumber,
  StoreMember,
  setProcessNumber,
} from './store-member.ts';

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
  #writeLock: OpenWriteLock | undefined;
  #page: MappedPage | undefined;
  /** How many process numbers the next attempt to enter the roster skips. */
  #skipped = 0;
  /** Set once this process has begun to join. */
  #member: StoreMember | undefined;

  private constructor(disk: DiskStore, directory: StoreDirectory) {
    this.#disk = disk;
    this.#directory = directory;
    this.#isFirst = !directory.lock.isShared;
  }

  /** Creates and locks the directory. Rejects with ERR_LOCKED if the store is open without `processes`. */
  static async open(path: string, options: OpenOptions): Promise<SharedStore> {
    checkCanShare(path);
    // Find this out BEFORE taking a lock for which other processes wait.
    canMapPages();
    const calledMs = performance.now();
    let directory: StoreDirectory | undefined;
    const disk = await DiskStore.open(
      path,
      options,
      false,
      async () =>
        (directory = await waitForDirectory(path, ['join'], {
          signal: options.signal,
          isJoinEnough: true,
        })),
    );
    assert(directory !== undefined, 'the directory is locked');
    const store = new SharedStore(disk, directory);
    store.#calledMs = calledMs;
    store.#signal = options.signal;
    return store;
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
      const location = this.#registered();
      setProcessNumber(memory, location.process, this.#joined?.cursor.last.number ?? 0);
      // The other threads open the store by its final name, so a new file has to be installed now.
      if (this.#disk.isTemporary) await this.#commit(memory);
      this.location = { ...location, spareDescriptor: openSync(join(path, STORE_NAME), 'r+') };
      // Fill the process table now, because the first objects may be opened before the housekeeper runs.
      const times = { ...DEFAULT_TIMES, ...options };
      const watch = new ProcessWatch({ memory, times }, location, openWatchAccess(location));
      try {
        watch.round();
      } finally {
        watch.close();
      }
      if (this.#isFirst && this.#joined !== undefined) await lock.releaseDirectory();
      return { ...recovered, ms: performance.now() - startedMs };
    } catch (error) {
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
    if (this.location?.spareDescriptor !== undefined) closeSync(this.location.spareDescriptor);
    this.location = undefined;
    const writeLock = this.#writeLock;
    [this.#member, this.#writeLock] = [undefined, undefined];
    // An attached thread may hold the lock. The garbage collector then unmaps the page.
    if (memory === undefined || !hasAttachedThreads(memory)) this.#page?.unmap();
    this.#page = undefined;
    await Promise.allSettled([writeLock?.close(), this.#disk.close()]);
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

  get #lock(): StoreLock {
    const { store } = this.#directory.lock;
    assert(store !== undefined, 'the store is locked');
    return store;
  }

  #registered(): SharedStoreLocation {
    assert(this.location !== undefined, 'the process has a number');
    return this.location;
  }

  /** Makes the first process's first writes to the store. */
  async #commit(memory: LogMemory): Promise<void> {
    const writeLock = await this.#openWriteLock();
    try {
      this.#disk.commit(memory);
    } catch (error) {
      const isWriteRejected = isDiskFullError(error) && !isFailedSync((error as Error).cause);
      // Continue only if the next process that writes will know that it has to recover the store.
      if (!isWriteRejected || this.#disk.isTemporary || writeLock.mayHaveWriters()) throw error;
    }
    await this.#join(memory, () => this.#registered().process);
  }

  async #loadAsFirst(memory: LogMemory, options: LogOptions): Promise<Recovered> {
    const recovered = await this.#disk.fill(memory, options);
    await this.#openWriteLock();
    const last = {
      threads: memory.threads.lastIncarnation(),
      trimMark: memory.sequencer.trimMark(),
    };
    await this.#lock.enter(() => this.#tryEnter(options, last));
    this.#lock.share();
    return recovered;
  }

  async #loadAsLater(memory: LogMemory, options: LogOptions): Promise<Recovered> {
    let found = this.#findPage();
    await this.#openWriteLock(found);
    // The write lock orders the rest, so other processes can open the store at the same time.
    await this.#directory.lock.releaseDirectory();
    // A process that joins at the same time may have created a page too. The first to join keeps its page.
    const hasNewPage = found === undefined && this.#page !== undefined;
    const hasFoundPage = (): boolean => hasNewPage && found !== undefined;
    const enter = (last: FoundBatch): number | undefined => this.#enter(options, last);
    const enterOrFind = (last: FoundBatch): number | undefined => {
      if (hasNewPage) found = this.#findPage();
      return hasFoundPage() ? undefined : enter(last);
    };
    let member = await this.#join(memory, enterOrFind, hasFoundPage);
    if (!member.hasJoined) {
      await this.#writeLock?.close();
      this.#writeLock = undefined;
      await this.#openWriteLock(found);
      member = await this.#join(memory, enter);
    }
    return this.#disk.fill(memory, options, member.contents());
  }

  /**
   * Enters the roster as a later process, and returns the process number, or undefined if the call has to be
   * repeated. It needs the write lock, so that no segment above the record's trim mark is reused later.
   */
  #enter(options: LogOptions, last: FoundBatch): number | undefined {
    assert(this.#writeLock !== undefined, 'the write lock is open');
    if (hasEarlierWriters(this.#store, this.#writeLock))
      throw earlierVersionError(this.#directory.path);
    if (!this.#tryEnter(options, last)) return undefined;
    const location = this.#registered();
    // Check AFTER entering: a migration forbids joining, and THEN lists the processes.
    if (this.#lock.roster.isAlive(NO_JOINING)) throw busyError({}, location.directory);
    checkNotMoved(this.#directory.folder, location.directory);
    return location.process;
  }

  /** Enters the roster and sets `location`. Returns false if another thread is testing the chosen number. */
  #tryEnter(options: LogOptions, last: Pick<FoundBatch, 'threads' | 'trimMark'>): boolean {
    // Write the record BEFORE entering, so that no process reads the record of the number's last holder.
    const location = this.#writeFirstRecord(options, last);
    if (this.#lock.roster.tryEnter(location.process, location.directoryId)) {
      this.location = location;
      return true;
    }
    // That thread may be frozen, so try numbers that are further and further ahead.
    this.#skipped = this.#skipped < TESTED_NUMBERS_MAX ? Math.max(1, 2 * this.#skipped) : 0;
    return false;
  }

  /** Chooses the first free process number after the one in `last`, and writes this process's record. */
  #writeFirstRecord(
    { sessionTimeoutMs }: LogOptions,
    last: { threads: number; trimMark: number },
  ): SharedStoreLocation {
    const { path: directory } = this.#directory;
    const { file: log, identity, roster, directoryId } = this.#lock;
    for (const taken = new Set(roster.list()); ;) {
      const process = nextProcessNumber(last.threads, taken, this.#skipped);
      const location = {
        directory,
        directoryId,
        file: identity,
        process,
        openedAt: systemMs(),
        page: this.#page?.name,
        pageBuffer: this.#page?.buffer,
      };
      let file: ProcessFile | undefined;
      try {
        ProcessFile.reuse(directory, process, taken);
        file = ProcessFile.claim(location, process, fstatSync(log.fd));
        file.write(recordOf(SYSTEM_CLOCKS, location, sessionTimeoutMs, last.trimMark));
        return location;
      } catch (error) {
        if (!isFull(error as Error)) throw error;
        // A heartbeat writes the record later. Until then, a dead process's record must not stand for it.
        file ??= ProcessFile.open(location, process);
        if (file?.read() === undefined) return location;
        taken.add(process);
      } finally {
        file?.close();
      }
    }
  }

  /** Opens the write lock once, with the page `found` or else with a new page. */
  async #openWriteLock(found?: MappedPage): Promise<OpenWriteLock> {
    if (this.#writeLock !== undefined) return this.#writeLock;
    const pageNumber = found || !canMapPages() ? undefined : freePageNumber(this.#lock.file.fd);
    const page = pageNumber === undefined ? found : createPage(pageNumber);
    try {
      return await this.#openWriteLockWith(page);
    } catch (error) {
      if (page === undefined || (error as TangoError).code !== 'ERR_LOCKED') throw error;
      // Since the page was chosen, a thread has been frozen while it tested the page's bytes.
      return this.#openWriteLockWith(undefined);
    }
  }

  async #openWriteLockWith(page: MappedPage | undefined): Promise<OpenWriteLock> {
    const { file, directoryId } = this.#lock;
    this.#page?.unmap();
    this.#page = page;
    const location = {
      directory: this.#directory.path,
      directoryId,
      pageBuffer: this.#page?.buffer,
    };
    return (this.#writeLock = await openWriteLock(file, this.#store, location));
  }

  /** Maps the lock page of another process, if this thread can reach any. */
  #findPage(): MappedPage | undefined {
    const { identity, roster } = this.#lock;
    for (const { page } of readProcesses(
      { directory: this.#directory.path, file: identity },
      roster,
    )) {
      const mapped = page && openPage(page);
      if (mapped !== undefined) return mapped;
    }
    return undefined;
  }

  /** Waits for the write lock, and joins the store, unless `givesUp` first. See StoreMember.tryJoin(). */
  async #join(
    memory: LogMemory,
    numberOf: (last: FoundBatch) => number | undefined,
    givesUp = (): boolean => false,
  ): Promise<StoreMember> {
    const { path: directory } = this.#directory;
    const { identity, roster } = this.#lock;
    const writeLock = await this.#openWriteLock();
    const member = new StoreMember({ store: this.#store, memory, writeLock, now: monotonicMs });
    this.#member = member;
    const tryJoin = (): boolean => member.tryJoin(() => numberOf(member.cursor.last)) || givesUp();
    if (tryJoin()) return member;
    let newest = member.cursor.last.threads;
    const leftMs = this.#calledMs + DEFAULT_TIMES.operationMs - performance.now();
    for (let ms = Math.max(leftMs, FROZEN_MS); ; ms = DEFAULT_TIMES.operationMs) {
      if (await retryFor(ms, tryJoin, this.#signal)) return member;
      // Keep waiting while other processes join, each of which holds the lock for a moment.
      const { threads } = member.cursor.last;
      if (threads === newest)
        throw blockedError(readProcesses({ directory, file: identity }, roster), member.isExcluded);
      newest = threads;
    }
  }

  async #leave(member: StoreMember): Promise<void> {
    if (!member.beginLeaving()) return;
    const { process } = this.#registered();
    const hasOtherProcesses = (): boolean =>
      this.#lock.roster.list().some((other) => other !== process);
    await retryFor(CLOSE_LOCK_MS, () => member.tryLeave(hasOtherProcesses));
    member.sync();
  }
}

/** The owner has the first index after the actor threads, and attached threads have the rest. */
function hasAttachedThreads({ threads, sizes }: LogMemory): boolean {
  for (let thread = sizes.actorThreads + 1; thread < threads.count; thread++)
    if (threads.state(thread) === ThreadState.ALIVE) return true;
  return false;
}

/** Calls `attempt` until it returns true. Resolves to false after `ms`, and rejects if `signal` aborts. */
async function retryFor(
  ms: number,
  attempt: () => boolean,
  signal?: AbortSignal,
): Promise<boolean> {
  for (const endMs = performance.now() + ms; !attempt(); await sleepOneMs()) {
    if (signal?.aborted) throw abortedError(signal);
    if (performance.now() >= endMs) return false;
  }
  return true;
}
