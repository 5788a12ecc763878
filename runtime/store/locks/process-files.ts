/**
 * The files in which the processes that share a store publish their records: `processes/N` belongs to the
 * process with the number N. The files are never synced.
 *
 * Only the roster (process-roster.ts) says whether a process is alive. A record adds details, and may be
 * missing, damaged or out of date at any time. A new process renames the file of a dead process, so opening
 * needs no free disk space unless all files are in use.
 *
 * A file holds a checksum (32 bit), a length (32 bit), and the record as JSON. The inode number of `log`
 * seeds the checksum, so a file that was copied from another store is invalid.
 */

import {
  closeSync,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { systemMs } from '../../../common/dates.ts';
import type { LivenessReport } from '../../../shared-memory/process-table.ts';
import { monotonicMs } from '../../../shared-memory/real-time.ts';
import { type FileIdentity, isSameFile, unlessMissing } from '../files/disk-folder.ts';
import { type Ownership, PRIVATE_MODE } from '../files/file-ownership.ts';
import { STORE_NAME } from '../files/file-system.ts';
import {
  adoptFile,
  inFolder,
  READ_FLAGS,
  removeUnusable,
  succeeds,
  WRITE_FLAGS,
} from '../files/side-files.ts';
import { AttributeRoster } from './attribute-roster.ts';
import type { PageName } from './page-users.ts';
import type { ProcessRoster } from './process-roster.ts';
import { RangeRoster } from './range-roster.ts';
import { hasByteRanges, isRangeLocked, wholeFile } from './system-lock.ts';

export const PROCESSES_NAME = 'processes';
/** The longest interval between two heartbeats of a process. */
export const HEARTBEAT_MS_MAX = 250;
/** A process without a heartbeat for this long is reported as frozen. */
export const FROZEN_MS = 4 * HEARTBEAT_MS_MAX;

const [CHECKSUM_AT, LENGTH_AT, TEXT_AT] = [0, 4, 8];
/** Enough for a report of the most threads that a process can have. */
const RECORD_BYTES_MAX = 32 * 1024;
const READS_MAX = 100;
const UNKNOWN_PID = 0;
const buffer = Buffer.alloc(RECORD_BYTES_MAX);

/** What a process publishes about itself. */
export interface ProcessRecord {
  /** The process number, which is the high part of its threads' incarnations. */
  readonly process: number;
  readonly pid: number;
  /** When the process opened the store, and when it wrote this record, according to Date.now(). */
  readonly openedAt: number;
  readonly writtenAt: number;
  /** When the process wrote this record, according to monotonicMs(). */
  readonly heartbeatMs: number;
  /** Other processes may release what this process holds if its record stays unchanged for this long. */
  readonly leaseMs: number;
  /** The process no longer reads positions below this mark. */
  readonly trimMark: number;
  /** See StoreProgress.vacuumMark(). Absent before the first vacuum. */
  readonly vacuumMark?: number | undefined;
  /** See SequencerMemory.backupStepAt(). Absent before the first step. */
  readonly backupStepAt?: number | undefined;
  /** Whether a thread of the process has been holding the write lock for long. */
  readonly blocksWriters: boolean;
  readonly threads?: LivenessReport | undefined;
  readonly page?: PageName | undefined;
}

/** A process that has a store open with `processes: true`: an element of `tango.stats().processes`. */
export interface ProcessStats {
  /**
   * The process id. A process in another container has the id that it has there. This field and `openedAt`
   * are 0 while the process's file in the store's directory cannot be read.
   */
  readonly pid: number;
  /** The number that the store has given the process. It is unique among the processes that are listed. */
  readonly process: number;
  /** When the process opened the store, in milliseconds since the epoch. */
  readonly openedAt: number;
  /** Whether the process has shown no sign of life for a second, for example because it was stopped. */
  readonly isFrozen: boolean;
}

/** A store's directory, and the identity of its file. */
interface Store {
  readonly directory: string;
  readonly file: FileIdentity;
}

export interface Clocks {
  readonly monotonicMs: () => number;
  readonly wallMs: () => number;
}

/** The clocks and files from which a thread learns about other processes. Tests can simulate them. */
export interface LivenessSources extends Clocks {
  readonly roster: Pick<ProcessRoster, 'isAlive' | 'list' | 'tryRenew' | 'leaseOf'>;
  /** See ProcessFile.open(). */
  openFile(process: number): Pick<ProcessFile, 'read' | 'isDisplaced' | 'close'> | undefined;
}

export const SYSTEM_CLOCKS: Clocks = { monotonicMs, wallMs: systemMs };

export function livenessSourcesOf(store: Store, roster: ProcessRoster): LivenessSources {
  return { ...SYSTEM_CLOCKS, roster, openFile: (process) => ProcessFile.open(store, process) };
}

export function processFilePath(directory: string, process: number): string {
  return join(directory, PROCESSES_NAME, `${process}`);
}

/** Returns the roster of the store whose file is open as `descriptor`. */
export function rosterOn(descriptor: number): ProcessRoster {
  return hasByteRanges(descriptor) ? new RangeRoster(descriptor) : new AttributeRoster(descriptor);
}

/** One process's file. */
export class ProcessFile {
  readonly #descriptor: number;
  readonly #path: string;
  readonly #process: number;
  readonly #seed: number;
  #checksum: number | undefined;
  #record: ProcessRecord | undefined;

  private constructor({ directory, file }: Store, process: number, flags: number) {
    this.#path = processFilePath(directory, process);
    this.#process = process;
    this.#seed = Number(BigInt.asUintN(32, file.ino));
    this.#descriptor = openSync(this.#path, flags, PRIVATE_MODE);
  }

  /** Opens a process's file for reading, or returns undefined if that fails for any reason. */
  static open(store: Store, process: number): ProcessFile | undefined {
    let file: ProcessFile | undefined;
    succeeds(() => (file = new ProcessFile(store, process, READ_FLAGS)));
    return file;
  }

  /** Opens this process's own file for writing, and creates it if necessary. Throws system errors. */
  static claim(store: Store, process: number, log: Ownership): ProcessFile {
    const file = inFolder(join(store.directory, PROCESSES_NAME), log, () => {
      try {
        return new ProcessFile(store, process, WRITE_FLAGS);
      } catch (error) {
        removeUnusable(processFilePath(store.directory, process), error);
        return new ProcessFile(store, process, WRITE_FLAGS);
      }
    });
    try {
      adoptFile(file.#descriptor, log);
      return file;
    } catch (error) {
      file.close();
      throw error;
    }
  }

  /** Renames a dead process's file, if there is one, for a new process. Only one caller may run at a time. */
  static reuse(directory: string, process: number, alive: ReadonlySet<number>): void {
    succeeds(() => {
      const dead = readdirSync(join(directory, PROCESSES_NAME), { withFileTypes: true })
        .filter((entry) => entry.isFile() && /^\d+$/.test(entry.name))
        .map(({ name }) => Number(name))
        .filter((number) => !alive.has(number));
      if (dead.length === 0 || dead.includes(process)) return;
      renameSync(processFilePath(directory, dead[0]), processFilePath(directory, process));
    });
  }

  /** Returns the record. If the file has no valid record, as during a write, returns the last one, if any. */
  read(): ProcessRecord | undefined {
    let count = 0;
    succeeds(() => (count = readSync(this.#descriptor, buffer, 0, buffer.length, 0)));
    const checksum = buffer.readUInt32LE(CHECKSUM_AT);
    const end = TEXT_AT + buffer.readUInt32LE(LENGTH_AT);
    if (count < TEXT_AT || end > count || checksum === this.#checksum) return this.#record;
    if (crc32(buffer.subarray(LENGTH_AT, end), this.#seed) !== checksum) return this.#record;
    this.#checksum = checksum;
    const record = JSON.parse(buffer.toString('utf8', TEXT_AT, end)) as ProcessRecord;
    if (record.process === this.#process) this.#record = record;
    return this.#record;
  }

  /** Like read(), but reads again if it meets a write before it has returned any record. */
  readSettled(): ProcessRecord | undefined {
    for (let reads = 1; reads < READS_MAX && this.read() === undefined;) reads++;
    return this.#record;
  }

  write(record: ProcessRecord): void {
    const end = TEXT_AT + buffer.write(JSON.stringify(record), TEXT_AT);
    buffer.writeUInt32LE(end - TEXT_AT, LENGTH_AT);
    buffer.writeUInt32LE(crc32(buffer.subarray(LENGTH_AT, end), this.#seed), CHECKSUM_AT);
    for (let at = 0; at < end;) at += writeSync(this.#descriptor, buffer, at, end - at, at);
  }

  /** Returns true if the file has been deleted or replaced. Returns false if that cannot be determined. */
  isDisplaced(): boolean {
    let isSame = true;
    succeeds(
      () => (isSame = isSameFile(this.#path, fstatSync(this.#descriptor, { bigint: true }))),
    );
    return !isSame;
  }

  close(): void {
    succeeds(() => closeSync(this.#descriptor));
  }
}

/** Returns the records of the processes that have the store open, in the order in which they opened it. */
export function listProcesses(directory: string): ProcessRecord[] {
  const log = unlessMissing(() => openSync(join(directory, STORE_NAME), 'r'));
  if (log === undefined) return [];
  try {
    // The roster means nothing if the store is locked exclusively. Attributes also outlive a restart of the
    // machine, and are copied with the file, so they mean nothing unless the store is locked.
    if (isRangeLocked(log, wholeFile(log))) return [];
    if (!hasByteRanges(log) && !isRangeLocked(log, wholeFile(log), true)) return [];
    return readProcesses({ directory, file: fstatSync(log, { bigint: true }) }, rosterOn(log));
  } finally {
    closeSync(log);
  }
}

/** Like listProcesses(), for a caller that shares the store. */
export function readProcesses(store: Store, roster: ProcessRoster): ProcessRecord[] {
  const records = roster.list().map((process) => {
    const file = ProcessFile.open(store, process);
    const record = file?.readSettled();
    file?.close();
    return record ?? unknownRecord(process);
  });
  return records.sort((a, b) => a.openedAt - b.openedAt);
}

/** Returns the process ids that are known. */
export function pidsOf(records: readonly ProcessRecord[]): number[] {
  return records.map(({ pid }) => pid).filter((pid) => pid !== UNKNOWN_PID);
}

function unknownRecord(process: number): ProcessRecord {
  const times = { openedAt: 0, writtenAt: SYSTEM_CLOCKS.wallMs(), heartbeatMs: 0, leaseMs: 0 };
  return { process, pid: UNKNOWN_PID, ...times, trimMark: 0, blocksWriters: false };
}

/** Returns true if the process has missed its heartbeats. It uses the wall clock, so it is only a hint. */
export function isFrozen({ writtenAt }: ProcessRecord): boolean {
  return SYSTEM_CLOCKS.wallMs() - writtenAt > FROZEN_MS;
}

export function statsOf(record: ProcessRecord): ProcessStats {
  const { pid, process, openedAt } = record;
  return { pid, process, openedAt, isFrozen: isFrozen(record) };
}
