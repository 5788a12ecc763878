/**
 * Retains the parts of the log from which this thread's iterators read: tables in the file
 * (protocol.md#tables-in-the-file), and values that are only in the log (protocol.md#references).
 *
 * An iterator need not be closed, so its pin is a lease that each step renews. The thread that trims decides
 * whether the lease has expired (lowestIteratorPin() in pins.ts), because this thread may be blocked.
 */
import { sharedMs } from '../../../shared-memory/real-time.ts';
import type { ThreadIndex } from '../../../shared-memory/thread-table.ts';
import type { IteratorLease } from '../../../shared-memory/view-table.ts';
import type { CheckpointIndex } from '../base/checkpoint-index.ts';
import type { TableFile, TablePin } from '../base/table-bytes.ts';
import { lowestReferenceIn } from '../playback/checkpoints-in-log.ts';
import { isLeaseValid, type LogClient, type Position } from '../records/log.ts';

/** A lease is renewed at most this often, so that a step costs no write to shared memory. */
const RENEW_MS = 10;

/** The lease that the iterators with one pin share. It must not refer to the pin. */
interface TableLease extends IteratorLease {
  iterators: number;
  /** When the lease was last renewed, by this thread's clock. */
  renewedMs: number;
}

export class IteratorPins {
  /**
   * A lease lasts for `ms`, and then until the log has grown by `bytes` plus the size of `checkpoints`
   * checkpoints. docs/operations/memory.md states these values. Only tests change them.
   */
  term = { ms: 5000, bytes: 64 * 2 ** 20, checkpoints: 4 };
  readonly #client: LogClient;
  readonly #thread: ThreadIndex;
  readonly #pins = new WeakMap<TableFile, TablePin>();
  /** The leases from which the published lease was computed. */
  readonly #leases = new Set<TableLease>();
  /** The views refer to no value below `start`. All iterators share `pin` until that position rises. */
  #values: { readonly start: Position; pin?: TablePin } = { start: 0 };
  /** Once its view has moved on, only iterators refer to a pin. */
  readonly #collected = new FinalizationRegistry<TableLease>((lease) => this.#end(lease));
  #isClosed = false;

  constructor(client: LogClient, thread: ThreadIndex) {
    this.#client = client;
    this.#thread = thread;
  }

  pinOf(file: TableFile): TablePin {
    return this.#pins.getOrInsertComputed(file, () => this.newPin(file.start));
  }

  /** Returns the pin for the values to which this thread's views refer now. */
  pinOfValues(): TablePin {
    this.#raiseValues(this.#client.memory.sequencer.trimMark());
    return (this.#values.pin ??= this.newPin(this.#values.start));
  }

  /** Call when the views have played a checkpoint record. */
  onCheckpoint({ limit, sections }: CheckpointIndex): void {
    this.#raiseValues(Math.min(limit, lowestReferenceIn(sections)));
  }

  newPin(start: Position): TablePin {
    const lease = { start, endMs: 0, endBytes: 0, iterators: 0, renewedMs: -Infinity };
    // Other processes retain the log only for a process whose heartbeats arrive.
    if (this.#client.memory.sizes.isShared && !this.#isClosed) this.#client.startJournal();
    const pin = {
      add: () => {
        if (lease.iterators++ === 0) this.#renew(lease);
      },
      renew: () => {
        if (this.#client.context.now() >= lease.renewedMs + RENEW_MS) this.#renew(lease);
      },
      remove: () => {
        if (--lease.iterators === 0) this.#end(lease);
      },
    };
    this.#collected.register(pin, lease);
    return pin;
  }

  /** Call periodically. Ends the leases that are no longer valid, which may hide the valid ones. */
  maintain(): void {
    if (this.#leases.size > 1) this.#publish();
  }

  close(): void {
    this.#leases.clear();
    this.#publish();
    this.#isClosed = true;
  }

  #raiseValues(start: Position): void {
    if (start > this.#values.start) this.#values = { start };
  }

  #renew(lease: TableLease): void {
    const { context, memory } = this.#client;
    const { ms, bytes, checkpoints } = this.term;
    lease.renewedMs = context.now();
    lease.endMs = Math.ceil(sharedMs() + RENEW_MS + ms);
    lease.endBytes = memory.usage.total() + bytes + checkpoints * memory.views.stateBytes();
    this.#leases.add(lease);
    this.#publish();
  }

  #end(lease: TableLease): void {
    if (this.#leases.delete(lease)) this.#publish();
  }

  /** Publishes one lease that includes all valid leases. */
  #publish(): void {
    // Once this thread has left the log, another thread may have its index.
    if (this.#isClosed || this.#client.pins.isClosed) return;
    const { memory } = this.#client;
    const all = { start: Infinity, endMs: 0, endBytes: 0 };
    for (const lease of this.#leases) {
      if (isLeaseValid(memory, lease)) {
        all.start = Math.min(all.start, lease.start);
        all.endMs = Math.max(all.endMs, lease.endMs);
        all.endBytes = Math.max(all.endBytes, lease.endBytes);
      } else this.#leases.delete(lease);
    }
    memory.views.setLease(this.#thread, all);
  }
}
