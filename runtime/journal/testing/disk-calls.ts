/** Counts the calls to a simulated disk, and makes some of them fail. */
import type { Random } from '../../../actors/testing/simulation/random.ts';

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

/** The calls that a system lets fail for such a reason; any call for one that is not here. */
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
  /** Such as `EIO`. */
  readonly code: string;
  /** Which call fails, of those that can and from now on; 1 is the next. */
  readonly call: number;
  /** Whether all such calls fail from there on, and not the one alone. */
  readonly isLasting?: boolean;
  /** The calls that can fail. By default all that a system lets fail with this code. */
  readonly calls?: readonly DiskCall[];
}

export class DiskCalls {
  readonly counts = { ...NO_CALLS };
  /** How many have failed. */
  failures = 0;
  /** Files that were opened or created, and not closed. */
  openFiles = 0;
  /** Writes take a part of what they are given if this is set, and all of it otherwise. */
  shortWrites: Random | undefined;
  /** Runs before each call. The disk may be copied here; what it throws, the caller gets. */
  before: ((call: DiskCall) => void) | undefined;
  #fault: DiskFault | undefined;
  #callsToFault = 0;

  /** Takes the place of the fault before. */
  fail(fault: DiskFault): void {
    this.#fault = fault;
    this.#callsToFault = fault.call;
  }

  /** Every call begins here, and ends here if it fails, after `spoil`. */
  enter(call: DiskCall, spoil?: () => void): void {
    this.before?.(call);
    this.counts[call]++;
    if (this.#fault === undefined) return;
    const { code, isLasting = false, calls = CALLS_BY_CODE[code] ?? CALLS } = this.#fault;
    if (!calls.includes(call) || --this.#callsToFault > 0) return;
    if (!isLasting) this.#fault = undefined;
    this.failures++;
    spoil?.();
    const syscall = call === 'sync' ? 'fdatasync' : call;
    throw Object.assign(new Error(`${code}: simulated, ${call}`), { code, syscall });
  }
}
