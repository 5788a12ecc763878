/**
 * `tango.backup(directory, { incremental: true })` (protocol.md#incremental-backup). A step has these parts:
 *
 *   find this log's folder ──▶ copy the new positions ──▶ merge small files ──▶ remove old files
 *
 * A log has no identity that survives a restore, or that distinguishes it from a `cp`, so it is recognized by
 * its entries. Writers need no lock, because each file names the file that it continues.
 */
import { fstatSync } from 'node:fs';
import { join } from 'node:path';
import { crc32 } from 'node:zlib';
import { checkSignal } from '../../../common/arguments.ts';
import { clockMs } from '../../../common/dates.ts';
import { randomBelow } from '../../../common/random.ts';
import { wakeAfter } from '../../log/abort.ts';
import { durableTail, untilDurable, untilDurableOrRejected } from '../../log/durable-results.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { Position } from '../../log/log-entry.ts';
import { countTrimmed, type Range } from '../../log/position-reader.ts';
import { pause } from '../../log/procedure.ts';
import { readPosition } from '../../log/read.ts';
import { type BackupSource, ownershipOfBackup, unlessOvertaken } from '../backup.ts';
import type { Ownership } from '../files/file-ownership.ts';
import { STORE_NAME } from '../files/file-system.ts';
import { FORMAT, ID_END, type StoreShape, shapeOf } from '../format/store-shape.ts';
import { directoryError, hasStoreError } from '../locks/store-directory.ts';
import { LogBatches } from '../log-batches.ts';
import { type BackupFile, encodeHeader, nameOf, withEntries } from './backup-file.ts';
import { BackupFolder, type FolderContext, type Write } from './backup-folder.ts';

/** A pin ends after this time without progress, so that a stalled target cannot make the log grow. */
const PIN_MS_MAX = 4000;
/** A merge that fails may have filled the target for a moment, so it is not repeated in every step. */
const STEPS_BETWEEN_ATTEMPTS = 16;

/** This log's folder. `parent` is its newest file, unless the next step has to be a full copy. */
interface Target {
  readonly folder: BackupFolder;
  readonly parent?: BackupFile | undefined;
}

export class IncrementalBackup {
  readonly #log: BackupSource;
  readonly #path: string;
  readonly #context: FolderContext;
  readonly #shape: StoreShape;
  /** See BackupFile.source. A file with any of `#sources` is this log's own. */
  readonly #source: number;
  readonly #sources: readonly number[];
  #ownership: Ownership | undefined;
  #running: Promise<unknown> = Promise.resolve();
  #next: Promise<Position> | undefined;
  #keepMs = 0;
  /** The signals of the calls that share the next step, and of the calls that share the running step. */
  #nextSignals: (AbortSignal | undefined)[] = [];
  #signals: (AbortSignal | undefined)[] = [];
  /** The folder, its newest file and `#trimmed.trims` after the last step. */
  #last: { readonly path: string; readonly file: BackupFile; readonly trims?: number } | undefined;
  /** See StepHeader.trimmed. `trims` is a number that every trim of any kind increases. */
  #trimmed = { trims: -1, ranges: [] as Range[] };
  #unpin = (): void => {};
  #stepsUntilMerge = 0;
  /** See #tryUpkeep(). */
  readonly #failing = new Set<string>();

  /** @param name Distinguishes a log in memory from all others. */
  constructor(log: BackupSource, path: string, name: string, onProgress: () => void) {
    const { sharedFile, capabilities, sizes } = log.client.memory;
    [this.#log, this.#path, this.#shape] = [log, path, shapeOf(sizes, 0)];
    this.#context = { damaged: new Set(), onProgress };
    const file =
      capabilities.hasDurableMark && fstatSync(sharedFile.descriptor(), { bigint: true });
    // A copy of the store has its id, and may reuse its inode number. Without statx(), Node reports the time
    // of the last change as the birth time. In a new file, the two may also be equal.
    const births = file && file.birthtimeNs !== file.ctimeNs ? [file.birthtimeNs, 0] : [0];
    const identities = file ? births.map((ns) => `${sharedFile.id} ${file.ino} ${ns}`) : [name];
    this.#sources = capabilities.isRemote ? [0] : identities.map((identity) => crc32(identity));
    [this.#source] = this.#sources;
  }

  /** Resolves to the end of the backup (exclusive). All calls during one step share the next step. */
  step(keepMs: number, signal?: AbortSignal): Promise<Position> {
    this.#nextSignals.push(signal);
    this.#keepMs = Math.max(keepMs, this.#next ? this.#keepMs : 0);
    this.#next ??= this.#running.then(async () => {
      this.#next = undefined;
      this.#signals = this.#nextSignals.splice(0);
      const end = await this.#step(this.#keepMs).catch((error) => {
        throw directoryError(this.#path, error);
      });
      this.#log.client.memory.sequencer.setBackupStepAt(Math.floor(clockMs()));
      return end;
    });
    this.#running = this.#next.catch(() => {}).then(() => this.#unpin());
    return this.#next;
  }

  /** Throws ERR_ABORTED once every call that shares the running step has been aborted. */
  #checkSignals(): void {
    if (this.#signals.every((signal) => signal?.aborted)) checkSignal(this.#signals[0]);
  }

  async #step(keepMs: number): Promise<Position> {
    this.#checkSignals();
    this.#ownership = ownershipOfBackup(this.#log, this.#path);
    const last = this.#last && (await BackupFolder.list(this.#last.path, this.#context));
    const { folder, parent } =
      (last && (await this.#recognize(last))) ?? (await this.#findTarget());
    if (folder.files.length === 0) await folder.create(this.#ownership);
    if (parent !== undefined) this.#last = { ...this.#last, path: folder.path, file: parent };
    let isLonger = false;
    try {
      const file = await unlessOvertaken(() => this.#tryCopy(folder, parent));
      this.#unpin();
      this.#last = { path: folder.path, file, trims: this.#trimmed.trims };
      isLonger = file !== parent;
      if (isLonger) folder.files.push(file);
      return file.end;
    } finally {
      if (isLonger && this.#stepsUntilMerge-- <= 0) {
        if (!(await this.#tryUpkeep('merged', folder, () => folder.merge(this.#ownership))))
          this.#stepsUntilMerge = STEPS_BETWEEN_ATTEMPTS;
      }
      // Remove files even after a failure, because the target may be full.
      await this.#tryUpkeep('removed', folder, () => folder.expire(Math.floor(clockMs()), keepMs));
    }
  }

  /** The step does not depend on `work`, so only the first failure in a row is reported, as a warning. */
  async #tryUpkeep(
    what: string,
    folder: BackupFolder,
    work: () => Promise<void>,
  ): Promise<boolean> {
    try {
      await work();
      this.#failing.delete(what);
    } catch (error) {
      const text = `old files of the backup cannot be ${what}: folder=${folder.path}`;
      const options = { type: 'TangoWarning', code: 'TANGO_BACKUP_UPKEEP_FAILED' };
      if (!this.#failing.has(what))
        process.emitWarning(`${text}: ${(error as Error).message}`, options);
      this.#failing.add(what);
    }
    return !this.#failing.has(what);
  }

  /** Finds this log among the folders, newest first, or chooses the name of a new folder. */
  async #findTarget(): Promise<Target> {
    const directory = await BackupFolder.list(this.#path, this.#context);
    if (directory.names.includes(STORE_NAME)) throw hasStoreError(this.#path);
    const folders = await directory.logs();
    let target: Target | undefined;
    for (const folder of folders) target ??= await this.#recognize(folder);
    // The threads and processes that share a log choose the same name, unless the log is in etcd.
    const id = (this.#source || randomBelow(ID_END)).toString(16).padStart(8, '0');
    const path = join(this.#path, `log-${id}-${(folders[0]?.number ?? 0) + 1}`);
    target ??= { folder: await BackupFolder.list(path, this.#context) };
    const other = folders.find((folder) => folder !== target.folder);
    if (other !== undefined) {
      const text = `the directory also has the backup of another log: folder=${other.path}`;
      const remedy = 'if this log has lost its data, restore that folder; otherwise move it away';
      const options = { type: 'TangoWarning', code: 'TANGO_BACKUP_OF_OTHER_LOG' };
      process.emitWarning(`${text}; ${remedy}`, options);
    }
    return target;
  }

  /** Resolves to undefined if the folder has the backup of another log, or of one that has diverged. */
  async #recognize(folder: BackupFolder): Promise<Target | undefined> {
    const { client, run } = this.#log;
    const newest = folder.files.at(-1);
    if (newest === undefined) return { folder };
    // Another process may have made the newest step just now.
    if (client.upstream && client.tail() < newest.end) await run(client.upstream.sync());
    if (client.tail() < newest.end) return undefined;
    const known = this.#last?.path === folder.path ? this.#last.file : undefined;
    const isSameSource = this.#sources.includes(newest.source);
    if (known === undefined) await folder.checkSizes();
    if (known === undefined || nameOf(known) !== nameOf(newest)) {
      const isOwn = isSameSource && (this.#source !== 0 || known !== undefined);
      const chain = folder.chainOf(newest, newest.trimMark);
      const from = isOwn ? this.#comparable(chain, known) : await startOfState(folder, chain);
      const found = from && (await this.#read(from.first, newest.end, from.before));
      // If trims have made the comparison impossible, the identity of the source decides.
      if (found?.after !== newest.after && (!isOwn || found?.trimmed === 0)) return undefined;
      // Its writer may have died before the file's name was durable.
      await folder.sync();
      if (found?.after !== newest.after) return { folder };
    }
    const canContinue = isSameSource && folder.complete().at(-1) === newest;
    return { folder, parent: canContinue ? newest : undefined };
  }

  /** Returns the oldest file whose positions the log still has, or a later one that has been compared. */
  #comparable(chain: readonly BackupFile[], known: BackupFile | undefined): BackupFile | undefined {
    const trimMark = this.#log.client.memory.sequencer.trimMark();
    const files = chain.filter(({ first }) => first >= trimMark && first < chain[0].end);
    return files.find(({ first }) => first <= (known?.end ?? -1)) ?? files.at(-1);
  }

  /** Resolves to the folder's newest file, or to undefined if a trim has invalidated the copy. */
  async #tryCopy(folder: BackupFolder, parent?: BackupFile): Promise<BackupFile | undefined> {
    const { first, end, trimMark, nowMs, count } = await this.#log.run(this.#chooseRange(parent));
    const trimmed = this.#trimmed.ranges.filter((range) => range[1] > trimMark);
    const hasNewTrims = trimmed.length > 0 && this.#trimmed.trims !== this.#last?.trims;
    if (end === parent?.end && trimMark === parent.trimMark && !hasNewTrims) return parent;
    // The time decides the order of files with the same end.
    const newest = folder.files.at(-1);
    const time = Math.max(Math.floor(nowMs), newest?.end === end ? newest.time + 1 : 0);
    const range = { first, end, trimMark, time, before: first === parent?.end ? parent.after : 0 };
    const header = encodeHeader({ format: FORMAT, ...range, shape: this.#shape, trimmed });
    return folder.add(this.#ownership, async (write) => {
      await write(header);
      const found = await this.#read(first, end, range.before, { seed: crc32(header), write });
      // The counts differ if log.trim() has removed an entry since the tail was read.
      if (found?.trimmed !== count) return undefined;
      const bytes = header.length + found.bytes;
      return { ...range, after: found.after, source: this.#source, steps: 1, bytes };
    });
  }

  *#chooseRange(parent: BackupFile | undefined) {
    const { client, recordLoss } = this.#log;
    const { sequencer, sharedFile, capabilities, counters } = client.memory;
    this.#pin(Math.max(parent?.end ?? 0, sequencer.trimMark()));
    const trims = counters.sum().trims + sharedFile.trimsBatch();
    if (trims !== this.#trimmed.trims) {
      // Another thread may have noted a trim of another process, but not yet applied it.
      if (client.upstream !== undefined) yield* client.upstream.sync();
      const end = capabilities.hasDurableMark ? sharedFile.trimsEnd() : client.tail();
      const ranges: Range[] = [];
      yield* countTrimmed(client, sequencer.trimMark(), end, ranges);
      this.#trimmed = { trims, ranges };
    }
    // Read the trim mark BEFORE fetching entries, so that the range has the checkpoint above it.
    const trimMark = Math.max(parent?.trimMark ?? 0, sequencer.trimMark());
    const first = Math.max(parent?.end ?? 0, trimMark);
    if (client.upstream !== undefined) yield* client.upstream.sync();
    if (trimMark !== parent?.trimMark) yield* recordLoss(client);
    const count = yield* countTrimmed(client, first, client.tail());
    const [tail, nowMs] = [client.tail(), clockMs()];
    // If the log's disk is full or has failed, copy the durable entries. In a shared store, the step fails
    // instead, because the trim mark may rely on entries that only another process knows to be durable.
    yield* (client.upstream ? untilDurable : untilDurableOrRejected)(client, tail);
    return { first, end: Math.min(tail, durableTail(client)), trimMark, nowMs, count };
  }

  /** Reads a range, and continues its checksum from `after`. Resolves to undefined if a trim overtakes it. */
  async #read(first: Position, end: Position, after: number, to?: { seed: number; write: Write }) {
    const { client, backend, run } = this.#log;
    const batches = new LogBatches(client, this.#shape.segmentBytes);
    let bytes = 0;
    // Write at least one batch, because its checksum covers the step's header.
    do {
      this.#pin(first);
      await run(collect(client, batches, first, end));
      // Check the trim mark AFTER reading the entries.
      if (client.memory.sequencer.trimMark() > first && first < end) return undefined;
      const threads = backend.incarnationsUsed(batches.writtenBy);
      const head = { number: 0, before: 0, first, trimMark: 0, threads, segments: 0, window: 0 };
      const batch = batches.batch.finish(to?.seed ?? 0, 0, head);
      after = withEntries(after, batch, this.#shape, end);
      [first, bytes] = [first + batches.batch.positions, bytes + batch.length];
      await to?.write(batch);
      this.#checkSignals();
    } while (first < end);
    return { after, bytes, trimmed: batches.trimmedPositions };
  }

  /** Moves the pin that delays automatic trims. Unlike a hold, it yields to a change that needs the space. */
  #pin(position: Position): void {
    const { history } = this.#log.client.pins;
    history.hold(position);
    this.#unpin();
    this.#context.onProgress?.();
    const cancel = wakeAfter(PIN_MS_MAX, () => this.#unpin());
    this.#unpin = () => {
      cancel();
      history.release(position);
      this.#unpin = () => {};
    };
  }
}

/** Returns the trim mark of a chain's newest state, and the running checksum there. */
async function startOfState(folder: BackupFolder, chain: readonly BackupFile[]) {
  const [{ trimMark, end }, oldest] = [chain[0], chain[chain.length - 1]];
  if (oldest.first > trimMark || trimMark === end) return undefined;
  let { before } = oldest;
  await folder.read(oldest, {
    isWanted: ({ first }) => first < trimMark,
    visit: (bytes, { shape }, batch) =>
      batch && (before = withEntries(before, bytes, shape, trimMark)),
  });
  return { first: trimMark, before };
}

/** Fills the batch with at least one position, unless the range is empty. */
function* collect(client: LogClient, batches: LogBatches, mark: Position, end: Position) {
  for (; ; yield* readPosition(client, mark)) {
    yield* pause(0);
    batches.collect({ mark, capacityFor: () => Number.POSITIVE_INFINITY }, end);
    if (batches.batch.positions > 0 || mark === end) return;
  }
}
