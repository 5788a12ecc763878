/**
 * The incremental backup of one log: a folder of immutable files (backup-file.ts). The log contains its own
 * checkpoints, so the state after a step needs only the positions from that step's trim mark to its end.
 * Every call on the folder is async, because a stalled mount must not block the thread.
 */
import * as fs from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { randomHex } from '../../../common/random.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { codeOf, UNSYNCABLE_CODES } from '../files/disk-folder.ts';
import {
  type Ownership,
  PRIVATE_FOLDER_MODE,
  PRIVATE_MODE,
  shareFolder,
  shareWithGroup,
} from '../files/file-ownership.ts';
import { BACKUP_FOLDER } from '../locks/store-directory.ts';
import {
  type BackupFile,
  nameOf,
  parseName,
  type ReadOptions,
  type ReadResult,
  readSteps,
} from './backup-file.ts';
import { JUMP_MS } from './step-times.ts';

export type Write = (bytes: Uint8Array) => Promise<unknown>;

/** What outlasts one listing of a folder. */
export interface FolderContext {
  /** The paths of the files that were found damaged. */
  readonly damaged: Set<string>;
  /** The time that expire() has last recorded. A full target may not even take an empty file. */
  expiryAt?: number | undefined;
  /** Called whenever the file system has responded. */
  onProgress?(): void;
  /** Receives the size of each read. */
  onRead?(bytes: number): void;
}

export const TEMPORARY_NAME = /^[0-9a-f]{32}\.tmp$/;
const EXPIRY_NAME = /^expiry-(\d+)\.tmp$/;
/** A temporary file that has not been written for this long was left by a killed process. */
const TEMPORARY_MS_MAX = 60_000;
/** A run is merged at either size. At one small step per second, that leaves about 340 files per day. */
const [MERGED_FILES, MERGED_BYTES] = [256, 2 ** 26];
/** Larger steps are not merged, so a merge does not copy a large checkpoint again. */
const MERGED_STEP_BYTES_MAX = 2 ** 23;
/** The newest files are not merged, because another writer may be about to continue one of them. */
const SPARED_FILES = 16;

export class BackupFolder {
  readonly path: string;
  /** The folders of a directory are numbered in the order of their creation. */
  readonly number: number;
  /** The files in the order of the log. Read-only outside this class. */
  readonly files: BackupFile[];
  /** All names in the folder when it was listed. */
  readonly names: readonly string[];
  readonly context: FolderContext;
  /** The files that have positions, by their end. The longest range is first. */
  readonly #byEnd: Partial<Record<number, BackupFile[]>> = {};

  private constructor(path: string, names: readonly string[], context: FolderContext) {
    [this.path, this.names, this.context] = [path, names, context];
    this.number = Number(/-(\d+)$/.exec(path)?.[1] ?? 0);
    this.files = names.map(parseName).filter((file) => file !== undefined);
    this.files.sort((a, b) => a.end - b.end || a.time - b.time);
    for (const file of this.files.toSorted((a, b) => a.first - b.first))
      if (file.first < file.end) (this.#byEnd[file.end] ??= []).push(file);
    context.onProgress?.();
  }

  /** Lists a folder. A missing folder has no files. */
  static async list(path: string, context: FolderContext): Promise<BackupFolder> {
    return new BackupFolder(path, (await fs.readdir(path).catch(ignoreMissing)) ?? [], context);
  }

  /** Lists the subfolders that belong to logs. Returns those that have files, and this one if it has any. */
  async logs(): Promise<BackupFolder[]> {
    const folders: BackupFolder[] = [this];
    for (const name of this.names.filter((one) => BACKUP_FOLDER.test(one)))
      folders.push(await BackupFolder.list(join(this.path, name), this.context));
    return folders.filter(({ files }) => files.length > 0).sort((a, b) => b.number - a.number);
  }

  /** Returns `last` and its ancestors, newest first, until one includes `position` or has no parent. */
  chainOf(last: BackupFile, position: number): BackupFile[] {
    const chain: BackupFile[] = [];
    for (let file: BackupFile | undefined = last; file !== undefined;) {
      chain.push(file);
      file = file.first > position ? this.parentOf(file) : undefined;
    }
    return chain;
  }

  /** Returns the files whose last step can be restored, unless there is damage that has yet to be found. */
  complete(): BackupFile[] {
    const starts = new Map<BackupFile | undefined, number>();
    return this.files.filter((file) => {
      starts.set(file, starts.get(this.parentOf(file)) ?? file.first);
      return starts.get(file)! <= file.trimMark && !this.isDamaged(file);
    });
  }

  /** Marks the files that have the wrong size as damaged. */
  async checkSizes(): Promise<void> {
    for (const file of this.files) {
      const stats = await this.#watch(fs.stat(this.pathOf(file)).catch(ignoreMissing));
      if (stats?.size !== file.bytes) this.context.damaged.add(this.pathOf(file));
    }
  }

  /** See readSteps(). Marks the file if it is damaged. */
  async read(file: BackupFile, options: ReadOptions = {}): Promise<ReadResult> {
    const handle = await fs.open(this.pathOf(file), 'r');
    const { onRead } = this.context;
    const result = await readSteps(handle, file, options, onRead).finally(() => handle.close());
    if (!result.next && result.last?.end !== file.end) this.context.damaged.add(this.pathOf(file));
    return result;
  }

  /** Creates the folder durably. Rejects if its directory is missing, as on an unmounted disk. */
  async create(ownership?: Ownership): Promise<void> {
    await fs.mkdir(this.path, PRIVATE_FOLDER_MODE).catch((error) => {
      if (codeOf(error) === 'ENOENT') throw noDirectoryError(dirname(this.path));
      if (codeOf(error) !== 'EEXIST') throw error;
    });
    if (ownership !== undefined) await this.#watch(shareFolder(this.path, ownership));
    for (let path = this.path; path !== dirname(path); path = dirname(path))
      await this.sync(dirname(path));
  }

  async sync(path = this.path): Promise<void> {
    try {
      const handle = await this.#watch(fs.open(path, 'r'));
      await handle.sync().finally(() => handle.close());
    } catch (error) {
      if (![...UNSYNCABLE_CODES, 'EINVAL', 'EISDIR'].includes(codeOf(error) ?? '')) throw error;
    }
  }

  /** Adds a file atomically and durably. Adds nothing if `fill` resolves to undefined. */
  async add(
    ownership: Ownership | undefined,
    fill: (write: Write) => Promise<BackupFile | undefined>,
  ): Promise<BackupFile | undefined> {
    const temporary = join(this.path, `${randomHex()}.tmp`);
    const handle = await this.#watch(fs.open(temporary, 'wx', PRIVATE_MODE));
    try {
      if (ownership !== undefined) await shareWithGroup(handle, ownership);
      const file = await fill((bytes) => this.#watch(handle.writeFile(bytes)));
      if (file === undefined) return undefined;
      await this.#watch(handle.datasync());
      // Close BEFORE renaming, because a mounted bucket uploads a file when it is closed.
      await this.#watch(handle.close());
      await this.#watch(fs.rename(temporary, this.pathOf(file)));
      await this.sync();
      return file;
    } finally {
      await handle.close().catch(() => {});
      await this.#remove(temporary).catch(() => {});
    }
  }

  /** Concatenates each complete run of small files that all of the newest files continue. */
  async merge(ownership: Ownership | undefined): Promise<void> {
    const [chain, used] = [[] as BackupFile[], new Set<BackupFile>()];
    const wanted = new Set(this.files.slice(-SPARED_FILES - 1));
    for (const file of this.files.toReversed()) {
      // A full copy needs no parent, and follows any file that ends below it.
      const { first = 0, trimMark } = chain.at(-1) ?? {};
      if (!wanted.delete(file) && !(!wanted.size && first === trimMark && file.end < first))
        continue;
      // A step that only trims is not merged, because a reader takes the first step at `end` for the last.
      if (wanted.size === 0 && !(file.first === file.end && isMergeable(file))) chain.push(file);
      const parent = this.parentOf(file);
      if (parent !== undefined) wanted.add(parent);
      used.add(file);
    }
    for (let start = 0, end = 0; start < chain.length; start = ++end) {
      while (end < chain.length && isMergeable(chain[end])) end++;
      const run = chain.slice(start, end).reverse();
      const bytes = run.reduce((sum, file) => sum + file.bytes, 0);
      if (run.length < (start === 0 && bytes < MERGED_BYTES ? MERGED_FILES : 2)) continue;
      const merged = await this.add(ownership, async (visit) => {
        for (const file of run)
          if ((await this.read(file, { visit })).last === undefined) return undefined;
        const { first, before } = run[0];
        return { ...chain[start], first, before, steps: run.length, bytes };
      }).catch(ignoreMissing);
      if (merged === undefined) continue;
      // Remove the files only AFTER their replacement is durable, and with them the dead ends among them.
      const isWithin = ({ first }: BackupFile) => first >= merged.first && first < merged.end;
      for (const file of this.files.filter((one) => isWithin(one) && isMergeable(one)))
        if (run.includes(file) || !used.has(file)) await this.#remove(this.pathOf(file));
    }
  }

  /**
   * Removes the files that no state of the last `keepMs` needs. The clock may be ahead, so a step only
   * records its time in the name of an empty file. A step whose clock has passed that time removes them.
   */
  async expire(nowMs: number, keepMs: number): Promise<void> {
    const recorded = this.names.flatMap((name) => EXPIRY_NAME.exec(name)?.[1] ?? []).map(Number);
    // If no earlier state is to be retained, no clock can remove too much.
    const dueAt = keepMs === 0 ? nowMs : Math.min(...recorded, this.context.expiryAt ?? Infinity);
    const due = dueAt <= nowMs ? this.#expiredAt(dueAt, keepMs) : { files: [], overdueMs: 0 };
    // A clock that has jumped may stay wrong for many steps.
    const isWaiting = due.files.length > 0 && due.overdueMs > JUMP_MS && nowMs < dueAt + keepMs;
    if (!isWaiting) {
      for (const file of due.files) await this.#remove(this.pathOf(file));
      const hasMore = this.#expiredAt(nowMs, keepMs).files.length > due.files.length;
      this.context.expiryAt = hasMore ? nowMs : undefined;
      const pathOf = (time: number): string => join(this.path, `expiry-${time}.tmp`);
      for (const time of recorded) await this.#remove(pathOf(time));
      if (hasMore) await (await this.#watch(fs.open(pathOf(nowMs), 'a', PRIVATE_MODE))).close();
    }
    for (const name of this.names.filter((one) => TEMPORARY_NAME.test(one))) {
      const stats = await fs.stat(join(this.path, name)).catch(ignoreMissing);
      if (stats && stats.mtimeMs < nowMs - TEMPORARY_MS_MAX)
        await this.#remove(join(this.path, name));
    }
  }

  pathOf(file: BackupFile): string {
    return join(this.path, nameOf(file));
  }

  /** Returns the file that `file` continues. */
  parentOf({ first, before }: BackupFile): BackupFile | undefined {
    return this.#byEnd[first]?.find((one) => one.after === before && !this.isDamaged(one));
  }

  isDamaged(file: BackupFile): boolean {
    return this.context.damaged.size > 0 && this.context.damaged.has(this.pathOf(file));
  }

  /** Returns the files that are not needed at `nowMs`, and since when. It ignores times in the future. */
  #expiredAt(nowMs: number, keepMs: number): { files: BackupFile[]; overdueMs: number } {
    const complete = this.complete();
    let oldest: BackupFile | undefined;
    for (const file of complete.filter(({ time }) => time <= nowMs)) {
      if (file.time > nowMs - keepMs) break;
      // A file that is dated before an earlier file may have been made within `keepMs`.
      if (file.time >= (oldest?.time ?? 0)) oldest = file;
    }
    const from = Math.max(0, this.files.indexOf(oldest!));
    const needed = this.files
      .slice(from)
      .reduce((min, one) => Math.min(min, one.trimMark), Infinity);
    const files = this.files.slice(0, from).filter((file) => file.end <= needed);
    return { files, overdueMs: nowMs - keepMs - (oldest?.time ?? 0) };
  }

  #remove(path: string): Promise<void> {
    return this.#watch(fs.unlink(path).catch(ignoreMissing));
  }

  #watch<T>(call: Promise<T>): Promise<T> {
    return call.finally(this.context.onProgress);
  }
}

/** A full copy is not merged, so that the files before it can expire. */
function isMergeable({ steps, bytes, first, trimMark }: BackupFile): boolean {
  return steps === 1 && bytes <= MERGED_STEP_BYTES_MAX && first > trimMark;
}

function noDirectoryError(directory: string): TangoError {
  const text = `the directory of an incremental backup must exist: directory=${directory}`;
  const command =
    process.platform === 'win32' ? `mkdir "${directory}"` : `mkdir -p ${shellWord(directory)}`;
  const remedy = `check that its volume is mounted; before the first backup, run once: ${command}`;
  return new TangoError('ERR_INVALID_ARGUMENT', `${text}; ${remedy}`);
}

function shellWord(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Another writer may remove a file at any time. */
export function ignoreMissing(error: unknown): undefined {
  if (codeOf(error) !== 'ENOENT') throw error;
}
