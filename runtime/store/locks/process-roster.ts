/**
 * The roster says which processes have a shared store open, and until when their leases last. It is attached
 * to the store's file itself, so it is the same through every link, and deleting or damaging another file
 * does not affect it. Using it opens no file.
 *
 * There are two implementations: range-roster.ts, and attribute-roster.ts for macOS.
 */

/** The highest process number. It leaves 67 million incarnations for opens without `processes: true`. */
export const PROCESS_MAX = 2 ** 15 - 2 ** 10;
/**
 * A number that no process has. While it is in the roster, no process may join, because the first process is
 * still recovering the store, or because the store is being migrated.
 */
export const NO_JOINING = 0;
/**
 * The most process numbers that are tested at once. A thread that is frozen during a test blocks the numbers,
 * so a new process may have to skip that many. It must be well below half of PROCESS_MAX, as numbers wrap.
 */
export const TESTED_NUMBERS_MAX = 2 ** 12;

/** 'unknown' means that no thread of the process is renewing a lease. */
export type LeaseState = 'valid' | 'expired' | 'unknown';

/** One descriptor's access to the roster. A call that fails throws a system error or ERR_UNSUPPORTED. */
export interface ProcessRoster {
  /**
   * Enters a process, for the log's owner. Returns false if the caller has to try again.
   * @param directoryId Identifies the directory through which the process has opened the store.
   */
  tryEnter(process: number, directoryId: number): boolean;
  /** Undoes tryEnter(). */
  leave(process: number): void;
  /** Adds the calling thread to a process. Returns false if the owner of that process has left. */
  attach(process: number): boolean;
  /** Returns true if the process has entered, and may still append. */
  isAlive(process: number): boolean;
  /** Returns the numbers of the live processes, without NO_JOINING. */
  list(): number[];
  /** Returns true if a process has entered with another directory id. Call it BEFORE entering. */
  hasOtherDirectory(directoryId: number): boolean;
  /** Lets the lease of this process end at `untilMs`, a Date.now() time. Returns false if that has failed. */
  tryRenew(process: number, untilMs: number): boolean;
  /** Returns the state of another process's lease. A lease counts only if it ends within the two times. */
  leaseOf(process: number, fromMs: number, toMs: number): LeaseState;
  /** Removes what earlier runs have left. Call it only with an exclusive lock on the store. */
  reset(): void;
  /** Undoes all calls on this object. Call it BEFORE closing the descriptor. */
  close(): void;
}
