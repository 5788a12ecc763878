/**
 * Publishes this process's record, and reads the other processes' records (process-files.ts). It runs in the
 * housekeeper's thread, which never waits for a flush, so a slow disk does not make the process look frozen.
 *
 * A process counts as dead once its file is unlocked, or once its record has not changed for its lease. Other
 * processes then release what it holds. A frozen process learns this from its own clock: it checks the lease
 * while it holds the write lock, so a change that relies on a lost application lock cannot follow that lock's
 * release in the log.
 */

import { assert } from '../../shared-memory/assert.ts';
import type { LivenessReport, ProcessTable } from '../../shared-memory/process-table.ts';
import { monotonicMs, setInterval } from '../../shared-memory/real-time.ts';
import type { StoreProgress } from '../../shared-memory/store-progress.ts';
import { isFull } from '../journal/journal-folder.ts';
import { HEARTBEAT_MS_MAX, ProcessFile, type ProcessRecord } from '../journal/process-files.ts';
import type { LogAccess } from '../log/log-access.ts';
import { SessionSurvey } from '../recovery/session-survey.ts';
import type { SharedStoreLocation } from './store-access.ts';

/** The interval between two rounds. With the polling of sessions, a death takes effect within 100 ms. */
const WATCH_MS = 25;
const HEARTBEATS_PER_SESSION = 10;

/** What this process knows about the process in one file. */
interface Watched {
  readonly file: ProcessFile;
  record: ProcessRecord | undefined;
  /** When `record` was first seen. */
  seenMs: number;
  /** Whether the process of `record` has exited. */
  isDead: boolean;
}

export function heartbeatMsOf(sessionTimeoutMs: number): number {
  return Math.min(HEARTBEAT_MS_MAX, sessionTimeoutMs / HEARTBEATS_PER_SESSION);
}

/** Runs a ProcessWatch on this thread's event loop, until the thread exits. */
export function watchProcesses(
  client: Pick<LogAccess, 'memory' | 'times'>,
  location: SharedStoreLocation,
): void {
  const watch = new ProcessWatch(client, location);
  const round = (): void => {
    try {
      watch.round();
    } catch (error) {
      // The next round tries again. If the failure lasts, this process's lease expires.
      if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    }
  };
  round();
  setInterval(round, WATCH_MS).unref();
}

export class ProcessWatch {
  readonly #client: Pick<LogAccess, 'memory' | 'times'>;
  readonly #location: SharedStoreLocation;
  readonly #table: ProcessTable;
  readonly #progress: StoreProgress;
  readonly #survey: SessionSurvey;
  readonly #files: Watched[] = [];
  /** The newest process when the files were last opened. Only a process that joins adds a file. */
  #openedFor = -1;
  #own: ProcessRecord | undefined;
  #writtenMs = Number.NEGATIVE_INFINITY;
  #nextSurveyMs = 0;
  /** The last value of StoreProgress.holding() (an acquisition of the write lock), and when it appeared. */
  #holding = { value: 0, sinceMs: 0 };
  /** Identifies the contents of the process table. */
  #published = '';

  constructor(client: Pick<LogAccess, 'memory' | 'times'>, location: SharedStoreLocation) {
    const { processes, storeProgress } = client.memory;
    assert(processes !== undefined && storeProgress !== undefined, 'the store must be shared');
    this.#client = client;
    this.#location = location;
    this.#table = processes;
    this.#progress = storeProgress;
    this.#survey = new SessionSurvey(client);
  }

  /** Throws system errors. */
  round(): void {
    const { directory } = this.#location;
    // Read the trim mark FIRST, and the files last. A process that joins later has no lower trim mark.
    const trimMark = this.#client.memory.sequencer.trimMark();
    const newest = this.#table.newest();
    while (newest !== this.#openedFor) {
      const file = ProcessFile.open(directory, this.#files.length);
      if (file === undefined) this.#openedFor = newest;
      else this.#files.push({ file, record: undefined, seenMs: 0, isDead: false });
    }
    this.#publishOwn(trimMark);
    const alive = new Map<number, LivenessReport | undefined>();
    let retainedFrom = trimMark;
    for (const [index, watched] of this.#files.entries()) {
      const record = index === this.#location.index ? this.#own : this.#readIfAlive(watched);
      if (record === undefined) continue;
      alive.set(record.process, record.threads);
      retainedFrom = Math.min(retainedFrom, record.trimMark);
    }
    this.#progress.setRetainedFrom(retainedFrom);
    const text = JSON.stringify([newest, ...alive]);
    if (text !== this.#published) this.#table.setLiveProcesses(alive, newest);
    this.#published = text;
  }

  close(): void {
    for (const { file } of this.#files.splice(0)) file.close();
  }

  #readIfAlive(watched: Watched): ProcessRecord | undefined {
    // Read the clock BEFORE the file to decide that the lease is over, and AFTER it to start the lease.
    const nowMs = monotonicMs();
    const record = watched.file.read();
    if (record !== watched.record)
      Object.assign(watched, { record, seenMs: monotonicMs(), isDead: false });
    if (record === undefined || watched.isDead) return undefined;
    watched.isDead = !watched.file.isInUse();
    return watched.isDead || nowMs - watched.seenMs > record.leaseMs ? undefined : record;
  }

  /** Writes this process's record if it has changed, or if a heartbeat is due. */
  #publishOwn(trimMark: number): void {
    const { file } = this.#files[this.#location.index];
    const before = (this.#own ??= file.readSettled());
    if (before === undefined) return;
    const nowMs = monotonicMs();
    const heartbeatMs = heartbeatMsOf(this.#client.times.sessionTimeoutMs);
    const threads = this.#report(nowMs);
    const blocksWriters = this.#blocksWriters(nowMs);
    const isSame =
      trimMark === before.trimMark && JSON.stringify(threads) === JSON.stringify(before.threads);
    if (isSame && nowMs + WATCH_MS < this.#writtenMs + heartbeatMs) return;
    const record = {
      ...before,
      heartbeat: before.heartbeat + 1,
      writtenAt: Date.now(),
      trimMark,
      blocksWriters,
      threads,
    };
    this.#own = writeRecord(file, record);
    this.#writtenMs = nowMs;
    // Check AFTER the write: until then, other processes may have found that the lease was over.
    if (this.#table.isCutOff()) this.#survey.endAllSessions();
    this.#table.setSafeUntil(nowMs + record.leaseMs);
  }

  #report(nowMs: number): LivenessReport | undefined {
    // If no thread of this process has ever used a session, there is nothing to release.
    if (this.#client.memory.views.users() === 0) return undefined;
    while (nowMs >= this.#nextSurveyMs) {
      this.#survey.endStalledSessions();
      // Stalls are detected by counting polls. Do not make up for a long pause, in which no thread could run.
      this.#nextSurveyMs = Math.max(this.#nextSurveyMs, nowMs - WATCH_MS) + this.#survey.pollMs;
    }
    return this.#survey.report();
  }

  #blocksWriters(nowMs: number): boolean {
    const value = this.#progress.holding();
    if (value !== this.#holding.value) this.#holding = { value, sinceMs: nowMs };
    return value !== 0 && nowMs - this.#holding.sinceMs > HEARTBEAT_MS_MAX;
  }
}

/** Writes the record and returns it. On a full disk, it leaves out the threads, which may not fit. */
function writeRecord(file: ProcessFile, record: ProcessRecord): ProcessRecord {
  try {
    file.write(record);
    return record;
  } catch (error) {
    if (!isFull(error as Error) || record.threads === undefined) throw error;
    return writeRecord(file, { ...record, threads: undefined });
  }
}
