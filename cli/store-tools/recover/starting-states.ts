/** Chooses the state from which each object is rebuilt. */
import type { DirectoryEntry } from '../../../runtime/objects/hosting/directory.ts';
import { streamOf } from '../../../runtime/objects/records/record.ts';
import { isKnownClass } from '../../../tango-objects/export/classes.ts';
import { type FoundCheckpoint, readState } from './found-checkpoints.ts';
import { partialState, remainsOf } from './partial-state.ts';
import { clipped, merged } from './ranges.ts';
import type { Loss, StreamLosses } from './stream-losses.ts';
import type { SurvivingLog } from './surviving-log.ts';

/** What is known about a damaged log. */
export interface Remains {
  readonly log: SurvivingLog;
  readonly checkpoints: readonly FoundCheckpoint[];
  readonly losses: StreamLosses;
}

export interface StartingState {
  /** The state includes the changes below this position. */
  readonly covered: number;
  /** Undefined for an empty object. */
  readonly state: Uint8Array | undefined;
  /** Whether the state lacks the elements of lost parts. */
  readonly isPartial?: boolean;
}

type StoredObject = Pick<DirectoryEntry, 'id' | 'type' | 'since'>;

/** Returns the newest intact state that covers at most `coveredMax`, or else the object's creation. */
export function intactState(
  { log, checkpoints }: Remains,
  { id, since }: Pick<StoredObject, 'id' | 'since'>,
  coveredMax = Number.POSITIVE_INFINITY,
): StartingState {
  for (const { covered, sections, isVerified } of checkpoints) {
    if (covered > coveredMax || covered <= since) continue;
    const section = sections.get(id);
    const state = section && readState(log, section);
    if (state !== undefined || (section === undefined && isVerified)) return { covered, state };
  }
  return { covered: since, state: undefined };
}

/** Returns true if the losses include trimmed history, so that any part of the object may be missing. */
export function lacksHistory({ log }: Remains, losses: readonly Loss[]): boolean {
  return losses[0]?.start < log.trimMark;
}

/** Returns the starting state of each object, in the same order. */
export function startingStates(
  remains: Remains,
  objects: readonly StoredObject[],
): StartingState[] {
  const lossesOf = ({ id }: StoredObject, start: number, end?: number): Loss[] =>
    remains.losses.of(streamOf(id), start, end);
  const chosen = objects.map((object) => {
    const start = intactState(remains, object);
    const isUsable = !lacksHistory(remains, lossesOf(object, start.covered));
    return { object, start: isUsable ? start : (damagedState(remains, object, start) ?? start) };
  });
  // A lost transaction may have changed two objects. If one of them is rebuilt without it, the other must not
  // start from a checkpoint that includes it.
  for (let isSettled = false; !isSettled; ) {
    isSettled = true;
    const all = chosen.map(({ object, start }) => lossesOf(object, start.covered));
    const missed = merged(all.filter((losses) => !lacksHistory(remains, losses)).flat());
    for (const one of chosen) {
      const { object, start } = one;
      const included = lossesOf(object, object.since, start.covered);
      const [shared] = included.flatMap((loss) => clipped(missed, loss.start, loss.end));
      if (shared === undefined) continue;
      const earlier = intactState(remains, object, shared.start);
      if (lacksHistory(remains, lossesOf(object, earlier.covered))) continue;
      one.start = earlier;
      isSettled = false;
    }
  }
  return chosen.map(({ start }) => start);
}

/** Returns what is left of the newest state above `intact`, or undefined if nothing is left. */
function damagedState(
  { log, checkpoints }: Remains,
  { id, type }: StoredObject,
  intact: StartingState,
): StartingState | undefined {
  if (!isKnownClass(type)) return undefined;
  for (const { covered, sections } of checkpoints) {
    const section = covered > intact.covered ? sections.get(id) : undefined;
    const remains = section && remainsOf(log, section);
    const state = remains && partialState(remains, type);
    if (state !== undefined) return { covered, state, isPartial: true };
  }
  return undefined;
}
