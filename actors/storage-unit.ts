/**
 * The actor of a storage unit. It executes requests from clients on the mailbox link, and reclaims trimmed
 * slots and chunks. All essential state is in shared memory, so nothing is lost if its thread dies.
 */
import type { Quiescence } from '../shared-memory/quiescence.ts';
import { SlotOutcome } from '../shared-memory/slots-layout.ts';
import type { UnitMemory } from '../shared-memory/unit-memory.ts';
import type { ViewTable } from '../shared-memory/view-table.ts';
import type { Actor, ActorContext } from './actor.ts';
import { DRAIN_CHECK_MS, DRAIN_CHECK_MS_MAX } from './config.ts';
import { Message, MessageType } from './message.ts';
import { FORWARD_WORDS, leavesGarbage, serveUnit } from './unit-steps.ts';

const TIMER_RECLAIM = 1;

interface StorageUnitOptions {
  readonly memory: UnitMemory;
  readonly quiescence: Quiescence;
  /**
   * Returns a number that changes each time the unit moves to this thread, or 0 if it is hosted elsewhere.
   * Only the unit's current host thread reclaims its memory.
   */
  readonly placement: () => number;
  /** Wakes the threads that wait for a position. Simulated threads do not need it. */
  readonly views?: ViewTable;
}

export class StorageUnit implements Actor {
  readonly role = 'storage unit';
  readonly #memory: UnitMemory;
  readonly #quiescence: Quiescence;
  readonly #placement: () => number;
  readonly #views: ViewTable | undefined;
  readonly #reply = new Message();
  /** The watermark up to which slots and chunks are reclaimed once all earlier flights have ended. */
  #reclaimTo = 0;
  #reclaiming = false;
  /** The delay until the next poll. Flights last microseconds, unless their thread is descheduled. */
  #pauseMs = 0;
  /** The placement and the tenancy when the reclaim began. The reclaim is abandoned if either changes. */
  #placementId = 0;
  #tenancy = 0;

  constructor(options: StorageUnitOptions) {
    this.#memory = options.memory;
    this.#quiescence = options.quiescence;
    this.#placement = options.placement;
    this.#views = options.views;
  }

  /** Reclaims at startup, because the previous actor may have died between a trim and its reclaim. */
  start(context: ActorContext): void {
    this.#reclaim(context);
  }

  receive(message: Message, context: ActorContext): void {
    if (message.type === MessageType.UNIT_RECLAIM) return this.#reclaim(context);
    serveUnit(this.#memory, message, this.#reply);
    if (message.type === MessageType.UNIT_FORWARD)
      return this.#forward(message, this.#reply, context);
    context.send(this.#reply);
    this.#views?.wakeReaders();
    // Reclaim even if the request trimmed nothing new, because a chunk may have been retired since.
    if (leavesGarbage(message.type)) this.#reclaim(context);
  }

  onTimer(_timer: number, context: ActorContext): void {
    this.#finishReclaim(context);
  }

  /**
   * Passes a write on to the next replica, AFTER this unit has accepted it (protocol.md#chain-order).
   * The last replica replies to the client, and so does a replica that rejects the write.
   */
  #forward(message: Message, reply: Message, context: ActorContext): void {
    const { extra, extraCount, value: earlier } = message;
    const next = FORWARD_WORDS * (earlier + 1);
    if (reply.outcome === SlotOutcome.OK && next < extraCount) {
      message.to = extra[next];
      message.value = earlier + 1;
      return context.send(message);
    }
    reply.to = extra[0];
    reply.value = earlier;
    context.send(reply);
    this.#views?.wakeReaders();
  }

  /**
   * Begins to reclaim everything below the current watermark. It completes once earlier flights have ended.
   */
  #reclaim(context: ActorContext): void {
    const placementId = this.#placement();
    if (this.#reclaiming || placementId === 0) return;
    this.#placementId = placementId;
    this.#tenancy = this.#memory.tenancy();
    this.#reclaimTo = this.#memory.slots.watermark();
    this.#reclaiming = true;
    this.#quiescence.begin();
    this.#pauseMs = DRAIN_CHECK_MS;
    // Always defer to a timer, because this thread's own flight must end first.
    context.after(0, TIMER_RECLAIM);
  }

  #finishReclaim(context: ActorContext): void {
    if (!this.#quiescence.passed()) {
      this.#pauseMs = Math.min(2 * this.#pauseMs, DRAIN_CHECK_MS_MAX);
      return context.after(this.#pauseMs, TIMER_RECLAIM);
    }
    this.#reclaiming = false;
    // These checks run in a flight. A thread that wipes the memory waits for this flight, and so does the
    // unit's next host before it reclaims. If the unit moved or was wiped earlier, the wait above may have
    // missed later flights, so abandon this reclaim.
    if (this.#placement() !== this.#placementId || this.#memory.tenancy() !== this.#tenancy) return;
    this.#memory.slots.reclaimSlots(this.#reclaimTo);
    this.#memory.chunks.reclaim(this.#reclaimTo);
    // The watermark may have advanced during the wait.
    if (this.#reclaimTo < this.#memory.slots.watermark()) this.#reclaim(context);
  }
}
