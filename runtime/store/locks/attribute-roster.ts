/**
 * Implements the roster as extended attributes of the store's file, for macOS, where the addon cannot lock
 * ranges. Each value consists of 64-bit floats:
 *
 *     user.tangolog.N         the pid and the directory id of process N
 *     user.tangolog.N.lease   when its lease ends
 *
 * A process is alive while its attribute and its pid exist. macOS has no pid namespaces. If a pid outlives
 * the log's owner, or is reused, the process counts as frozen, and its lease expires.
 */
import { isRunning } from '../../../actors/socket-file.ts';
import type { SystemLocks } from './lock-addon.ts';
import { type LeaseState, NO_JOINING, type ProcessRoster } from './process-roster.ts';
import { addon } from './system-lock.ts';

const PREFIX = 'user.tangolog.';
const LEASE_SUFFIX = '.lease';
/** Listing fails with ERANGE if an attribute is added meanwhile. */
const LISTINGS_MAX = 100;

export class AttributeRoster implements ProcessRoster {
  readonly #descriptor: number;
  readonly #entered = new Set<number>();

  constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  tryEnter(number: number, directoryId: number): boolean {
    // Processes enter one at a time, so no other process takes a number while its attributes are removed.
    for (const other of this.#numbers()) if (!this.isAlive(other)) this.#remove(other);
    this.#set(`${number}`, [process.pid, directoryId]);
    this.#entered.add(number);
    return true;
  }

  leave(number: number): void {
    if (this.#entered.delete(number)) this.#remove(number);
  }

  attach(number: number): boolean {
    return this.#get(`${number}`)?.[0] === process.pid;
  }

  isAlive(number: number): boolean {
    const pid = this.#get(`${number}`)?.[0];
    return pid !== undefined && isRunning(pid);
  }

  list(): number[] {
    return this.#numbers().filter((number) => number !== NO_JOINING && this.isAlive(number));
  }

  hasOtherDirectory(directoryId: number): boolean {
    const ids = this.list().map((number) => this.#get(`${number}`)?.[1] ?? directoryId);
    return ids.some((id) => id !== directoryId);
  }

  tryRenew(number: number, untilMs: number): boolean {
    try {
      this.#set(number + LEASE_SUFFIX, [untilMs]);
      return true;
    } catch {
      // The old lease would mislead.
      this.#removeAttribute(number + LEASE_SUFFIX);
      return false;
    }
  }

  leaseOf(number: number, fromMs: number, toMs: number): LeaseState {
    const untilMs = this.#get(number + LEASE_SUFFIX)?.[0];
    if (untilMs === undefined) return 'unknown';
    return untilMs >= fromMs && untilMs <= toMs ? 'valid' : 'expired';
  }

  reset(): void {
    for (const number of this.#numbers()) this.#remove(number);
  }

  close(): void {
    for (const number of [...this.#entered].reverse()) this.leave(number);
  }

  /** Returns the numbers that have any attribute, in ascending order. */
  #numbers(): number[] {
    for (let listings = 1; ; listings++) {
      try {
        const names = call('flistxattr', (system) => system.listAttrsSync(this.#descriptor));
        const own = names.filter((name) => name.startsWith(PREFIX));
        const numbers = own.map((name) => Number.parseInt(name.slice(PREFIX.length), 10));
        return [...new Set(numbers)].sort((a, b) => a - b);
      } catch (error) {
        const isRace = (error as NodeJS.ErrnoException).code === 'ERANGE';
        if (!isRace || listings === LISTINGS_MAX) throw error;
      }
    }
  }

  #get(name: string): Float64Array | undefined {
    try {
      const value = call('fgetxattr', (system) =>
        system.getAttrSync(this.#descriptor, PREFIX + name),
      );
      return value === null ? undefined : new Float64Array(value);
    } catch (error) {
      if (isMissing(error)) return undefined;
      throw error;
    }
  }

  #set(name: string, values: readonly number[]): void {
    const { buffer } = Float64Array.from(values);
    call('fsetxattr', (system) =>
      system.setAttrSync(this.#descriptor, PREFIX + name, buffer, 0, buffer.byteLength),
    );
  }

  #remove(number: number): void {
    this.#removeAttribute(`${number}`);
    this.#removeAttribute(number + LEASE_SUFFIX);
  }

  #removeAttribute(name: string): void {
    try {
      call('fremovexattr', (system) => system.removeAttrSync(this.#descriptor, PREFIX + name));
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
  }
}

/** Calls the addon, whose errors lack the `syscall` field by which callers recognize a system error. */
function call<T>(syscall: string, action: (system: SystemLocks) => T): T {
  try {
    return action(addon());
  } catch (error) {
    throw Object.assign(error as Error, { syscall });
  }
}

/** If an attribute is removed while it is read, the addon passes on ENOATTR (93), which libuv cannot name. */
function isMissing(error: unknown): boolean {
  return /^(ENODATA|Unknown system error -93)$/.test((error as NodeJS.ErrnoException).code ?? '');
}
