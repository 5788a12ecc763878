/**
 * Executes a request in the calling thread instead of sending it to an actor, so it works even if the actor's
 * thread is dead. The direct link uses it, and so do seals and rebuilds on either link. The caller must be in
 * flight.
 */
import { isUnitActor, unitIndexOf } from './actor-ids.ts';
import type { LogMemory } from './log-memory.ts';
import type { Message } from './message.ts';
import type { SequencerHandler } from './sequencer.ts';
import { serveUnit } from './unit-steps.ts';

export class OneSided {
  readonly sequencer: SequencerHandler;
  readonly #memory: LogMemory;

  constructor(memory: LogMemory, sequencer: SequencerHandler) {
    this.#memory = memory;
    this.sequencer = sequencer;
  }

  /**
   * Executes `request` as its receiver would, and writes the result to `reply`. It does not reclaim memory
   * after a trim; the caller sends UNIT_RECLAIM for that.
   */
  serve(request: Message, reply: Message): void {
    if (!isUnitActor(request.to)) return this.sequencer.serve(request, reply);
    serveUnit(this.#memory.unit(unitIndexOf(request.to)), request, reply);
    this.#memory.views.wakeReaders();
  }
}
