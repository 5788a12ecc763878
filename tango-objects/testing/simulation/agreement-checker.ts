/**
 * Checks that all threads agree on each view's digest at each position and on the outcome of each record.
 * Every report is compared with the first report for the same location.
 */
import type { Position } from '../../../runtime/log/log-entry.ts';
import type { CheckpointIndex } from '../../../runtime/objects/base/checkpoint-index.ts';
import type { RecordOutcome } from '../../../runtime/objects/base/playback-listener.ts';
import type { ApplyContext } from '../../../runtime/objects/base/player.ts';
import type { ObjectId } from '../../../runtime/objects/records/record.ts';
import { assert } from '../../../shared-memory/assert.ts';

export class AgreementChecker {
  /** Digests by object and position, covering every entry below that position. */
  readonly #digests = new Map<string, number>();
  /** Digests by object, position, index and update, taken just after the change at that location. */
  readonly #changes = new Map<string, number>();
  /** Whether each record committed, by position and index. */
  readonly #verdicts = new Map<string, boolean>();

  /** Records the digest of a view that has played to `position`. */
  recordDigest(object: ObjectId, position: Position, digest: number): void {
    agree(this.#digests, `object=${object}, position=${position}`, digest, 'views are equal');
  }

  digestAt(object: ObjectId, position: Position): number | undefined {
    return this.#digests.get(`object=${object}, position=${position}`);
  }

  /** Records the digest of a view that has just applied a change. */
  recordChange(object: ObjectId, { position, index, update }: ApplyContext, digest: number): void {
    const place = `object=${object}, position=${position}, index=${index}, update=${update}`;
    agree(this.#changes, place, digest, 'views change alike');
  }

  recordOutcomes(position: Position, outcomes: readonly RecordOutcome[]): void {
    for (const [index, { committed }] of outcomes.entries()) {
      const place = placeOf(position, index);
      agree(this.#verdicts, place, committed, 'a record is decided alike by every thread');
    }
  }

  /** Checks that a checkpoint's list of aborted commits matches the outcomes that playback found. */
  checkCheckpoint({ aborted, limit, limitBefore, covered }: CheckpointIndex): void {
    const places = new Set(aborted.map(([position, index]) => placeOf(position, index)));
    for (const [place, isCommitted] of this.#verdicts) {
      const position = positionOf(place);
      if (position < Math.max(limit, limitBefore) || position >= covered) continue;
      assert(isCommitted !== places.has(place), `a checkpoint records the outcome of ${place}`);
    }
  }
}

function placeOf(position: Position, index: number): string {
  return `position=${position}, index=${index}`;
}

function positionOf(place: string): Position {
  return Number(place.slice('position='.length, place.indexOf(',')));
}

function agree<T>(known: Map<string, T>, place: string, found: T, what: string): void {
  const before = known.get(place);
  if (before === undefined) known.set(place, found);
  else if (before !== found) assert(false, `${what}: ${place}, ${before} is ${found}`);
}
