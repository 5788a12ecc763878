/**
 * Publishes this process's record, and reads the other processes' records (process-files.ts). It runs in the
 * housekeeper's thread, which never waits for a flush, so a slow disk does not make the process look frozen.
 *
 * A process counts as dead once it has left the roster, or once its lease has expired. Other processes then
 * release what it holds. A frozen process learns this from its own clock: it checks the lease while it holds
 * the write lock, so a change that relies on a lost application lock cannot follow that lock's release in the
 * log.
 *
 * Each heartbeat renews the lease twice, and the lease has expired only if both copies say so:
 *
 *   in the record   by the monotonic clock, so that setting the time does no harm
 *   in the roster   by the wall clock, so that a missing, stale or unwritable file does no harm
 */

import { closeSync, fstatSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { LivenessReport, ProcessTable } from '../../shared-memory/process-table.ts';
import { monotonicMs } from '../../shared-memory/real-time.ts';
import type { StoreProgress } from '../../shared-memory/store-progress.ts';
import type { StoreLocation } from '../journal/caller-step.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { BackendTask } from '../recovery/housekeeper.ts';
import { SessionSurvey } from '../recovery/session-survey.ts';
import { isSameFile } from '../store/disk-folder.ts';
import {
  FROZEN_MS,
  HEARTBEAT_MS_MAX,
  ProcessFile,
  type ProcessRecord,
  rosterOn,
} from '../store/process-files.ts';
import type { LeaseState, ProcessRoster } from '../store/process-roster.ts';
import { succeeds } from '../store/side-files.ts';
import { STORE_NAME } from '../store/store-file.ts';
import { replacedError } from '../store/store-lock.ts';
import type { SharedStoreLocation } from './store-access.ts';

const HEARTBEATS_PER_SESSION = 10;

/** Returns this process's record for the current time. */
export function recordOf(
  location: SharedStoreLocation,
  sessionTimeoutMs: number,
  trimMark: number,
): ProcessRecord {
  return {
    process: location.process,
    pid: process.pid,
    openedAt: location.openedAt,
    writtenAt: Date.now(),
    heartbeatMs: monotonicMs(),
    // A lease starts at the last heartbeat. Add the longest gap, so that it never ends before the timeout.
    leaseMs: sessionTimeoutMs + 1.5 * intervalMsOf(sessionTimeoutMs),
    trimMark,
    blocksWriters: false,
    page: location.page,
  };
}

/** Returns the task with which the housekeeper runs a ProcessWatch. */
export function processWatchTask(
  client: Pick<LogAccess, 'memory' | 'times'>,
  location: SharedStoreLocation,
): BackendTask {
  const watch = new ProcessWatch(client, location);
  const round = (): void => {
    try {
      watch.round();
    } catch (error) {
      // The next round tries again. If the failure lasts, this process's lease expires.
      const isSystemError = (error as NodeJS.ErrnoException).syscall !== undefined;
      if (!isSystemError && !(error instanceof TangoError)) throw error;
    }
  };
  // The lease in the roster ends with the previous housekeeper, so renew it at once.
  round();
  return {
    everyMs: intervalMsOf(client.times.sessionTimeoutMs),
    round,
    close: () => watch.close(),
  };
}

export class ProcessWatch {
  readonly #client: Pick<LogAccess, 'memory' | 'times'>;
  readonly #location: SharedStoreLocation;
  readonly #table: ProcessTable;
  readonly #progress: StoreProgress;
  readonly #survey: SessionSurvey;
  readonly #others = new Map<number, OtherProcess>();
  /** The store's file, which the first round opens. */
  #log: { readonly descriptor: number; readonly roster: ProcessRoster } | undefined;
  /**
   * The newest process and the trim mark when the roster was last listed. A process that has entered since
   * then has written nothing, and retains nothing below that mark.
   */
  #listedFor = { newest: -1, trimMark: -1 };
  #file: ProcessFile | undefined;
  #own: ProcessRecord | undefined;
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
    this.#survey = new SessionSurvey(client, intervalMsOf(client.times.sessionTimeoutMs));
  }

  /** Throws only if the store's own file fails. */
  round(): void {
    const { descriptor, roster } = (this.#log ??= openLog(this.#location));
    // Read the trim mark FIRST, and the roster last. A process that joins later has no lower trim mark.
    const trimMark = this.#client.memory.sequencer.trimMark();
    const newest = this.#table.newest();
    const own = this.#publishOwn(trimMark, descriptor, roster);
    if (newest !== this.#listedFor.newest || trimMark !== this.#listedFor.trimMark) {
      for (const number of roster.list()) {
        if (number === own.process || this.#others.has(number)) continue;
        this.#others.set(number, new OtherProcess(this.#location, number, roster));
      }
      this.#listedFor = { newest, trimMark };
    }
    const alive = new Map<number, LivenessReport | undefined>([[own.process, own.threads]]);
    let retainedFrom = trimMark;
    for (const [number, other] of this.#others) {
      const state = other.poll();
      if (state === 'exited') this.#others.delete(number);
      if (state !== 'alive') continue;
      alive.set(number, other.threads);
      retainedFrom = Math.min(retainedFrom, other.trimMark);
    }
    this.#progress.setRetainedFrom(retainedFrom);
    const text = JSON.stringify([newest, ...alive]);
    if (text !== this.#published) this.#table.setLiveProcesses(alive, newest);
    this.#published = text;
  }

  close(): void {
    for (const other of this.#others.values()) other.close();
    this.#file?.close();
    if (this.#log === undefined) return;
    this.#log.roster.close();
    if (this.#log.descriptor !== this.#location.spareDescriptor) closeSync(this.#log.descriptor);
  }

  /** Publishes this process's record if it has changed, or if a heartbeat is due. Returns the record. */
  #publishOwn(trimMark: number, log: number, roster: ProcessRoster): ProcessRecord {
    const before = this.#own;
    const { sessionTimeoutMs } = this.#client.times;
    const nowMs = monotonicMs();
    const threads = this.#report(nowMs);
    const blocksWriters = this.#blocksWriters(nowMs);
    const isSame =
      trimMark === before?.trimMark && JSON.stringify(threads) === JSON.stringify(before.threads);
    // Renew after half an interval, because the next round may be up to a whole interval away.
    if (isSame && nowMs < before.heartbeatMs + intervalMsOf(sessionTimeoutMs) / 2) return before;
    const record = {
      ...recordOf(this.#location, sessionTimeoutMs, trimMark),
      blocksWriters,
      threads,
    };
    this.#own = record;
    const isRenewed = roster.tryRenew(record.process, record.writtenAt + record.leaseMs);
    // On a full disk, the record may fit only without the threads.
    const isWritten =
      this.#write(record, log) || this.#write({ ...record, threads: undefined }, log);
    if (!isRenewed && !isWritten) return record;
    // Check AFTER the renewal: until then, other processes may have found that the lease was over.
    if (this.#table.isCutOff()) this.#survey.endAllSessions();
    this.#table.setSafeUntil(nowMs + record.leaseMs);
    return record;
  }

  /** Writes the record, in a new file if the old file was deleted or replaced. Returns false on failure. */
  #write(record: ProcessRecord, log: number): boolean {
    const location = this.#location;
    if (this.#file?.isDisplaced()) {
      this.#file.close();
      this.#file = undefined;
    }
    const hasNotFailed = succeeds(() => {
      // If `log` is gone too, the directory is being deleted, or belongs to another store.
      if (!this.#file && isSameFile(join(location.directory, STORE_NAME), location.file))
        this.#file = ProcessFile.claim(location, location.process, fstatSync(log));
      this.#file?.write(record);
    });
    return hasNotFailed && this.#file !== undefined;
  }

  #report(nowMs: number): LivenessReport | undefined {
    // If no thread of this process has ever used a session, there is nothing to release.
    if (this.#client.memory.views.users() === 0) return undefined;
    // Stalls are detected by counting polls. Do not make up for a long pause, in which no thread could run.
    const intervalMs = intervalMsOf(this.#client.times.sessionTimeoutMs);
    this.#nextSurveyMs = Math.max(this.#nextSurveyMs, nowMs - intervalMs);
    for (; nowMs >= this.#nextSurveyMs; this.#nextSurveyMs += this.#survey.pollMs)
      this.#survey.endStalledSessions();
    return this.#survey.report();
  }

  #blocksWriters(nowMs: number): boolean {
    const value = this.#progress.holding();
    if (value !== this.#holding.value) this.#holding = { value, sinceMs: nowMs };
    return value !== 0 && nowMs - this.#holding.sinceMs > HEARTBEAT_MS_MAX;
  }
}

/** Returns the interval between two heartbeats. */
function intervalMsOf(sessionTimeoutMs: number): number {
  return Math.min(HEARTBEAT_MS_MAX, sessionTimeoutMs / HEARTBEATS_PER_SESSION);
}

function openLog({ directory, file, spareDescriptor }: SharedStoreLocation) {
  let descriptor: number;
  try {
    descriptor = openSync(join(directory, STORE_NAME), 'r+');
  } catch (error) {
    const isDenied = /^E(?:ACCES|MFILE|NFILE)$/.test(`${(error as NodeJS.ErrnoException).code}`);
    if (!isDenied || spareDescriptor === undefined) throw error;
    return { descriptor: spareDescriptor, roster: rosterOn(spareDescriptor) };
  }
  try {
    const { dev, ino } = fstatSync(descriptor, { bigint: true });
    if (dev !== file.dev || ino !== file.ino) throw replacedError(directory);
    return { descriptor, roster: rosterOn(descriptor) };
  } catch (error) {
    closeSync(descriptor);
    throw error;
  }
}

/** How long a live process that publishes no record prevents the reuse of segments. */
const SILENT_MS_MAX = 10_000;

/** What this process knows about another process that shares the store. */
export class OtherProcess {
  readonly #store: StoreLocation;
  readonly #number: number;
  readonly #roster: ProcessRoster;
  #file: ProcessFile | undefined;
  #record: ProcessRecord | undefined;
  /** When `#record` was first seen. Without a record, when the process was first seen. */
  #seenMs = monotonicMs();
  /** When the lease of `#record` began. */
  #renewedMs = 0;
  /** When to check next whether the file has been created or replaced. */
  #nextCheckMs = 0;

  constructor(store: StoreLocation, number: number, roster: ProcessRoster) {
    this.#store = store;
    this.#number = number;
    this.#roster = roster;
  }

  /** The latest report of the process's threads, if there is one. */
  get threads(): LivenessReport | undefined {
    return this.#record?.threads;
  }

  /** The lowest position that the process may still read. */
  get trimMark(): number {
    // Do not let the store grow without bound for a process that cannot write its file. If that process then
    // misses history, it continues from a checkpoint, like a process that was frozen.
    const silentMs = monotonicMs() - this.#seenMs;
    if (silentMs > Math.max(SILENT_MS_MAX, this.#record?.leaseMs ?? 0)) return Infinity;
    return this.#record?.trimMark ?? 0;
  }

  /** Reads the record, and returns the state of the process. After 'exited', the object is closed. */
  poll(): 'alive' | 'expired' | 'exited' {
    if (!this.#roster.isAlive(this.#number)) {
      this.close();
      return 'exited';
    }
    // Read the clock BEFORE the file to decide that the lease is over, and AFTER it to start the lease.
    const nowMs = monotonicMs();
    const record = this.#read(nowMs);
    if (record === undefined) return this.#lease(Infinity) === 'expired' ? 'expired' : 'alive';
    if (nowMs - this.#renewedMs <= record.leaseMs) return 'alive';
    return this.#lease(record.leaseMs) === 'valid' ? 'alive' : 'expired';
  }

  close(): void {
    this.#file?.close();
    this.#file = undefined;
  }

  #read(nowMs: number): ProcessRecord | undefined {
    if (nowMs >= this.#nextCheckMs) {
      this.#nextCheckMs = nowMs + HEARTBEAT_MS_MAX;
      if (this.#file?.isDisplaced()) this.close();
      this.#file ??= ProcessFile.open(this.#store, this.#number);
    }
    const before = this.#record;
    const record = this.#file?.read();
    if (record === undefined || record.heartbeatMs === before?.heartbeatMs) return before;
    this.#record = record;
    this.#seenMs = this.#renewedMs = monotonicMs();
    this.#nextCheckMs = this.#seenMs + 2 * HEARTBEAT_MS_MAX;
    // The first record may be old. Count its age, or a process that runs for less than a lease would never
    // see one expire. A time in the future is from another clock, so it leaves the decision to the roster.
    if (before === undefined)
      this.#renewedMs = record.heartbeatMs <= this.#seenMs ? record.heartbeatMs : -Infinity;
    return record;
  }

  /** A lease that ends more than `leaseMs` from now dates from before the clock was set back, and is over. */
  #lease(leaseMs: number): LeaseState {
    const nowMs = Date.now();
    const state = this.#roster.leaseOf(this.#number, nowMs, nowMs + leaseMs + FROZEN_MS);
    // If this thread was paused, the lease may have been renewed beyond the range that was tested.
    return Math.abs(Date.now() - nowMs) < FROZEN_MS ? state : 'valid';
  }
}
