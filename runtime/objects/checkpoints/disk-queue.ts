/**
 * Limits the bytes that a checkpoint leaves waiting for the disk, because durable changes wait behind them
 * (protocol.md#when-to-checkpoint). One half of the queue is written while the other half fills.
 *
 * Only the checkpoint's own entries count. A writer that saturates the disk always has more than the limit
 * waiting, so the checkpoint could otherwise append only one entry for each sync.
 */
import {
  type LogClient,
  type Position,
  type Procedure,
  untilDurableOrRejected,
} from '../records/log.ts';

const QUEUED_BYTES_MAX = 1024 * 1024;

export class DiskQueue {
  readonly #client: LogClient;
  /** A half is full once it has more bytes than this, so that another entry might not fit. */
  readonly #fullAbove: number;
  /** The bytes in the current half, and the position at which it has begun. */
  #bytes = 0;
  #start: Position = 0;

  constructor(client: LogClient, entryBytesMax: number) {
    this.#client = client;
    // A shared store syncs its file at each new segment. More syncs would only prolong the checkpoint.
    const { appendsLocally } = client.memory.capabilities;
    this.#fullAbove = appendsLocally ? QUEUED_BYTES_MAX / 2 - entryBytesMax : Infinity;
  }

  /** Call AFTER appending an entry. Returns once the queue has room for the next one. */
  *add(bytes: number): Procedure<void> {
    this.#bytes += bytes;
    // While the owner closes the log, this process has no change that could wait, but close() would.
    if (this.#bytes <= this.#fullAbove || this.#client.memory.threads.closed()) return;
    const previous = this.#start;
    [this.#bytes, this.#start] = [0, this.#client.tail()];
    yield* untilDurableOrRejected(this.#client, previous);
  }
}
