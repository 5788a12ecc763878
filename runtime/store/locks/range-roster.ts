/**
 * Implements the roster as exclusive locks on bytes far past the end of the store's file. The kernel releases
 * them when their thread exits. Readers test a range with a shared lock, so they do not mislead each other.
 *
 *   2^40   +--------------------------------------------------------------------------------+
 *          | the file as a whole (system-lock.ts), then the write lock (store-lock.ts)      |
 *   2^41   | threads: 2^16 bytes per process. The owner locks the first, any other thread   |
 *          | the next free one                                                              |
 *   2^48   | directories: 2^15 bytes per directory id. An owner locks that of its number    |
 *   2^50   | the users of lock pages (page-users.ts)                                        |
 *   2^52   | leases: 2^37 bytes per process, one per 32 ms since 1970. The housekeeper      |
 *          | locks the byte at which the lease ends                                         |
 *   2^53   +--------------------------------------------------------------------------------+
 */
import {
  type LeaseState,
  PROCESS_MAX,
  type ProcessRoster,
  TESTED_NUMBERS_MAX,
} from './process-roster.ts';
import { type ByteRange, isRangeLocked, tryLockRange, unlockRange } from './system-lock.ts';

const [THREADS_AT, THREAD_BYTES] = [2 ** 41, 2 ** 16];
const [DIRECTORIES_AT, DIRECTORY_BYTES, DIRECTORY_IDS] = [2 ** 48, 2 ** 15, 2 ** 32];
const [LEASES_AT, LEASE_BYTES, MS_PER_BYTE] = [2 ** 52, 2 ** 37, 32];

export class RangeRoster implements ProcessRoster {
  readonly #descriptor: number;
  /** The bytes that tryEnter() and attach() have locked, by process. They must never be tested. */
  readonly #locked = new Map<number, number[]>();
  #leaseByte: number | undefined;

  constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  tryEnter(process: number, directoryId: number): boolean {
    // Lock the directory's byte FIRST, so that a process that is listed has it.
    const hasEntered =
      this.#tryLock(process, DIRECTORIES_AT + directoryId * DIRECTORY_BYTES + process) &&
      this.#tryLock(process, threadsOf(process));
    if (!hasEntered) this.leave(process);
    return hasEntered;
  }

  leave(process: number): void {
    const bytes = this.#locked.get(process) ?? [];
    this.#locked.delete(process);
    for (const byte of bytes.reverse()) unlockRange(this.#descriptor, [byte, 1]);
  }

  attach(process: number): boolean {
    const owner = threadsOf(process);
    for (let thread = 1; thread < THREAD_BYTES; thread++) {
      const hasByte = this.#tryLock(process, owner + thread);
      // Test the owner AFTER locking, so that the process has been alive without a gap.
      if (!this.#isLocked(owner, owner + 1)) break;
      if (hasByte) return true;
    }
    this.leave(process);
    return false;
  }

  isAlive(process: number): boolean {
    return this.#isAnyAlive(process, process + 1);
  }

  list(): number[] {
    const search = (from: number, end: number): number[] => {
      if (end - from <= TESTED_NUMBERS_MAX && !this.#isAnyAlive(from, end)) return [];
      if (end - from === 1) return [from];
      const middle = (from + end) >>> 1;
      return [...search(from, middle), ...search(middle, end)];
    };
    return search(1, PROCESS_MAX + 1);
  }

  hasOtherDirectory(directoryId: number): boolean {
    const at = (id: number): number => DIRECTORIES_AT + id * DIRECTORY_BYTES;
    return (
      this.#isLocked(at(0), at(directoryId)) ||
      this.#isLocked(at(directoryId + 1), at(DIRECTORY_IDS))
    );
  }

  tryRenew(process: number, untilMs: number): boolean {
    const byte = leaseByteOf(process, untilMs);
    if (byte === this.#leaseByte) return true;
    let isRenewed = false;
    try {
      isRenewed = tryLockRange(this.#descriptor, [byte, 1]);
    } finally {
      // Release the old lease AFTER taking the new one. If that has failed, the old one would mislead.
      this.#releaseLease();
    }
    if (isRenewed) this.#leaseByte = byte;
    return isRenewed;
  }

  leaseOf(process: number, fromMs: number, toMs: number): LeaseState {
    const first = LEASES_AT + process * LEASE_BYTES;
    if (!this.#isLocked(first, first + LEASE_BYTES)) return 'unknown';
    const isValid = this.#isLocked(leaseByteOf(process, fromMs), leaseByteOf(process, toMs) + 1);
    return isValid ? 'valid' : 'expired';
  }

  reset(): void {
    // Locks do not outlive their holders.
  }

  close(): void {
    this.#releaseLease();
    for (const process of [...this.#locked.keys()].reverse()) this.leave(process);
  }

  #releaseLease(): void {
    const byte = this.#leaseByte;
    this.#leaseByte = undefined;
    if (byte !== undefined) unlockRange(this.#descriptor, [byte, 1]);
  }

  #tryLock(process: number, byte: number): boolean {
    if (!tryLockRange(this.#descriptor, [byte, 1])) return false;
    this.#locked.set(process, [...(this.#locked.get(process) ?? []), byte]);
    return true;
  }

  #isAnyAlive(from: number, end: number): boolean {
    for (const own of this.#locked.keys()) if (own >= from && own < end) return true;
    return this.#isLocked(threadsOf(from), threadsOf(end));
  }

  #isLocked(from: number, end: number): boolean {
    const range: ByteRange = [from, end - from];
    // A length of 0 would mean "to the end of the file".
    return end > from && isRangeLocked(this.#descriptor, range);
  }
}

function threadsOf(process: number): number {
  return THREADS_AT + process * THREAD_BYTES;
}

function leaseByteOf(process: number, ms: number): number {
  const index = Math.min(Math.max(0, Math.floor(ms / MS_PER_BYTE)), LEASE_BYTES - 1);
  return LEASES_AT + process * LEASE_BYTES + index;
}
