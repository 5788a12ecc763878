/**
 * Writes one interim checkpoint (protocol.md#interim-checkpoints).
 *
 *   append a mark ──▶ freeze the changed views ──▶ announce their size ──▶ append them ──▶ append the index
 *
 * An interim checkpoint is only a cache. It allows no trim and sets no limit, so it needs no verdicts, no
 * relocation, and no state from another thread. If this thread dies, it leaves only entries without effect.
 */
import { CHECKPOINTS_ID, INTERIMS_ID, type Section } from '../base/checkpoint-index.ts';
import type { Player } from '../base/player.ts';
import { encodeInterim, type InterimEntry, recentInterims } from '../playback/interims-in-log.ts';
import { type Position, type Procedure, publish, untilDurableOrRejected } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import type { CheckpointTools } from './checkpoint-run.ts';
import { overtakenError, RecordAppender } from './record-appender.ts';
import type { CheckpointContext } from './state-encoder.ts';

/** Selects the views to write. See UnsavedChanges. */
export interface InterimViews {
  readonly full: Position | undefined;
  includes(object: ObjectId, player: Player): boolean;
}

export class InterimRun {
  readonly #context: CheckpointContext;
  readonly #tools: CheckpointTools;
  readonly #views: InterimViews;
  /** The position at which the views were captured, and what the last full checkpoint covered then. */
  #captured: { readonly covered: Position; readonly full: Position } | undefined;

  constructor(context: CheckpointContext, tools: CheckpointTools, views: InterimViews) {
    this.#context = context;
    this.#tools = tools;
    this.#views = views;
  }

  /**
   * Gives up if another process has the turn, or if the states do not fit. Throws ERR_TRIMMED if a full
   * checkpoint has begun. Call it only once.
   */
  *write(hasSpaceFor: (bytes: number) => boolean): Procedure<void> {
    const { client, playback } = this.#context;
    const { appender, encoder } = this.#tools;
    const beganMs = client.context.now();
    const covered = (yield* this.#append('mark')) + 1;
    yield* playback.playTo(covered);
    if (this.#captured?.covered !== covered) return;
    const { full } = this.#captured;
    yield* encoder.encode();
    const bytes = appender.footprintOf(encoder.sizes);
    // Like a change, the states must leave space for the next full checkpoint.
    if (!hasSpaceFor(bytes) || !(yield* client.fileSpace.claim(bytes, 'change'))) return;
    const written = yield* this.#appendStates(covered, bytes);
    encoder.clear();
    const known = recentInterims(client);
    const byObject = known.usable(yield* known.newest(playback.loader, full, covered));
    for (const section of written) byObject.set(section.object, section);
    const [start, sections] = [client.memory.usage.stateStart(), [...byObject.values()]];
    yield* playback.playTo((yield* this.#append({ covered, full, start, sections })) + 1);
    const ms = client.context.now() - beganMs;
    publish('interim', () => ({ position: covered, bytes, ms }));
  }

  /** Called when playback reaches this thread's mark, unless another process has the turn. */
  onMark(covered: Position): void {
    const { full } = this.#views;
    if (this.#captured !== undefined || full === undefined) return;
    const players = [...this.#context.playback.players];
    const excluded = players.filter(([object, player]) => !this.#views.includes(object, player));
    this.#tools.encoder.captureHosted(new Map(excluded).keys(), full);
    this.#captured = { covered, full };
  }

  /** Appends the encoded states, and releases the claim for their `bytes`. */
  *#appendStates(covered: Position, bytes: number): Procedure<Section[]> {
    const { client } = this.#context;
    const { states } = this.#tools.encoder;
    let claimed = bytes;
    const onPart = (partBytes: number): void => {
      claimed -= partBytes;
      client.fileSpace.release(partBytes);
      // Further parts would be useless, and could count as history.
      if (client.memory.sequencer.lastPositionOf(CHECKPOINTS_ID) >= covered)
        throw overtakenError(covered);
    };
    try {
      // Each wait ends a batch, so that damage to the parts cannot affect the entries around them.
      yield* untilDurableOrRejected(client, (yield* this.#append(bytes)) + 1);
      const appender = new RecordAppender(client, covered);
      const sections = yield* appender.states(states, client.incarnation, onPart);
      yield* untilDurableOrRejected(client, client.tail());
      return sections.map((one) => ({ ...one, covered, below: states.get(one.object)!.below }));
    } finally {
      client.fileSpace.release(claimed);
    }
  }

  #append(entry: InterimEntry): Procedure<Position> {
    return this.#tools.appender.record(encodeInterim(entry), [INTERIMS_ID]);
  }
}
