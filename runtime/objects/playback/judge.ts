/**
 * Decides whether a commit record takes effect (protocol.md#commit): it does if and only if nothing that it
 * has read was changed between its snapshot and itself, by changes that have taken effect.
 *
 *   snapshot                    commit
 *      ▼                          ▼
 *   ───┬───┬───┬───┬───┬───┬───┬──┬───▶ log      looked at: the entries in [snapshot, commit), and
 *      │ a │   │ b │   │   │ c │  │              the records before it in its own entry
 *
 * This follows from the log alone, so every thread comes to the same verdict, whatever it hosts, without
 * asking other threads and without a decision record. Usually the entries in between were just played, or
 * belong to streams of which nothing was read (grant-ring.ts). For the others, a thread looks up what other
 * threads have found (verdict-cache.ts), or reads the log.
 *
 * Two bounds keep that short, and depend on positions alone: a commit CONFLICT_WINDOW or more above its
 * snapshot aborts, and so does one whose snapshot is below the limit of the last checkpoint record before
 * it, since what is there may be trimmed.
 */
import { CheckpointTable, type KnownVerdicts } from '../base/checkpoint-table.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import { wholeRecords } from '../records/large-record.ts';
import type { LogClient, Position, Procedure } from '../records/log.ts';
import { ReadSet } from '../records/read-set.ts';
import { type BatchRecord, type Commit, RecordKind } from '../records/record.ts';
import {
  type Aborted,
  type JudgedEntry,
  NONE_ABORTED,
  NOTHING,
  RecentEntries,
} from './recent-entries.ts';

/** How far a commit that can succeed may be above its snapshot, in positions. */
export const CONFLICT_WINDOW = 2 ** 16;

type Records = readonly BatchRecord[];

/** An entry that is being judged. */
class Case {
  readonly position: Position;
  readonly records: Records;
  readonly aborted = new Set<number>();
  /** The record that is being looked at, what it has read, and how far that was compared. */
  index = 0;
  reads: ReadSet | undefined;
  next: Position = 0;
  isTouched = false;

  constructor(position: Position, records: Records) {
    this.position = position;
    this.records = records;
  }
}

export class Judge {
  readonly #client: LogClient;
  readonly #loader: EntryLoader;
  readonly recent = new RecentEntries();
  /** Those in the log when this pass began, or jumped, and those that it has reached since. */
  #checkpoints = new CheckpointTable();

  constructor(client: LogClient, loader: EntryLoader) {
    this.#client = client;
    this.#loader = loader;
  }

  /**
   * For a pass that does not begin at 0: the checkpoints in the log. Those that are not in it were trimmed,
   * and so were the entries that their limits apply to.
   */
  learnAll(checkpoints: CheckpointTable): void {
    // Some that this pass has reached may be trimmed, and their limits hold on.
    this.#checkpoints = this.#checkpoints.with(checkpoints);
    this.recent.quietFrom = Number.POSITIVE_INFINITY;
  }

  hasLearnt(position: Position): boolean {
    return this.#checkpoints.has(position);
  }

  /** The pass has reached the checkpoint record at `position`: what is judged from now on is above it. */
  passCheckpoint(position: Position, verdicts: KnownVerdicts): void {
    // No snapshot is below the limit any more, so nothing below it will be looked at.
    this.#checkpoints = this.#checkpoints.from(verdicts.limit);
    this.#checkpoints.add({ ...verdicts, position });
  }

  /** The lowest snapshot, and the lowest part, with which a commit at `position` can succeed. */
  limitAt(position: Position): Position {
    return this.#checkpoints.limitAt(position);
  }

  /**
   * Which records of the entry have no effect; undefined: something has to be read first, see decide().
   * `isOwn`: the thread has just appended the entry, and this pass plays all that the thread has open.
   */
  tryDecide(position: Position, records: Records, isOwn = false): Aborted | undefined {
    let aborted: Set<number> | undefined;
    let isCompared = false;
    for (let index = 0; index < records.length; index++) {
      const record = records[index];
      if (record.kind === RecordKind.LARGE) return undefined;
      if (record.kind !== RecordKind.COMMIT || record.reads.length === 0) continue;
      // It has read what the thread has open, and nothing else.
      const isQuiet = index === 0 && record.snapshot >= (isOwn ? this.recent.quietFrom : position);
      if (isQuiet && !this.#isBeyond(record, position)) continue;
      const isValid = this.#tryCompare(position, records, index, aborted ?? NONE_ABORTED);
      if (isValid === undefined) return undefined;
      isCompared ||= record.snapshot < position;
      if (!isValid) aborted = (aborted ?? new Set()).add(index);
    }
    // The writer alone tells its verdict: other threads would only wait for the same cache line.
    if (isCompared && isOwn && !isOfOneObject(records)) {
      this.#client.memory.verdicts.put(position, told(records, aborted));
    }
    return aborted ?? NONE_ABORTED;
  }

  /**
   * As tryDecide, for whole records; reads what it has to. A record that is still in parts has no effect
   * (large-record.ts). Throws ERR_TRIMMED if a checkpoint has passed this thread.
   */
  *decide(position: Position, records: Records): Procedure<Aborted> {
    const found = new Map<Position, JudgedEntry>();
    const cases = [new Case(position, records)];
    for (let top = cases.at(-1); top !== undefined; top = cases.at(-1)) {
      const depends = yield* this.#proceed(top, found);
      if (depends !== undefined) {
        cases.push(depends);
        continue;
      }
      cases.pop();
      found.set(top.position, { records: top.records, aborted: top.aborted, bytes: 0 });
      this.#client.memory.verdicts.put(top.position, told(top.records, top.aborted));
    }
    return found.get(position)?.aborted ?? NONE_ABORTED;
  }

  /**
   * The records of the entry at `position`, those in parts made whole unless they have no effect: their
   * parts may be trimmed. Throws ERR_TRIMMED, ERR_CORRUPT.
   */
  *whole(position: Position, records: Records): Procedure<Records> {
    const hasAborted = (index: number): boolean => this.#known(position, index) === false;
    return yield* wholeRecords(this.#loader, records, this.limitAt(position), hasAborted);
  }

  #isBeyond({ snapshot }: Commit, position: Position): boolean {
    if (position - snapshot >= CONFLICT_WINDOW) return true;
    return snapshot < this.#checkpoints.highestLimit && snapshot < this.limitAt(position);
  }

  /** Whether the record `index` takes effect; undefined: no thread has told, and the log has to be read. */
  #tryCompare(
    position: Position,
    records: Records,
    index: number,
    aborted: Aborted,
  ): boolean | undefined {
    const commit = records[index] as Commit;
    if (this.#isBeyond(commit, position)) return false;
    const reads = new ReadSet(commit.reads);
    if (isTouched(reads, records, index, aborted)) return false;
    for (let at = commit.snapshot; at < position; at++) {
      const entry = this.recent.get(at);
      if (entry === undefined) {
        const { sequencer, verdicts } = this.#client.memory;
        const next = sequencer.nextOf(reads, at, position);
        if (next === at) return verdicts.get(position, index);
        at = next - 1;
      } else if (isTouched(reads, entry.records, entry.records.length, entry.aborted)) return false;
    }
    return true;
  }

  /** Continues a case to its end, or to an entry whose own case has to be decided first. */
  *#proceed(one: Case, found: Map<Position, JudgedEntry>): Procedure<Case | undefined> {
    const { position, records, aborted } = one;
    for (; one.index < records.length; one.index++) {
      const record = records[one.index];
      if (record.kind === RecordKind.LARGE) aborted.add(one.index);
      if (record.kind !== RecordKind.COMMIT || record.reads.length === 0) continue;
      if (one.reads === undefined) {
        const known = this.#known(position, one.index);
        const isDecided = known !== undefined || this.#isBeyond(record, position);
        if (isDecided && !known) aborted.add(one.index);
        if (isDecided) continue;
        one.reads = new ReadSet(record.reads);
        one.next = record.snapshot;
        one.isTouched = isTouched(one.reads, records, one.index, aborted);
      }
      for (; !one.isTouched && one.next < position; one.next++) {
        one.next = this.#client.memory.sequencer.nextOf(one.reads, one.next, position);
        if (one.next === position) break;
        const entry = yield* this.#entryAt(one.next, found);
        const isHit = isTouched(one.reads, entry.records, entry.records.length, entry.aborted);
        // Only changes that would conflict have to be decided.
        if (isHit && entry instanceof Case) return entry;
        one.isTouched = isHit;
      }
      if (one.isTouched) aborted.add(one.index);
      one.reads = undefined;
    }
    return undefined;
  }

  /** The entry at `position`; a case if it is not known what has aborted. */
  *#entryAt(position: Position, found: Map<Position, JudgedEntry>): Procedure<JudgedEntry | Case> {
    const recent = this.recent.get(position) ?? found.get(position);
    if (recent !== undefined) return recent;
    const batch = yield* this.#loader.load(position);
    if (typeof batch === 'string') return NOTHING;
    const records = yield* this.whole(position, batch.records);
    const aborted = new Set<number>();
    for (const [index, record] of records.entries()) {
      if (record.kind === RecordKind.LARGE) aborted.add(index);
      if (record.kind !== RecordKind.COMMIT || record.reads.length === 0) continue;
      const isCommitted = this.#known(position, index);
      if (isCommitted === undefined) return new Case(position, records);
      if (!isCommitted) aborted.add(index);
    }
    return { records, aborted, bytes: batch.bytes };
  }

  #known(position: Position, index: number): boolean | undefined {
    const known = this.#checkpoints.verdictOf(position, index);
    return known ?? this.#client.memory.verdicts.get(position, index);
  }
}

function isTouched(reads: ReadSet, records: Records, end: number, aborted: Aborted): boolean {
  for (let i = 0; i < end; i++) {
    if (reads.isTouchedBy(records[i]) && !aborted.has(i)) return true;
  }
  return false;
}

/** Every thread that plays such an entry has the object open, and has played what decides its commit. */
function isOfOneObject(records: Records): boolean {
  const [record] = records;
  if (records.length > 1 || record.kind !== RecordKind.COMMIT) return false;
  const { object } = record.reads[0];
  const isOfIt = (one: { object: number }): boolean => one.object === object;
  return record.reads.every(isOfIt) && record.updates.every(isOfIt);
}

function told(records: Records, aborted: Aborted | undefined): boolean[] {
  return records.map((_, index) => !(aborted?.has(index) ?? false));
}
