/** Counts the calls to a simulated disk, and makes some of them fail. */
import type { Random } from '../../../actors/simulation/random.ts';

const CALLS = [
  'open',
  'create',
  'rename',
  'remove',
  'syncFolder',
  'size',
  'read',
  'write',
  'sync',
  'truncate',
  'close',
] as const;

export type DiskCall = (typeof CALLS)[number];

/** The calls that can fail with each error code. A code that is not listed can occur in any call. */
const CALLS_BY_CODE: Readonly<Record<string, readonly DiskCall[]>> = {
  ENOSPC: ['create', 'rename', 'syncFolder', 'write', 'sync'],
  EDQUOT: ['create', 'rename', 'syncFolder', 'write', 'sync'],
  EFBIG: ['write'],
  EROFS: ['open', 'create', 'rename', 'remove', 'write'],
  EACCES: ['open', 'create', 'rename', 'remove', 'syncFolder'],
  EMFILE: ['open', 'create', 'syncFolder'],
  ENFILE: ['open', 'create', 'syncFolder'],
};

const NO_CALLS = Object.fromEntries(CALLS.map((call) => [call, 0])) as Record<DiskCall, number>;

export interface DiskFault {
  /** An error code such as `EIO`. */
  readonly code: string;
  /** Which of the eligible calls fails, counting from now. 1 is the next call. */
  readonly call: number;
  /** Whether all later eligible calls fail too. */
  readonly isPermanent?: boolean;
  /** The eligible calls. Defaults to the list in CALLS_BY_CODE. */
  readonly calls?: readonly DiskCall[];
}

export class DiskCalls {
  readonly counts = { ...NO_CALLS };
  /** The number of calls that have failed. */
  failures = 0;
  /** Files that were opened or created, and not closed. */
  openFiles = 0;
  /** If set, each write accepts only a random prefix of its bytes. */
  shortWrites: Random | undefined;
  /** Runs before each call. It may copy the disk. If it throws, the call throws that error. */
  before: ((call: DiskCall) => void) | undefined;
  #fault: DiskFault | undefined;
  #callsToFault = 0;

  /** Schedules a fault, replacing any earlier one. */
  fail(fault: DiskFault): void {
    this.#fault = fault;
    this.#callsToFault = fault.call;
  }

  /** Called at the start of every disk call. If the call is to fail, runs `spoil` and throws. */
  enter(call: DiskCall, spoil?: () => void): void {
    this.before?.(call);
    this.counts[call]++;
    if (this.#fault === undefined) return;
    const { code, isPermanent = false, calls = CALLS_BY_CODE[code] ?? CALLS } = this.#fault;
    if (!calls.includes(call) || --this.#callsToFault > 0) return;
    if (!isPermanent) this.#fault = undefined;
    this.failures++;
    spoil?.();
    const syscall = call === 'sync' ? 'fdatasync' : call;
    throw Object.assign(new Error(`${code}: simulated, ${call}`), { code, syscall });
  }
}
