/** Chooses the state from which each object is rebuilt. */

import { TABLE_DIGEST } from '../../../runtime/objects/base/object-state.ts';
import type { DirectoryEntry } from '../../../runtime/objects/hosting/directory.ts';
import { streamOf } from '../../../runtime/objects/records/record.ts';
import { isKnownClass } from '../../../tango-objects/export/classes.ts';
import { type FoundCheckpoint, readState } from './found-checkpoints.ts';
import { partialState } from './partial-state.ts';
import { hadStoredIndexes, plainTable } from './plain-table.ts';
import { clipped, merged } from './ranges.ts';
import { type Doubts, remainsOf } from './state-remains.ts';
import type { Loss, StreamLosses } from './stream-losses.ts';
import type { SurvivingLog } from './surviving-log.ts';

/** What is known about a damaged log. */
export interface Remains {
  readonly log: SurvivingLog;
  readonly checkpoints: readonly FoundCheckpoint[];
  /** The result of findInterims(). */
  readonly interims: ReadonlySet<number>;
  readonly losses: StreamLosses;
}

export interface StartingState {
  /** The state includes the changes below this position. */
  readonly covered: number;
  /** Undefined for an empty object. */
  readonly state: Uint8Array | undefined;
  /** Whether the state lacks the elements of lost parts. */
  readonly isPartial?: boolean;
  /** Whether the state is a whole table without its damaged attachments. */
  readonly storedIndexesLost?: true;
  /** Present if the state comes from a damaged checkpoint. */
  readonly doubts?: Doubts;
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
    const isConfirmed = section !== undefined && (isVerified || section.digest !== TABLE_DIGEST);
    const state = isConfirmed ? readState(log, section) : undefined;
    if (state !== undefined || (section === undefined && isVerified)) return { covered, state };
    const plain = section && plainTable(log, section);
    if (section === undefined || plain === undefined) continue;
    return {
      covered,
      state: plain,
      ...(hadStoredIndexes(section, plain) && { storedIndexesLost: true }),
    };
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
  const checkpoints = remains.checkpoints.map((one) => withReliableSections(one, objects));
  const reliable = { ...remains, checkpoints };
  const chosen = objects.map((object) => {
    const start = intactState(reliable, object);
    const isUsable = !lacksHistory(remains, lossesOf(object, start.covered));
    return { object, start: isUsable ? start : (damagedState(remains, object, start) ?? start) };
  });
  // A lost transaction may have changed two objects. If one of them is rebuilt without it, the other must not
  // start from a checkpoint that includes it.
  for (let isSettled = false; !isSettled;) {
    isSettled = true;
    const all = chosen.map(({ object, start }) => lossesOf(object, start.covered));
    const missed = merged(all.filter((losses) => !lacksHistory(remains, losses)).flat());
    for (const one of chosen) {
      const { object, start } = one;
      const included = lossesOf(object, object.since, start.covered);
      const [shared] = included.flatMap((loss) => clipped(missed, loss.start, loss.end));
      if (shared === undefined) continue;
      const earlier = intactState(reliable, object, shared.start);
      if (lacksHistory(remains, lossesOf(object, earlier.covered))) continue;
      one.start = earlier;
      isSettled = false;
    }
  }
  return chosen.map(({ start }) => start);
}

/**
 * Removes the sections of an unverified index that nothing confirms. A digest confirms the list of parts, and
 * intactState() confirms that of a table. The ids are confirmed if every object has a section, because a
 * wrong id would leave one object without.
 */
function withReliableSections(
  checkpoint: FoundCheckpoint,
  objects: readonly StoredObject[],
): FoundCheckpoint {
  const { isVerified, covered, sections } = checkpoint;
  if (isVerified) return checkpoint;
  const hasAllIds = objects.every(({ id, since }) => since >= covered || sections.has(id));
  const reliable = [...sections].filter(
    ([, { digest }]) => hasAllIds && (digest >= 0 || digest === TABLE_DIGEST),
  );
  return { ...checkpoint, sections: new Map(reliable) };
}

/** Returns what is left of the newest state above `intact`, or undefined if nothing is left. */
function damagedState(
  { log, checkpoints }: Remains,
  { id, type }: StoredObject,
  intact: StartingState,
): StartingState | undefined {
  for (const { covered, sections, isVerified } of checkpoints) {
    const section = covered > intact.covered ? sections.get(id) : undefined;
    if (section === undefined) continue;
    const doubts: Doubts = isVerified ? {} : { indexUnverified: true };
    const state = isVerified ? undefined : readState(log, section);
    if (state !== undefined) return { covered, state, doubts };
    const remains = isKnownClass(type) ? remainsOf(log, section) : undefined;
    const partial = remains && partialState(remains, type);
    if (partial === undefined) continue;
    return {
      covered,
      state: partial.state,
      isPartial: true,
      doubts: { ...doubts, ...partial.doubts },
    };
  }
  return undefined;
}
