/**
 * Applies `logBytes` to the entries of `log.append`. Changes of objects are limited in runtime/objects/
 * instead. Checkpoints and internal entries are exempt.
 */
import { TangoError } from '../../common/tango-error.ts';
import { failedDiskError } from './disk-error.ts';
import type { LogAccess } from './log-access.ts';
import type { Position } from './log-entry.ts';
import { describeSizes, TRIM_HINT } from './log-space.ts';
import { PositionReader } from './position-reader.ts';

/** The fraction of the bytes and positions that `log.append` may use. The rest is reserved for objects. */
export const APPEND_SHARE = 15 / 16;

export class AppendLimit {
  readonly #client: LogAccess;
  /** The bytes that this thread may append before it checks the shared usage again. */
  #credit = 0;
  /** The position from which usage is counted. Every position below it is trimmed or junk. */
  #start: Position = 0;

  constructor(client: LogAccess) {
    this.#client = client;
  }

  /** Returns the error for an entry of `bytes` that would exceed the limit, and otherwise undefined. */
  errorIfExceeded(bytes: number): TangoError | undefined {
    this.#credit -= bytes;
    if (this.#credit >= 0) return undefined;
    this.#start = Math.max(this.#start, this.#client.memory.sequencer.trimMark());
    if (this.#tryRenew(bytes) || (this.#skipTrimmed() && this.#tryRenew(bytes))) return undefined;
    return failedDiskError(this.#client) ?? this.#limitError(bytes);
  }

  #limitError(bytes: number): TangoError {
    const { space } = this.#client;
    const [max, used] = [this.#bytesMax(), this.#used()];
    const sizes =
      used + bytes > max
        ? `${describeSizes(bytes, used, max)} (log.append may use 15/16 of the limit)`
        : `positions=${this.#client.tail() - this.#start}, max=${this.#positionsMax()}`;
    const text = `the log has reached its limit, ${space.describeLimit()}: ${sizes}`;
    return new TangoError('ERR_LOG_FULL', `${text}; ${TRIM_HINT}, or ${space.adviceOnLimit()}`);
  }

  /** Returns true if an entry of `bytes` is known to fit, without checking the shared usage. */
  tryUseCredit(bytes: number): boolean {
    if (this.#credit < bytes) return false;
    this.#credit -= bytes;
    return true;
  }

  /** Grants new credit if an entry of `bytes` fits within the limit, and returns whether it does. */
  #tryRenew(bytes: number): boolean {
    const { memory } = this.#client;
    const left = this.#bytesMax() - this.#used() - bytes;
    const isAllowed = left >= 0 && memory.sequencer.tail() - this.#start < this.#positionsMax();
    this.#credit = isAllowed ? Math.min(left, memory.usage.step) : 0;
    return isAllowed;
  }

  #used(): number {
    const { space } = this.#client;
    return space.used(this.#start) + space.inFlight;
  }

  #bytesMax(): number {
    return Math.floor(this.#client.space.limit * APPEND_SHARE);
  }

  #positionsMax(): number {
    return Math.ceil(this.#client.space.positionsMax * APPEND_SHARE);
  }

  /**
   * Advances #start past junk and past positions that `log.trim` has removed, so that they do not count
   * against the limit. Returns true if #start has moved.
   */
  #skipTrimmed(): boolean {
    const { sequencer } = this.#client.memory;
    const [reader, before, tail] = [
      new PositionReader(this.#client),
      this.#start,
      this.#client.tail(),
    ];
    try {
      for (
        ;
        this.#start < tail;
        this.#start = Math.max(this.#client.after(this.#start), sequencer.trimMark())
      ) {
        const found = reader.at(this.#start);
        if (found !== 'trimmed' && found !== 'junk') break;
      }
    } catch (error) {
      // Stop at a lost or damaged position: it counts against the limit like an entry.
      if (!(error instanceof TangoError)) throw error;
    }
    return this.#start > before;
  }
}
