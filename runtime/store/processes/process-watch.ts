/**
 * Publishes this process's record, and reads the other processes' records (process-files.ts). It runs in the
 * housekeeper's thread, which never waits for a flush, so a slow disk does not make the process look frozen.
 *
 * Other processes release what this process holds once its lease has expired (process-liveness.ts). A frozen
 * process learns this from its own clock: it checks the lease while it holds the write lock, so a change that
 * relies on a lost application lock cannot follow that lock's release in the log.
 */

import { closeSync, fstatSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { assert } from '../../../shared-memory/assert.ts';
import type { LivenessReport, ProcessTable } from '../../../shared-memory/process-table.ts';
import type { StoreProgress } from '../../../shared-memory/store-progress.ts';
import type { LogAccess } from '../../log/log-access.ts';
import type { BackendTask } from '../../recovery/housekeeper.ts';
import { SessionSurvey } from '../../recovery/session-survey.ts';
import { isSameFile } from '../files/disk-folder.ts';
import { STORE_NAME } from '../files/file-system.ts';
import { succeeds } from '../files/side-files.ts';
import {
  type Clocks,
  HEARTBEAT_MS_MAX,
  type LivenessSources,
  livenessSourcesOf,
  ProcessFile,
  type ProcessRecord,
  rosterOn,
} from '../locks/process-files.ts';
import { replacedError } from '../locks/store-lock.ts';
import { ProcessLiveness, throwUnlessFileFailure } from './process-liveness.ts';
import type { SharedStoreLocation } from './store-access.ts';

const HEARTBEATS_PER_SESSION = 10;

type OwnProcess = Pick<SharedStoreLocation, 'process' | 'openedAt' | 'page'>;

/** The clocks and files of a ProcessWatch. */
export interface WatchAccess extends LivenessSources {
  /** Writes this process's record. Returns false on failure. */
  tryWrite(record: ProcessRecord): boolean;
  close(): void;
}

/** Returns this process's record for the current time. */
export function recordOf(
  clocks: Clocks,
  location: OwnProcess,
  sessionTimeoutMs: number,
  trimMark: number,
): ProcessRecord {
  return {
    process: location.process,
    pid: process.pid,
    openedAt: location.openedAt,
    writtenAt: clocks.wallMs(),
    heartbeatMs: clocks.monotonicMs(),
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
  let watch: ProcessWatch | undefined;
  let isClosed = false;
  const round = (): void => {
    if (isClosed) return;
    try {
      watch ??= new ProcessWatch(client, location, openWatchAccess(location));
      watch.round();
    } catch (error) {
      // The next round tries again. If the failure lasts, this process's lease expires.
      throwUnlessFileFailure(error);
    }
  };
  // The lease in the roster ends with the previous housekeeper, so renew it at once.
  round();
  return {
    everyMs: intervalMsOf(client.times.sessionTimeoutMs),
    round,
    close: () => {
      if (!isClosed) watch?.close();
      isClosed = true;
    },
  };
}

export class ProcessWatch {
  readonly #client: Pick<LogAccess, 'memory' | 'times'>;
  readonly #location: OwnProcess;
  readonly #access: WatchAccess;
  readonly #liveness: ProcessLiveness;
  readonly #table: ProcessTable;
  readonly #progress: StoreProgress;
  readonly #survey: SessionSurvey;
  /** The other processes that were in the roster. */
  readonly #others = new Set<number>();
  /**
   * The newest process and the trim mark when the roster was last listed. A process that has entered since
   * then has written nothing, and retains nothing below that mark.
   */
  #listedFor = { newest: -1, trimMark: -1 };
  #own: ProcessRecord | undefined;
  #nextSurveyMs = 0;
  /** The last value of StoreProgress.holding() (an acquisition of the write lock), and when it appeared. */
  #holding = { value: 0, sinceMs: 0 };
  /** Identifies the contents of the process table. */
  #published = '';

  constructor(
    client: Pick<LogAccess, 'memory' | 'times'>,
    location: OwnProcess,
    access: WatchAccess,
  ) {
    const { processes, storeProgress } = client.memory;
    assert(processes !== undefined && storeProgress !== undefined, 'the store must be shared');
    this.#client = client;
    this.#location = location;
    this.#access = access;
    this.#liveness = new ProcessLiveness(access);
    this.#table = processes;
    this.#progress = storeProgress;
    this.#survey = new SessionSurvey(client, intervalMsOf(client.times.sessionTimeoutMs));
  }

  /** Throws only if the store's own file fails. */
  round(): void {
    // Read the trim mark FIRST, and the roster last. A process that joins later has no lower trim mark.
    const trimMark = this.#client.memory.sequencer.trimMark();
    const newest = this.#table.newest();
    const own = this.#publishOwn(trimMark);
    if (newest !== this.#listedFor.newest || trimMark !== this.#listedFor.trimMark) {
      for (const number of this.#access.roster.list())
        if (number !== own.process) this.#others.add(number);
      this.#listedFor = { newest, trimMark };
    }
    const alive = new Map<number, LivenessReport | undefined>([[own.process, own.threads]]);
    let retainedFrom = trimMark;
    for (const number of this.#others) {
      const state = this.#liveness.stateOf(number);
      if (state === 'exited') this.#others.delete(number);
      if (state !== 'alive') continue;
      alive.set(number, this.#liveness.threadsOf(number));
      retainedFrom = Math.min(retainedFrom, this.#liveness.trimMarkOf(number));
      this.#progress.raiseVacuumMark(this.#liveness.vacuumMarkOf(number));
    }
    this.#progress.setRetainedFrom(retainedFrom);
    const text = JSON.stringify([newest, ...alive]);
    if (text !== this.#published) this.#table.setLiveProcesses(alive, newest);
    this.#published = text;
  }

  close(): void {
    this.#liveness.close();
    this.#access.close();
  }

  /** Publishes this process's record if it has changed, or if a heartbeat is due. Returns the record. */
  #publishOwn(trimMark: number): ProcessRecord {
    const access = this.#access;
    const before = this.#own;
    const { sessionTimeoutMs } = this.#client.times;
    const nowMs = access.monotonicMs();
    const threads = this.#report(nowMs);
    const blocksWriters = this.#blocksWriters(nowMs);
    const isSame =
      trimMark === before?.trimMark && JSON.stringify(threads) === JSON.stringify(before.threads);
    // Renew after half an interval, because the next round may be up to a whole interval away.
    if (isSame && nowMs < before.heartbeatMs + intervalMsOf(sessionTimeoutMs) / 2) return before;
    const record = {
      ...recordOf(access, this.#location, sessionTimeoutMs, trimMark),
      vacuumMark: this.#progress.vacuumMark() || undefined,
      backupStepAt: this.#client.memory.sequencer.backupStepAt() || undefined,
      blocksWriters,
      threads,
    };
    this.#own = record;
    const isRenewed = access.roster.tryRenew(record.process, record.writtenAt + record.leaseMs);
    // On a full disk, the record may fit only without the threads.
    const isWritten = access.tryWrite(record) || access.tryWrite({ ...record, threads: undefined });
    if (!isRenewed && !isWritten) return record;
    // Check AFTER the renewal: until then, other processes may have found that the lease was over.
    if (this.#table.isCutOff()) this.#survey.endAllSessions();
    this.#table.setSafeUntil(nowMs + record.leaseMs);
    return record;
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

/** Opens the store's file for a ProcessWatch. Throws if that fails. */
export function openWatchAccess(location: SharedStoreLocation): WatchAccess {
  const { descriptor, roster } = openLog(location);
  let file: ProcessFile | undefined;
  return {
    ...livenessSourcesOf(location, roster),
    tryWrite: (record) => {
      if (file?.isDisplaced()) {
        file.close();
        file = undefined;
      }
      const hasNotFailed = succeeds(() => {
        // If `log` is gone too, the directory is being deleted, or belongs to another store.
        if (!file && isSameFile(join(location.directory, STORE_NAME), location.file))
          file = ProcessFile.claim(location, location.process, fstatSync(descriptor));
        file?.write(record);
      });
      return hasNotFailed && file !== undefined;
    },
    close: () => {
      file?.close();
      roster.close();
      if (descriptor !== location.spareDescriptor) closeSync(descriptor);
    },
  };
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
