/** Decides how long a trim waits for the views whose tables it removes (protocol.md#tables-in-the-file). */
import { FEED_WAIT_MS_MAX } from '../../../shared-memory/view-table.ts';
import { lowestTablePin, type Position } from '../records/log.ts';
import type { CheckpointContext } from './state-encoder.ts';

/** How long an urgent trim waits for a thread without a hold. An idle thread polls twice in this time. */
const URGENT_WAIT_MS = 250;

type WaitContext = Pick<CheckpointContext, 'client' | 'lowestHold'>;

export class TableWait {
  readonly #context: WaitContext;
  readonly #position: Position;
  readonly #isUrgent: () => boolean;
  #endMs: number | undefined;
  #urgentEndMs: number | undefined;

  /** @param isUrgent Whether the wait delays changes or the next checkpoint. */
  constructor(context: WaitContext, position: Position, isUrgent = (): boolean => false) {
    this.#context = context;
    this.#position = position;
    this.#isUrgent = isUrgent;
  }

  delaysTrim(): boolean {
    const { memory, context } = this.#context.client;
    if (this.#isHeld()) return !this.isOver();
    if (lowestTablePin(memory, false) >= this.#position || this.isOver()) return false;
    if (this.#isUrgent()) this.#urgentEndMs ??= context.now() + URGENT_WAIT_MS;
    return context.now() < (this.#urgentEndMs ?? Infinity);
  }

  /** Whether the time is up, or a hold would prevent the trim even after its thread has moved its pin. */
  isOver(): boolean {
    const { client, lowestHold } = this.#context;
    const nowMs = client.context.now();
    this.#endMs ??= nowMs + FEED_WAIT_MS_MAX;
    return nowMs >= this.#endMs || (this.#isHeld() && lowestHold() < this.#position);
  }

  #isHeld(): boolean {
    return lowestTablePin(this.#context.client.memory, true) < this.#position;
  }
}
