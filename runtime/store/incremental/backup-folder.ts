/**
 * The incremental backup of one log: a folder of immutable files (backup-file.ts). The log contains its own
 * checkpoints, so the state after a step needs only the positions from that step's trim mark to its end.
 * Every call on the folder is async, because a stalled mount must not block the thread.
 */
import * as fs from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { randomHex } from '../../../common/random.ts';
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

export type Write = (bytes: Uint8Array) => Promise<unknown>;

/** What outlasts one listing of a folder. */
export interface FolderContext {
  /** The paths of the files that were found damaged. */
  readonly damaged: Set<string>;
  /** Called whenever the file system has responded. */
  onProgress?(): void;
  /** Receives the size of each read. */
  onRead?(bytes: number): void;
}

const TEMPORARY_NAME = /^[0-9a-f]{32}\.tmp$/;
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

  /** Creates the folder durably. Without `mayCreateParents`, it fails if the directory has vanished. */
  async create(mayCreateParents: boolean, ownership?: Ownership): Promise<void> {
    await makeFolder(this.path, mayCreateParents);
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

  /** Removes the files that no state of the last `keepMs` needs. A time in the future is not trusted. */
  async expire(nowMs: number, keepMs: number): Promise<void> {
    const complete = this.complete();
    const recent = complete.findIndex(({ time }) => time > nowMs - keepMs && time <= nowMs);
    const oldest = complete.findLast(
      ({ time }, i) => time <= nowMs - keepMs && (recent < 0 || i < recent),
    );
    const from = Math.max(0, this.files.indexOf(oldest!));
    const needed = this.files
      .slice(from)
      .reduce((min, one) => Math.min(min, one.trimMark), Infinity);
    for (const file of this.files.slice(0, from))
      if (file.end <= needed) await this.#remove(this.pathOf(file));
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

/** Node's recursive mkdir hangs where directories cannot be created, as in `/proc`. */
async function makeFolder(path: string, withParents: boolean): Promise<void> {
  if (withParents && !(await fs.stat(dirname(path)).catch(ignoreMissing)) && dirname(path) !== path)
    await makeFolder(dirname(path), true);
  await fs
    .mkdir(path, PRIVATE_FOLDER_MODE)
    .catch((error) => codeOf(error) === 'EEXIST' || Promise.reject(error));
}

/** Another writer may remove a file at any time. */
export function ignoreMissing(error: unknown): undefined {
  if (codeOf(error) !== 'ENOENT') throw error;
}
