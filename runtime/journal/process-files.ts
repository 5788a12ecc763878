/**
 * The files through which the processes that share a store know of each other:
 *
 *     processes/write-lock   locked exclusively by the thread that is writing to the store
 *     processes/0, 1, …      one file for each process, which holds its ProcessRecord
 *
 * Every thread of a process locks that process's file in shared mode, so the file is unlocked only when none
 * of them can append any more. A new process takes over an unlocked file. The files are never deleted, so
 * opening needs no free disk space unless all of them are locked. Their contents mean nothing while unlocked,
 * and are never synced.
 *
 * A file holds a checksum (32 bit), a length (32 bit), and the record as JSON.
 */
import { closeSync, existsSync, openSync, readSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import type { LivenessReport } from '../../shared-memory/process-table.ts';
import { unlessMissing } from './disk-folder.ts';
import { tryLockDescriptor, unlockDescriptor } from './system-lock.ts';

export const PROCESSES_NAME = 'processes';
export const WRITE_LOCK_NAME = join(PROCESSES_NAME, 'write-lock');
/** The longest interval between two heartbeats of a process. */
export const HEARTBEAT_MS_MAX = 250;
/** A process without a heartbeat for this long is reported as frozen. */
export const FROZEN_MS = 4 * HEARTBEAT_MS_MAX;

const [CHECKSUM_AT, LENGTH_AT, TEXT_AT] = [0, 4, 8];
/** Enough for a report of the most threads that a process can have. */
const RECORD_BYTES_MAX = 32 * 1024;
const READS_MAX = 100;
const buffer = Buffer.alloc(RECORD_BYTES_MAX);

/** What a process publishes about itself. */
export interface ProcessRecord {
  /** The process number, which is the high part of its threads' incarnations. */
  readonly process: number;
  readonly pid: number;
  /** When the process opened the store, and when it wrote this record, according to Date.now(). */
  readonly openedAt: number;
  readonly writtenAt: number;
  /** Changes with every record. */
  readonly heartbeat: number;
  /** Other processes may release what this process holds if its record stays unchanged for this long. */
  readonly leaseMs: number;
  /** The process no longer reads positions below this mark. */
  readonly trimMark: number;
  /** Whether a thread of the process has been holding the write lock for long. */
  readonly blocksWriters: boolean;
  readonly threads?: LivenessReport | undefined;
}

/** A process that has a store open with `processes: true`: an element of `tango.stats().processes`. */
export interface ProcessStats {
  /** The process id. A process in another container has the id that it has there. */
  readonly pid: number;
  /** The number that the store has given the process. It is unique among the processes that are listed. */
  readonly process: number;
  /** When the process opened the store, in milliseconds since the epoch. */
  readonly openedAt: number;
  /** Whether the process has shown no sign of life for a second, for example because it was stopped. */
  readonly isFrozen: boolean;
}

export function processFilePath(directory: string, index: number): string {
  return join(directory, PROCESSES_NAME, `${index}`);
}

/** Returns whether the store has ever been opened with `processes: true`. */
export function hasProcessFiles(directory: string): boolean {
  return existsSync(join(directory, PROCESSES_NAME));
}

/** One process's file, opened without a lock. */
export class ProcessFile {
  readonly #descriptor: number;
  readonly #isWritable: boolean;
  #checksum: number | undefined;
  #record: ProcessRecord | undefined;

  private constructor(descriptor: number, isWritable: boolean) {
    this.#descriptor = descriptor;
    this.#isWritable = isWritable;
  }

  /** Opens the file with this index, or returns undefined if there is none. */
  static open(directory: string, index: number): ProcessFile | undefined {
    const path = processFilePath(directory, index);
    if (!existsSync(path)) return undefined;
    try {
      return unlessMissing(() => new ProcessFile(openSync(path, 'r+'), true));
    } catch {
      return unlessMissing(() => new ProcessFile(openSync(path, 'r'), false));
    }
  }

  /** Invalidates the record of a dead process, so that it is not listed once its file is taken over. */
  static erase(directory: string, index: number): void {
    const file = ProcessFile.open(directory, index);
    if (file === undefined) return;
    try {
      if (file.read() !== undefined)
        writeSync(file.#descriptor, new Uint8Array(TEXT_AT), 0, TEXT_AT, 0);
    } finally {
      file.close();
    }
  }

  /** Returns the record. While a write is in progress, returns the record of the last call, if any. */
  read(): ProcessRecord | undefined {
    const count = readSync(this.#descriptor, buffer, 0, buffer.length, 0);
    const checksum = buffer.readUInt32LE(CHECKSUM_AT);
    const end = TEXT_AT + buffer.readUInt32LE(LENGTH_AT);
    if (count < TEXT_AT || end > count || checksum === this.#checksum) return this.#record;
    if (crc32(buffer.subarray(LENGTH_AT, end)) !== checksum) return this.#record;
    this.#checksum = checksum;
    this.#record = JSON.parse(buffer.toString('utf8', TEXT_AT, end)) as ProcessRecord;
    return this.#record;
  }

  /** Like read(), but reads again if it meets a write before it has returned any record. */
  readSettled(): ProcessRecord | undefined {
    for (let reads = 1; reads < READS_MAX && this.read() === undefined; ) reads++;
    return this.#record;
  }

  write(record: ProcessRecord): void {
    const length = buffer.write(JSON.stringify(record), TEXT_AT);
    buffer.writeUInt32LE(length, LENGTH_AT);
    buffer.writeUInt32LE(crc32(buffer.subarray(LENGTH_AT, TEXT_AT + length)), CHECKSUM_AT);
    for (let at = 0; at < TEXT_AT + length; ) {
      at += writeSync(this.#descriptor, buffer, at, TEXT_AT + length - at, at);
    }
  }

  /**
   * Returns false if the process of the record that was read BEFORE this call has exited or closed the log.
   * It may return true for such a process while another thread makes the same check. Without write
   * permission the lock cannot be tested, and a process counts as alive while it writes heartbeats.
   */
  isInUse(): boolean {
    if (!this.#isWritable) return this.#record !== undefined && !isFrozen(this.#record);
    if (!tryLockDescriptor(this.#descriptor)) return true;
    unlockDescriptor(this.#descriptor);
    return false;
  }

  close(): void {
    closeSync(this.#descriptor);
  }
}

/** Returns the records of the processes that have the store open, in the order in which they opened it. */
export function listProcesses(directory: string): ProcessRecord[] {
  const records: ProcessRecord[] = [];
  for (let index = 0; ; index++) {
    const file = ProcessFile.open(directory, index);
    if (file === undefined) return records.sort((a, b) => a.openedAt - b.openedAt);
    try {
      const record = file.readSettled();
      if (record !== undefined && file.isInUse()) records.push(record);
    } finally {
      file.close();
    }
  }
}

/** Returns true if the process has missed its heartbeats. It uses the wall clock, so it is only a hint. */
export function isFrozen({ writtenAt }: ProcessRecord): boolean {
  return Date.now() - writtenAt > FROZEN_MS;
}

export function statsOf(record: ProcessRecord): ProcessStats {
  const { pid, process, openedAt } = record;
  return { pid, process, openedAt, isFrozen: isFrozen(record) };
}
