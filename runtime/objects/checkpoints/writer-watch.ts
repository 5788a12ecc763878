/**
 * Notices that the thread that writes a checkpoint has stopped, for example because its event loop is
 * blocked.
 */
import { Right } from '../../../shared-memory/view-table.ts';
import type { LogClient } from '../records/log.ts';

/**
 * How long the writer may show no heartbeat, and longer for a large state: one may be encoded in one step.
 */
const SILENT_MS = 200;
const BYTES_PER_MS = 20_000;

export class WriterWatch {
  readonly #client: LogClient;
  #seen = { writer: 0, beats: 0, ms: 0 };
  /** Doubles with each takeover in a row: on an overloaded machine, no checkpoint would end otherwise. */
  #factor = 1;

  constructor(client: LogClient) {
    this.#client = client;
  }

  /** The thread of this process that writes a checkpoint; 0: none, or it has died. */
  get incarnation(): number {
    const { memory, membership } = this.#client;
    const writer = memory.views.owner(Right.CHECKPOINT);
    return writer !== 0 && membership.lives(writer) ? writer : 0;
  }

  /** Whether the writer of a checkpoint of about `bytes` has been silent for too long since earlier calls. */
  isBlocked(bytes: number): boolean {
    const { context, memory } = this.#client;
    const now = {
      writer: this.incarnation,
      beats: memory.views.checkpointBeats(),
      ms: context.now(),
    };
    if (now.writer === 0) this.#factor = 1;
    if (now.writer !== this.#seen.writer || now.beats !== this.#seen.beats) this.#seen = now;
    if (
      now.writer === 0 ||
      now.ms - this.#seen.ms <= this.#factor * (SILENT_MS + bytes / BYTES_PER_MS)
    )
      return false;
    this.#factor *= 2;
    return true;
  }
}
