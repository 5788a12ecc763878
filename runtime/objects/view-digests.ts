/** Compares this thread's views with each checkpoint. If digests differ, apply() is not deterministic. */
import { TangoError } from '../../common/tango-error.ts';
import type { CheckpointIndex } from './base/checkpoint-index.ts';
import type { ObjectPlayer } from './base/object-binding.ts';
import { EncodedState, type FrozenBytes, NO_DIGEST } from './base/object-state.ts';
import type { Player } from './base/player.ts';
import type { StandingViews } from './base/standing-views.ts';
import type { Playback } from './playback/playback.ts';
import type { ViewsLink } from './playback/thread-context.ts';
import { type Position, type Procedure, Turns } from './records/log.ts';
import type { ObjectId } from './records/record.ts';

/** Larger states are not compared: encoding them would hold up every thread. */
const COMPARED_BYTES_MAX = 64 * 1024;
/** A checkpoint that ends does so soon after its mark. */
const MARKS_MAX = 4;
/** How much is encoded when the mark is played; the rest follows in turns. */
const AT_ONCE_BYTES = 64 * 1024;
/** A look at an empty state takes as long as that of this many bytes. */
const LOOK_BYTES = 512;

type Digests = Map<ObjectId, number>;
type Hosted = ReadonlyMap<ObjectId, { name: string; player: ObjectPlayer }>;

export class ViewDigests {
  readonly #link: ViewsLink;
  readonly #hosted: Hosted;
  readonly #standing: StandingViews;
  /** By what a checkpoint at the mark covers. `theirs`: of views that were not looked at before it came. */
  readonly #marks = new Map<Position, { own: Digests; theirs: Digests }>();
  #covered: Position = 0;
  /** Objects whose state was too large when it was last encoded. */
  readonly #large = new Set<ObjectId>();
  /** How much was looked at since the last mark. */
  #looked = 0;
  #isLooking = false;

  constructor(link: ViewsLink, playback: Playback, hosted: Hosted) {
    this.#link = link;
    this.#hosted = hosted;
    this.#standing = playback.standing((object, player) => this.#look(object, player));
  }

  /** Everything below `covered` is played, and nothing above. */
  marked(covered: Position): void {
    // Those that are left from the last mark stay in front: each gets its turn, however often there is one.
    for (const [object, { player }] of this.#hosted) {
      if (!this.#large.has(object) && !player.failure()) this.#standing.add(object, player);
    }
    this.#covered = covered;
    this.#marks.set(covered, { own: new Map(), theirs: new Map() });
    const [oldest] = this.#marks.keys();
    if (this.#marks.size > MARKS_MAX) this.#marks.delete(oldest);
    this.#looked = 0;
    while (this.#standing.left.size > 0 && this.#looked < AT_ONCE_BYTES) this.#standing.lookAtOne();
    if (this.#standing.left.size === 0 || this.#isLooking) return;
    this.#isLooking = true;
    const ended = (): void => {
      this.#isLooking = false;
    };
    this.#link.run(this.#lookAtRest()).then(ended, ended);
  }

  /** Views that differ from the checkpoint fail, now or once they were looked at. */
  checkpointed({ covered, sections }: CheckpointIndex): void {
    const mark = this.#marks.get(covered);
    for (const { object, bytes, digest } of sections) {
      if (bytes > COMPARED_BYTES_MAX) this.#large.add(object);
      if (mark === undefined) continue;
      const ours = mark.own.get(object);
      if (ours !== undefined) this.#compare(object, covered, ours, digest);
      else if (this.#standing.left.has(object)) mark.theirs.set(object, digest);
    }
    if (mark?.theirs.size === 0) this.#marks.delete(covered);
  }

  *#lookAtRest(): Procedure<void> {
    const turns = new Turns(this.#link.client.context);
    while (yield* this.#standing.look()) if (turns.isOver()) yield* turns.next();
  }

  #look(object: ObjectId, player: Player): void {
    const mark = this.#marks.get(this.#covered);
    if (mark === undefined || this.#large.has(object)) return;
    const ours = this.#digest(object, player);
    if (ours === undefined) return;
    const theirs = mark.theirs.get(object);
    if (theirs === undefined) mark.own.set(object, ours);
    else this.#compare(object, this.#covered, ours, theirs);
  }

  #compare(object: ObjectId, covered: Position, ours: number, theirs: number): void {
    const hosted = this.#hosted.get(object);
    if (hosted === undefined || theirs === NO_DIGEST || ours === theirs) return;
    const { name, player } = hosted;
    const text = 'the view differs from that of another thread: apply() is not deterministic';
    const where = `object=${name}, position=${covered}, thread=${this.#link.thread}`;
    const details = { object: name, position: covered };
    player.fail(new TangoError('ERR_CORRUPT', `${text}: ${where}`, details));
  }

  /** undefined: the state is too large, or cannot be encoded, as the checkpointing thread finds, too. */
  #digest(object: ObjectId, player: Player): number | undefined {
    this.#looked += LOOK_BYTES;
    const state = new EncodedState();
    try {
      const { pieces, thaw }: FrozenBytes = player.freeze?.() ?? { pieces: [player.state()] };
      try {
        for (const piece of pieces) {
          state.add(piece);
          this.#looked += piece.length;
          // In a state with few references, no piece is empty.
          if (piece.length > 0 && state.length <= COMPARED_BYTES_MAX) continue;
          this.#large.add(object);
          return undefined;
        }
        return state.digest;
      } finally {
        for (const _step of thaw?.() ?? []);
      }
    } catch {
      return undefined;
    }
  }
}
