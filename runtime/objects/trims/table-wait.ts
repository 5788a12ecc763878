/** Decides how long a trim waits for the views whose tables it removes (protocol.md#tables-in-the-file). */
import { FEED_WAIT_MS_MAX } from '../../../shared-memory/view-table.ts';
import { type LogClient, lowestHold, lowestTablePin, type Position } from '../records/log.ts';

/** How long an urgent trim waits for a thread without a hold. An idle thread polls twice in this time. */
const URGENT_WAIT_MS = 250;

export class TableWait {
  readonly #client: LogClient;
  readonly #position: Position;
  readonly #isUrgent: () => boolean;
  #endMs: number | undefined;
  #urgentEndMs: number | undefined;

  /** @param isUrgent Whether the wait delays changes or the next checkpoint. */
  constructor(client: LogClient, position: Position, isUrgent = (): boolean => false) {
    this.#client = client;
    this.#position = position;
    this.#isUrgent = isUrgent;
  }

  delaysTrim(): boolean {
    const { memory, context } = this.#client;
    if (this.#isHeld()) return !this.isOver();
    if (lowestTablePin(memory, false) >= this.#position || this.isOver()) return false;
    if (this.#isUrgent()) this.#urgentEndMs ??= context.now() + URGENT_WAIT_MS;
    return context.now() < (this.#urgentEndMs ?? Infinity);
  }

  /** Whether the time is up, or a hold would prevent the trim even after its thread has moved its pin. */
  isOver(): boolean {
    const client = this.#client;
    const nowMs = client.context.now();
    this.#endMs ??= nowMs + FEED_WAIT_MS_MAX;
    return nowMs >= this.#endMs || (this.#isHeld() && lowestHold(client.memory) < this.#position);
  }

  #isHeld(): boolean {
    return lowestTablePin(this.#client.memory, true) < this.#position;
  }
}
