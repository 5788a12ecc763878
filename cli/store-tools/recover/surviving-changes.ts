/**
 * Decides which of the surviving changes take effect. It applies the rules of Judge (protocol.md#commit) to a
 * log with gaps, in which a commit can have a third verdict: if a lost entry may have conflicted with it, the
 * commit is in doubt. Such a commit is left out as a whole, and counts as a loss of the objects that it
 * changes. Applying it could repeat a transaction that had aborted and was run again.
 */
import { CHECKPOINTS_ID, INTERIMS_ID } from '../../../runtime/objects/base/checkpoint-index.ts';
import { CheckpointTable } from '../../../runtime/objects/base/checkpoint-table.ts';
import { updatesOf } from '../../../runtime/objects/changes/read-dependencies.ts';
import { CONFLICT_WINDOW } from '../../../runtime/objects/playback/judge.ts';
import { lowestOf } from '../../../runtime/objects/records/large-record.ts';
import type { LogReference } from '../../../runtime/objects/records/log-reference.ts';
import {
  type BatchRecord,
  type Commit,
  isLinked,
  isOfCheckpoint,
  isRelocation,
  type ObjectId,
  type Read,
  RecordKind,
  streamOf,
  streamsOf,
  type Update,
} from '../../../runtime/objects/records/record.ts';
import type { FoundCheckpoint } from './found-checkpoints.ts';
import type { StoredEntry } from './stored-entry.ts';
import type { StreamLosses } from './stream-losses.ts';
import type { SurvivingLog } from './surviving-log.ts';

export interface Change {
  readonly update: Update;
  readonly at: LogReference;
}

type Verdict = 'committed' | 'aborted' | 'in doubt';

export class SurvivingChanges {
  /** The positions of the commits that are in doubt. */
  readonly inDoubt: number[] = [];
  /** The position of the first surviving change of each object. */
  readonly firstChanges = new Map<ObjectId, number>();
  /** The position after the last record that was left out for a reason that a copy of the log lacks. */
  unrepeatableEnd = 0;
  readonly #log: SurvivingLog;
  readonly #losses: StreamLosses;
  readonly #checkpoints = new CheckpointTable();
  /** The verdicts and limits of these checkpoints may be wrong, so they count as lost. */
  readonly #unverified: FoundCheckpoint[] = [];
  /** The records without effect, as `position:index`. */
  readonly #skipped = new Set<string>();
  readonly #committed = new LastChanges();
  readonly #doubtful = new LastChanges();
  #lastMark = -1;
  /** The verdicts of the linked commits that follow the current record, in order. */
  #linkedVerdicts: Verdict[] = [];

  /** Adds the changes that are in doubt or have lost a part to `losses`. */
  constructor(log: SurvivingLog, checkpoints: readonly FoundCheckpoint[], losses: StreamLosses) {
    this.#log = log;
    this.#losses = losses;
    for (const checkpoint of checkpoints) {
      if (checkpoint.isVerified) this.#checkpoints.add(checkpoint);
      else this.#unverified.push(checkpoint);
    }
    for (const entry of log.entries()) {
      for (const index of entry.records.keys()) {
        if (!this.#takesEffect(entry, index)) this.#skipped.add(`${entry.position}:${index}`);
      }
    }
  }

  /** Yields the changes that take effect, in order. */
  *all(): Iterable<Change> {
    for (const entry of this.#log.entries()) yield* this.of(entry);
  }

  *of({ position, records }: StoredEntry): Iterable<Change> {
    for (const [index, stored] of records.entries()) {
      if (this.#skipped.has(`${position}:${index}`)) continue;
      const record = stored.kind === RecordKind.LARGE ? this.#log.reassemble(stored) : stored;
      if (record?.kind !== RecordKind.UPDATE && record?.kind !== RecordKind.COMMIT) continue;
      const { from = position } = record;
      for (const [i, update] of updatesOf(record).entries())
        yield { update, at: { position, index, update: i, from } };
    }
  }

  #takesEffect({ position, records, streams }: StoredEntry, index: number): boolean {
    let record: BatchRecord | undefined = records[index];
    if (record.kind === RecordKind.MARK && isOfCheckpoint(record)) this.#lastMark = position;
    if (streams.includes(CHECKPOINTS_ID) || streams.includes(INTERIMS_ID)) return false;
    if (record.kind === RecordKind.LARGE) {
      const lowest = lowestOf(record);
      if (this.#isBelowLimit(lowest, position)) return false;
      if (this.#checkpoints.verdictOf(position, index) === false) return false;
      const mayBeBelowLimit = this.#unverified.some(
        (one) => lowest < one.covered && one.position < position,
      );
      record = mayBeBelowLimit ? undefined : this.#log.reassemble(record);
    }
    if (record === undefined) {
      for (const stream of streams) this.#losses.add(stream, position, true);
      this.unrepeatableEnd = position + 1;
      return false;
    }
    if (record.kind !== RecordKind.UPDATE && record.kind !== RecordKind.COMMIT) return true;
    const updates = updatesOf(record);
    for (const { object } of updates) {
      if (!this.firstChanges.has(object)) this.firstChanges.set(object, position);
    }
    // Judge all linked commits BEFORE recording their changes, because they do not conflict with each other.
    if (this.#linkedVerdicts.length === 0)
      this.#linkedVerdicts = this.#judgeLinked(record, records, position, index);
    const verdict = this.#linkedVerdicts.shift();
    if (verdict === 'committed') this.#committed.add(updates, position);
    if (verdict !== 'in doubt') return verdict === 'committed';
    this.#doubtful.add(updates, position);
    if (updates.length > 0 && this.inDoubt.at(-1) !== position) this.inDoubt.push(position);
    this.unrepeatableEnd = position + 1;
    for (const stream of streamsOf(record)) this.#losses.add(stream, position, false);
    return false;
  }

  /** Returns the verdicts of `first`, which is record `index`, and of the commits that are linked to it. */
  #judgeLinked(
    first: BatchRecord,
    records: readonly BatchRecord[],
    position: number,
    index: number,
  ): Verdict[] {
    const verdicts: Verdict[] = [];
    let verdict: Verdict = 'committed';
    for (
      let record = first;
      record === first || (record && isLinked(record));
      record = records[++index]
    ) {
      if (verdict !== 'aborted' && record.kind === RecordKind.COMMIT && record.reads.length > 0) {
        const own = this.#judge(record, position, index);
        if (own !== 'committed') verdict = own;
      }
      verdicts.push(verdict);
    }
    return verdicts;
  }

  #judge({ snapshot, reads }: Commit, position: number, index: number): Verdict {
    const known = this.#checkpoints.verdictOf(position, index);
    if (known) return 'committed';
    if (position - snapshot >= CONFLICT_WINDOW) return 'aborted';
    if (this.#committed.conflictsWith(reads, snapshot)) return 'aborted';
    if (this.#isBelowLimit(snapshot, position)) return 'aborted';
    if (known === false) {
      this.unrepeatableEnd = position + 1;
      return 'aborted';
    }
    if (this.#doubtful.conflictsWith(reads, snapshot)) return 'in doubt';
    // The keys of the earlier commits in doubt are known, and have been compared above.
    const isLost = ({ object }: Read): boolean =>
      this.#losses
        .of(streamOf(object), snapshot, position)
        .some(({ start, isCertain }) => isCertain || !this.inDoubt.includes(start));
    return reads.some(isLost) || this.#mayHaveLostLimit(snapshot, position)
      ? 'in doubt'
      : 'committed';
  }

  #isBelowLimit(snapshot: number, position: number): boolean {
    if (snapshot >= this.#checkpoints.limitAt(position)) return false;
    this.unrepeatableEnd = position + 1;
    return true;
  }

  /** A checkpoint can have aborted a commit only if its mark and its record are both above the snapshot. */
  #mayHaveLostLimit(snapshot: number, position: number): boolean {
    const lost = this.#losses
      .of(CHECKPOINTS_ID, snapshot, position)
      .filter(({ start }) => !this.#checkpoints.has(start));
    const count = lost.reduce((sum, { start, end }) => sum + end - start, 0);
    return count > (this.#lastMark >= snapshot ? 0 : 1);
  }
}

/** The position of the last change of each key, within the conflict window. See ReadSet for the rules. */
class LastChanges {
  /** The keys are `object` for any change, `object:` for the whole object, and `object:key`. */
  #recent = new Map<string, number>();
  #older = new Map<string, number>();
  #recentFrom = 0;

  add(updates: readonly Update[], position: number): void {
    if (position - this.#recentFrom > CONFLICT_WINDOW) {
      [this.#older, this.#recent, this.#recentFrom] = [this.#recent, new Map(), position];
    }
    for (const update of updates) {
      if (isRelocation(update)) continue;
      const { object, keys } = update;
      this.#recent.set(`${object}`, position);
      for (const key of keys.length === 0 ? [''] : keys)
        this.#recent.set(`${object}:${key}`, position);
    }
  }

  conflictsWith(reads: readonly Read[], snapshot: number): boolean {
    const isChanged = (name: string): boolean =>
      (this.#recent.get(name) ?? this.#older.get(name) ?? -1) >= snapshot;
    return reads.some(({ object, key }) =>
      key === undefined
        ? isChanged(`${object}`)
        : isChanged(`${object}:`) || isChanged(`${object}:${key}`),
    );
  }
}
