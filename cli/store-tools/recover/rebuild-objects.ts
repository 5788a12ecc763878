/** Rebuilds the states of all objects from a damaged log, and determines what each of them has lost. */

import { EPOCH_MS, lineAt } from '../../../common/position-line.ts';
import { SKIPPED_MIN } from '../../../runtime/log/skipped-positions.ts';
import { DIRECTORY_ID, FIRST_OBJECT_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import { EncodedState, encodeFrozen } from '../../../runtime/objects/base/object-state.ts';
import { containerName } from '../../../runtime/objects/base/object-type.ts';
import type { DirectoryEntry } from '../../../runtime/objects/hosting/directory.ts';
import {
  BATCH_RECORDS_MAX,
  type ObjectId,
  streamOf,
} from '../../../runtime/objects/records/record.ts';
import { isKnownClass } from '../../../tango-objects/export/classes.ts';
import { LockTable } from '../../../tango-objects/lock/lock-table.ts';
import { clearLostEntries, removeLostValues } from './lost-values.ts';
import { type OrphanedState, orphanedStates } from './orphaned-states.ts';
import { merged, single } from './ranges.ts';
import { type AddedEntry, RebuiltDirectory } from './rebuild-directory.ts';
import { guessType, RebuiltObject } from './rebuilt-object.ts';
import type { ObjectReport, Status } from './recovery-report.ts';
import { intactState, lacksHistory, type Remains, startingStates } from './starting-states.ts';
import type { Loss } from './stream-losses.ts';
import { type Change, SurvivingChanges } from './surviving-changes.ts';

const LOCKS_NAME = containerName(LockTable);
const FOUND_PREFIX = 'lost+found-';
/** Leaves half of the safe integers for later fencing tokens. */
const TOKEN_FLOOR_MAX = 2 ** 50;

export class RebuiltObjects {
  /** The states for the checkpoint of the new store. It is empty if the log has no objects. */
  readonly states = new Map<ObjectId, EncodedState>();
  readonly reports: ObjectReport[] = [];
  readonly changes: SurvivingChanges;
  readonly directory: RebuiltDirectory;
  readonly directoryStatus: Status;
  /** Set if fencing tokens may be lost. The new store issues only higher tokens. */
  tokensAbove: number | undefined;
  /** Set if the new store has to create the object that holds the locks. */
  locksCreation: AddedEntry | undefined;
  readonly #remains: Remains;
  readonly #next: number;
  /** The names that this class has invented. */
  readonly #found = new Set<string>();
  #orphans: readonly OrphanedState[] | undefined;

  /**
   * @param next The first position that the damaged log has not granted. See NewStore.appendCheckpoint().
   * @param mayHaveObjects False if all that remains of the log is from `log.append`.
   */
  constructor(remains: Remains, next: number, mayHaveObjects: boolean) {
    const { log, checkpoints, losses } = remains;
    this.#remains = remains;
    this.#next = next;
    this.changes = new SurvivingChanges(log, checkpoints, losses);
    const { isMarkLost, ...start } = this.#directoryStart();
    const lost = losses.of(DIRECTORY_ID, mayHaveObjects ? start.covered : log.trimMark);
    const changes = this.#changesOf([DIRECTORY_ID]).get(DIRECTORY_ID) ?? [];
    const { firstChanges } = this.changes;
    this.directory = new RebuiltDirectory({ ...start, changes, losses: lost, firstChanges });
    const { nameless } = this.directory;
    const isDamaged = nameless.length > 0 || lacksHistory(remains, lost);
    this.directoryStatus = statusOf(lost, isDamaged, isMarkLost);
    for (const [id, own] of this.#changesOf(nameless)) {
      const entry = { id, type: guessType(own), since: start.covered };
      this.#found.add(this.directory.add(`${FOUND_PREFIX}${id - FIRST_OBJECT_ID}`, entry));
    }
    this.#rebuild();
    if (isDamaged || this.reports.some(({ stateLost }) => stateLost)) this.#addOrphans();
    if (!mayHaveObjects) return;
    this.#protectTokens();
    this.#setState(DIRECTORY_ID, [this.directory.encoded()]);
  }

  #directoryStart(): { covered: number; state: Uint8Array | undefined; isMarkLost: boolean } {
    const start = intactState(this.#remains, { id: DIRECTORY_ID, since: 0 });
    const isWhole = this.#remains.losses.of(DIRECTORY_ID, start.covered).length === 0;
    const orphan = isWhole
      ? undefined
      : this.#orphaned().findLast(({ type }) => type === 'directory');
    if (orphan === undefined) return { ...start, isMarkLost: false };
    const { covered, position, state } = orphan;
    return { covered: covered ?? position, state, isMarkLost: covered === undefined };
  }

  #orphaned(): readonly OrphanedState[] {
    return (this.#orphans ??= orphanedStates(this.#remains));
  }

  #changesOf(objects: readonly ObjectId[]): Map<ObjectId, Change[]> {
    const byObject = new Map(objects.map((id) => [id, [] as Change[]]));
    if (objects.length === 0) return byObject;
    for (const change of this.changes.all()) byObject.get(change.update.object)?.push(change);
    return byObject;
  }

  #rebuild(): void {
    const entries = [...this.directory.entries];
    const starts = startingStates(this.#remains, [...this.directory.entries.values()]);
    const objects = new Map<ObjectId, RebuiltObject>();
    for (const [i, [name, entry]] of entries.entries())
      objects.set(entry.id, new RebuiltObject(name, entry, starts[i]));
    for (const change of this.changes.all()) objects.get(change.update.object)?.apply(change);
    for (const [i, object] of [...objects.values()].entries()) this.#finish(...entries[i], object);
  }

  #finish(name: string, { id, type, since }: DirectoryEntry, object: RebuiltObject): void {
    const { log, losses } = this.#remains;
    const lostKeys = type === 'log-map' ? removeLostValues(object, log, this.changes) : [];
    const lostEntries = type === 'ledgers' ? clearLostEntries(object, log, this.#next) : [];
    const state = object.encoded();
    this.states.set(id, state);
    const lost = losses.of(streamOf(id), object.covered);
    // Only a custom class knows which of its earlier entries it still refers to.
    const referred = isKnownClass(type)
      ? []
      : losses.of(streamOf(id), state.lowest, object.covered);
    const stateLost = object.isPartial || lacksHistory(this.#remains, lost);
    const isNameless = this.#found.has(name);
    const nameInferred = !isNameless && since > this.directory.inferredFrom;
    const hasLostValues = lostKeys.length + lostEntries.length + object.rejected.length > 0;
    const isDamaged = stateLost || isNameless || hasLostValues;
    const hasDoubts = Object.keys(object.doubts).length > 0;
    this.reports.push({
      name,
      class: type,
      status: statusOf(lost, isDamaged, hasDoubts || nameInferred || referred.length > 0),
      positions: merged([...referred, ...lost, ...object.rejected.map(single)]),
      ...(stateLost && { stateLost }),
      ...(object.storedIndexesLost && { storedIndexesLost: true }),
      ...(isNameless && { nameLost: true }),
      ...(nameInferred && { nameInferred }),
      ...(lostKeys.length > 0 && { lostKeys }),
      ...(lostEntries.length > 0 && { lostEntries }),
      ...object.doubts,
    });
  }

  /** Adds the states of a checkpoint whose index is lost as objects of their own. */
  #addOrphans(): void {
    for (const { type, position, state, doubts } of this.#orphaned()) {
      if (type === 'directory') continue;
      const id = this.directory.newId();
      const name = this.directory.add(`${FOUND_PREFIX}at-${position}`, {
        id,
        type,
        since: position,
      });
      this.#setState(id, [state]);
      this.reports.push({
        name,
        class: type,
        status: 'damaged',
        positions: [],
        nameLost: true,
        indexUnverified: true,
        ...doubts,
      });
    }
  }

  /**
   * Replaces the locks if their changes may be lost. A token is at most the number of earlier requests, and
   * an entry has at most BATCH_RECORDS_MAX of them, so no token has reached the new floor. A restored store
   * has too many positions for that bound, but it also limits the rate of requests (LockQueues.raise()).
   */
  #protectTokens(): void {
    const index = this.reports.findIndex(({ name }) => name === LOCKS_NAME);
    const status = index < 0 ? this.directoryStatus : this.reports.splice(index, 1)[0].status;
    if (status === 'complete') return;
    let id = this.directory.entries.get(LOCKS_NAME)?.id;
    if (id === undefined)
      ({ id, creation: this.locksCreation } = this.directory.create(
        LOCKS_NAME,
        LockTable.typeName,
        this.#next + 1,
      ));
    const raised = this.#next < SKIPPED_MIN ? 0 : this.#next + lineAt(EPOCH_MS);
    this.tokensAbove = Math.min(TOKEN_FLOOR_MAX, this.#next * BATCH_RECORDS_MAX) + raised;
    const raisedAt = raised > 0 && { raisedAt: this.#next };
    const slices = [[], { floor: this.tokensAbove, idle: [], ...raisedAt }];
    this.#setState(id, encodeFrozen({ slices }, 'the locks'));
  }

  #setState(id: ObjectId, pieces: Iterable<Uint8Array>): void {
    const state = new EncodedState();
    for (const piece of pieces) state.add(piece);
    this.states.set(id, state);
  }
}

function statusOf(losses: readonly Loss[], isDamaged: boolean, isUncertain: boolean): Status {
  if (isDamaged || losses.some(({ isCertain }) => isCertain)) return 'damaged';
  return isUncertain || losses.length > 0 ? 'uncertain' : 'complete';
}
