/**
 * Detects that the thread writing a checkpoint has stalled, for example because its event loop is blocked.
 */
import { AdvisoryLock } from '../../../shared-memory/view-table.ts';
import type { LogClient } from '../records/log.ts';

/** How long the writer may miss heartbeats. A large state adds time, since it may be encoded in one step. */
const SILENT_MS = 200;
/** The assumed speed of that encoding. */
const BYTES_PER_MS = 20_000;

export class WriterWatch {
  readonly #client: LogClient;
  #lastObserved = { writer: 0, beats: 0, ms: 0 };
  /** Scales the timeout, and doubles with each takeover in a row so that an overloaded machine can finish. */
  #factor = 1;

  constructor(client: LogClient) {
    this.#client = client;
  }

  /**
   * The incarnation of the live thread of this process that is writing a checkpoint, or 0 if there is none.
   */
  get incarnation(): number {
    const { memory, membership } = this.#client;
    const writer = memory.views.owner(AdvisoryLock.CHECKPOINT);
    return writer !== 0 && membership.lives(writer) ? writer : 0;
  }

  /** Polls the heartbeat. Returns true if it has been silent too long for a checkpoint of about `bytes`. */
  isBlocked(bytes: number): boolean {
    const { context, memory } = this.#client;
    const observed = {
      writer: this.incarnation,
      beats: memory.views.checkpointBeats(),
      ms: context.now(),
    };
    if (observed.writer === 0) this.#factor = 1;
    if (
      observed.writer !== this.#lastObserved.writer ||
      observed.beats !== this.#lastObserved.beats
    )
      this.#lastObserved = observed;
    if (
      observed.writer === 0 ||
      observed.ms - this.#lastObserved.ms <= this.#factor * (SILENT_MS + bytes / BYTES_PER_MS)
    )
      return false;
    this.#factor *= 2;
    return true;
  }
}
