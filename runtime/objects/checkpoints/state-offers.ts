/**
 * Lets other threads of the same process contribute states to a checkpoint. Each thread has views of the
 * objects that it changes, so the checkpointing thread need not play those changes itself.
 *
 *   checkpointer   list of objects ──▶ mark ──▶ own states …… offers ──▶ record
 *   another thread                      └──▶ views frozen at the mark ──▶ parts ──▶ list of sections
 *
 * The checkpointing thread requests the objects for which it has no view. Only the thread that changed such
 * an object last offers its state, so the state is appended only once. This is only an optimization: the
 * checkpointer does not wait long for a silent thread, and parts that no record lists have no effect.
 *
 * Benchmark: `tangolog bench checkpoints`, row "set, two threads on separate maps".
 */
import { ThreadState } from '../../../shared-memory/thread-table-layout.ts';
import { AdvisoryLock, NO_STATES, STATES_COMING } from '../../../shared-memory/view-table.ts';
import type { Section } from '../base/checkpoint-index.ts';
import type { Player } from '../base/player.ts';
import { type Position, type Procedure, pause } from '../records/log.ts';
import { type ObjectId, RecordKind } from '../records/record.ts';
import { decodeValue, encodeValue } from '../values/value-codec.ts';
import { RecordAppender } from './record-appender.ts';
import { type CheckpointContext, StateEncoder } from './state-encoder.ts';

/** The most objects whose states can be requested, because their list has to fit in an entry. */
const REQUESTED_OBJECTS_MAX = 1000;
/** How long a thread has to announce an offer, and then to append each part of the states. */
const RESPONSE_TIMEOUT_MS = 10;
const DELIVERY_TIMEOUT_MS = 1000;
const POLL_MS = 0.5;
const LIST_DESCRIPTION = 'a list for a checkpoint';

export class StateOffers {
  readonly #context: CheckpointContext;
  readonly #appender: RecordAppender;
  readonly #encoder: StateEncoder;
  /** Whether this thread is encoding states for another thread. Read-only outside this class. */
  isOffering = false;
  #requestedCount = 0;

  constructor(context: CheckpointContext, appender: RecordAppender) {
    this.#context = context;
    this.#appender = appender;
    this.#encoder = new StateEncoder(context);
  }

  /**
   * Requests the states of `objects`, unless they are too many or half of the log's space is used. Call it
   * BEFORE appending the mark.
   */
  *request(objects: readonly ObjectId[]): Procedure<void> {
    const { memory, space } = this.#context.client;
    const hasSpace = space.free() >= space.used();
    const shouldRequest = hasSpace && objects.length > 0 && objects.length <= REQUESTED_OBJECTS_MAX;
    const list = shouldRequest
      ? yield* this.#appender.parts([encodeValue(objects, LIST_DESCRIPTION)])
      : [];
    const isRequested = list.length === 1;
    memory.views.requestStates(isRequested ? list[0] : -1);
    this.#requestedCount = isRequested ? objects.length : 0;
  }

  /** Collects the states that other threads offer for the mark. Call it AFTER appending the mark. */
  *collect(mark: Position): Procedure<Map<ObjectId, Section>> {
    const { memory, context } = this.#context.client;
    const startMs = context.now();
    const found = new Map<ObjectId, Section>();
    const pendingThreads = new Set<number>();
    for (let thread = memory.sizes.actorThreads; thread < memory.threads.count; thread++) {
      if (thread !== this.#context.host.thread) pendingThreads.add(thread);
    }
    let [progress, progressMs] = [0, startMs];
    for (;;) {
      let pending = 0;
      for (const thread of pendingThreads) {
        const isAlive = memory.threads.state(thread) === ThreadState.ALIVE;
        const offer = isAlive ? memory.views.offerOf(thread, mark) : NO_STATES;
        if (isComing(offer)) pending += offer!;
        if (offer === undefined || isComing(offer)) continue;
        pendingThreads.delete(thread);
        for (const section of this.#listAt<Section>(offer)) found.set(section.object, section);
      }
      // On a slow disk, an offer takes long. Writing its states a second time would take even longer.
      if (pending !== progress) [progress, progressMs] = [pending, context.now()];
      const endMs = pending < 0 ? progressMs + DELIVERY_TIMEOUT_MS : startMs + RESPONSE_TIMEOUT_MS;
      const isComplete = found.size === this.#requestedCount || pendingThreads.size === 0;
      if (isComplete || context.now() >= endMs) return found;
      yield* pause(POLL_MS);
    }
  }

  /** Called when playback reaches another thread's mark. Freezes and offers the requested views. */
  onMark(mark: Position, writer: number): void {
    const { client, host } = this.#context;
    const { views } = client.memory;
    // A checkpoint that has already ended needs no states.
    const isCheckpointRunning = views.owner(AdvisoryLock.CHECKPOINT) === writer && !this.isOffering;
    const requested = isCheckpointRunning ? this.#listAt<ObjectId>(views.requestedStates()) : [];
    const players = new Map<ObjectId, Player>();
    for (const object of requested) {
      const player = this.#encoder.hosted(object);
      if (player?.writer === client.incarnation) players.set(object, player);
    }
    views.offer(host.thread, mark, players.size === 0 ? NO_STATES : STATES_COMING);
    if (players.size === 0) return;
    this.isOffering = true;
    this.#encoder.clear();
    this.#encoder.capture(players);
    const cleanUp = (): void => {
      this.#encoder.clear();
      this.isOffering = false;
      // If the offer has failed, withdraw it so that the other thread stops waiting.
      if (isComing(views.offerOf(host.thread, mark))) views.offer(host.thread, mark, NO_STATES);
    };
    client.run(this.#offer(mark, writer), { done: cleanUp, failed: cleanUp });
  }

  *#offer(mark: Position, writer: number): Procedure<void> {
    // Yield first, so that the work does not run inside the playback pass that reached the mark.
    yield* pause(0);
    yield* this.#encoder.encode();
    if (!(yield* this.#encoder.doOptionalBytesFit())) return;
    const { client, host } = this.#context;
    const offer = (value: number): void => client.memory.views.offer(host.thread, mark, value);
    const appender = new RecordAppender(client, mark + 1);
    let coming = STATES_COMING;
    const sections = yield* appender.states(this.#encoder.states, writer, () => offer(--coming));
    const list = yield* this.#appender.parts([encodeValue(sections, LIST_DESCRIPTION)]);
    if (list.length === 1) offer(list[0]);
  }

  /**
   * Reads the list at `position`. Returns an empty list if the position is negative, trimmed or unreadable.
   */
  #listAt<T>(position: Position): readonly T[] {
    if (position < 0) return [];
    try {
      const batch = this.#context.playback.loader.tryLoad(position);
      const record = typeof batch === 'object' ? batch.records[0] : undefined;
      return record?.kind === RecordKind.PART ? (decodeValue(record.bytes) as T[]) : [];
    } catch {
      return [];
    }
  }
}

function isComing(offer: number | undefined): boolean {
  return offer !== undefined && offer <= STATES_COMING;
}
