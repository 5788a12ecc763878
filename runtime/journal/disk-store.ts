/**
 * The owner's side of a log on disk. Opening has two phases, so that a refused open changes nothing:
 *
 *   fill()     finds the end of the store. A new or larger store is prepared under a temporary name
 *   commit()   once nothing can refuse the open any more: the first write to the store
 *
 * In between the owner holds the file's write lock (JournalPen), which keeps the journal away from the file.
 */

import { randomInt } from 'node:crypto';
import type { LogMemory } from '../../actors/log-memory.ts';
import { checkSignal, invalid } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { Figure } from '../../shared-memory/journal-figures.ts';
import { Pen } from '../../shared-memory/journal-lock.ts';
import { performance } from '../../shared-memory/real-time.ts';
import { untilRefused, untilTrimsKept } from '../log/durable-results.ts';
import type { MailboxLink } from '../log/mailbox-link.ts';
import type { LogOptions, OpenOptions } from '../options/open-options.ts';
import { checkOpenOptions } from '../options/open-options.ts';
import { Absent, BATCH_HEADER_BYTES, BatchWriter, RUN_BYTES } from './batch.ts';
import type { FileIdentity } from './disk-folder.ts';
import { readFromStore } from './file-reader.ts';
import { firstWindow } from './grant-windows.ts';
import type { JournalFile } from './journal-folder.ts';
import { type JournalContents, JournalReader, settle } from './journal-reader.ts';
import { JournalWriter } from './journal-writer.ts';
import { checkNotMoved } from './moved-store.ts';
import { hasStore, type StoreDirectory, takeDirectory, unusable } from './store-directory.ts';
import {
  beginStore,
  NEW_NAME,
  nameStore,
  openStore,
  removeUnnamed,
  STORE_NAME,
  type StoreFile,
} from './store-file.ts';
import { StoreRewriter } from './store-rewriter.ts';
import {
  grownSizes,
  ID_END,
  limitOf,
  type StoreShape,
  shapeOf,
  upgradeFormat,
} from './store-shape.ts';
import { openWindow } from './window.ts';

/**
 * A store that was used with some limit can exceed it: by this share, and by as much again up to these bytes.
 */
const [EXCESS_SHARE, EXCESS_BYTES] = [1 / 2, 16 * 2 ** 20];

export interface Recovered {
  /** Positions that are here again. */
  readonly positions: number;
  /** Of a change that was being written when the process ended, and was never acknowledged. */
  readonly cutBytes: number;
  readonly ms: number;
}

export class KeptStore {
  readonly #directory: StoreDirectory;
  #store: StoreFile | undefined;
  /** What #store holds; known after fill(). */
  #contents: JournalContents | undefined;
  /** Whether #store still has the temporary name. */
  #isUnnamed = false;
  /** The log whose threads read #store. */
  #memory: LogMemory | undefined;
  file: FileIdentity | undefined;

  private constructor(directory: StoreDirectory) {
    this.#directory = directory;
    this.#store = openStore(directory.folder);
  }

  /** Makes the directory if need be. Rejects if the log may have moved, unless the caller `moves` it now. */
  static async open(
    directory: string,
    options: OpenOptions = {},
    moves = false,
  ): Promise<KeptStore> {
    // Nothing is created for wrong options. Those of a store are checked together with its sizes.
    if (!hasStore(directory)) checkOpenOptions(options);
    checkSignal(options.signal);
    const taken = await takeDirectory(directory, 'open');
    try {
      if (!moves) checkNotMoved(taken.folder, taken.path);
      return new KeptStore(taken);
    } catch (error) {
      await taken.lock.release();
      throw unusable(taken.path, error);
    }
  }

  /**
   * Sizes that are not given are those with which the store was made, or last grew. ERR_INVALID_ARGUMENT for
   * those that its entries would not fit. The directory is absolute: the process may go elsewhere before a
   * journal starts.
   */
  optionsFor(options: OpenOptions): OpenOptions {
    const directory = this.#directory.path;
    const shape = this.#store?.shape;
    if (shape === undefined) return { ...options, directory };
    const { backpointers, entryBytesMax } = shape;
    if ((options.backpointers ?? backpointers) !== backpointers) {
      throw invalid('backpointers', options.backpointers, `${backpointers}, as the store was made`);
    }
    if ((options.entryBytesMax ?? entryBytesMax) < entryBytesMax) {
      const range = `at least ${entryBytesMax}, as the store was made`;
      throw invalid('entryBytesMax', options.entryBytesMax, range);
    }
    // Another number of replicas leaves the number of chains, and so the log's capacity, as it is.
    const replicas = Number.isInteger(options.replicas) ? Number(options.replicas) : shape.replicas;
    const storageUnits = (shape.storageUnits / shape.replicas) * replicas;
    // A size of null counts as not given, as it does for a new log.
    return {
      ...options,
      logBytes: options.logBytes ?? limitOf(shape),
      storageUnits: options.storageUnits ?? storageUnits,
      replicas: options.replicas ?? replicas,
      entryBytesMax: options.entryBytesMax ?? entryBytesMax,
      backpointers,
      directory,
    };
  }

  /** Does not change the store. */
  async fill(memory: LogMemory, options: LogOptions): Promise<Recovered> {
    const startedMs = performance.now();
    try {
      const store = this.#store ?? this.#beginNew(shapeOf(options, randomInt(ID_END)));
      const found = new JournalReader(store.file, STORE_NAME, store.shape).look();
      const { end, cutBytes, recordBytes } = found;
      checkFits(recordBytes, store.shape, options);
      this.#contents = found;
      if (options.isKept) this.#grow(store, options);
      this.#memory = memory;
      fillFrom(this.#store ?? store, memory, this.#contents);
      readFromStore(memory);
      this.file = await this.#directory.lock.holdStore(this.#isUnnamed ? NEW_NAME : STORE_NAME);
      const ms = performance.now() - startedMs;
      return { positions: end.mark - end.trimMark, cutBytes, ms };
    } catch (error) {
      throw unusable(this.#directory.path, error);
    }
  }

  /** Makes the store ready for appends. Only a failure of the disk makes it throw. */
  commit(memory: LogMemory): void {
    const { folder, path } = this.#directory;
    const [store, contents] = [this.#store, this.#contents];
    assert(store !== undefined && contents !== undefined, 'the log was filled');
    try {
      if (!this.#isUnnamed) removeUnnamed(folder);
      beginAppends(store, contents, memory);
      if (this.#isUnnamed) nameStore(folder);
      this.#isUnnamed = false;
    } catch (error) {
      throw unusable(path, error);
    }
  }

  /** Commits, and passes the file's write lock to the journal. */
  async startJournal(link: MailboxLink): Promise<void> {
    const { client } = link;
    this.commit(client.memory);
    client.memory.journalPen.pass(client.incarnation, Pen.JOURNAL);
    // The journal must have opened the file before open() resolves: the process may drop its rights then.
    let hasAnswered = false;
    const answered = (): void => {
      hasAnswered = true;
    };
    // If the disk fails now, the first change reports it.
    link.run(untilTrimsKept(client)).then(answered, answered);
    await link.run(untilRefused(client, () => hasAnswered));
  }

  async close(): Promise<void> {
    this.#memory?.sharedFile.close();
    try {
      this.#store?.file.close();
      if (this.#isUnnamed) removeUnnamed(this.#directory.folder);
    } catch {
      // The reason for the refusal is the error to report. The next open removes the file.
    }
    await this.#directory.lock.release();
  }

  #beginNew(shape: StoreShape): StoreFile {
    this.#store = beginStore(this.#directory.folder, shape);
    this.#isUnnamed = true;
    return this.#store;
  }

  /** Copies the store into a new file if the log is larger than the one that it was made for. */
  #grow({ file, shape }: StoreFile, options: LogOptions): void {
    const sizes = grownSizes(shape, options);
    if (sizes === undefined) return;
    const larger = this.#beginNew(shapeOf(sizes, randomInt(ID_END)));
    try {
      const copy = new StoreRewriter(larger);
      copy.end(new JournalReader(file, STORE_NAME, shape).look(copy));
    } finally {
      file.close();
    }
    this.#contents = new JournalReader(larger.file, NEW_NAME, larger.shape).look();
  }
}

/**
 * Throws ERR_INVALID_ARGUMENT if a limit below the remembered one is far too small for the store's contents.
 */
function checkFits(recordBytes: readonly number[], shape: StoreShape, options: LogOptions): void {
  const limit = (options.logBytes * options.storageUnits) / options.replicas;
  if (limit >= (limitOf(shape) * shape.storageUnits) / shape.replicas) return;
  const bytes = recordBytes.reduce((sum, one) => sum + one, 0);
  // The first segment may be trimmed almost to its end.
  const allowed = limit * (1 + EXCESS_SHARE) + Math.min(limit, EXCESS_BYTES);
  if (bytes - (recordBytes.length > 1 ? recordBytes[0] : 0) <= allowed) return;
  const text = `what the store holds does not fit into the log: bytes=${bytes}, logBytes=${options.logBytes}`;
  throw new TangoError('ERR_INVALID_ARGUMENT', `${text}, raise logBytes`);
}

/** Makes the log continue the store, whose file must stay open. Writes nothing to it. See openWindow(). */
export function fillFrom(
  store: StoreFile,
  memory: LogMemory,
  contents = new JournalReader(store.file, STORE_NAME, store.shape).look(),
): JournalContents {
  openWindow(memory, store, contents, contents.window);
  const tail = memory.sequencer.tail();
  // BEFORE other threads have the memory: marks the log as one on disk, and grants no position yet.
  if (memory.sizes.isKept) memory.sequencer.grantBelow(tail);
  return contents;
}

/** AFTER fillFrom(): syncs what was read, upgrades the format, and lets the sequencer grant positions. */
export function beginAppends(
  { file, shape }: StoreFile,
  contents: JournalContents,
  memory: LogMemory,
): void {
  const first = firstWindow(memory);
  settle(file, shape, contents.end);
  writeOpened(file, shape, contents, first);
  // AFTER that batch, which every format reads and a full disk may refuse. BEFORE any entry is appended.
  upgradeFormat(file);
  memory.journalFigures[Figure.FILE_BYTES] = file.size();
  memory.sequencer.grantBelow(memory.sequencer.tail() + first);
}

/** BEFORE a thread gets a position: those that were granted before are junk now (protocol.md#durable). */
function writeOpened(
  file: JournalFile,
  shape: StoreShape,
  { end, threads, window, mayHaveTrims }: JournalContents,
  first: number,
): void {
  const batch = new BatchWriter(BATCH_HEADER_BYTES + RUN_BYTES);
  batch.begin(BATCH_HEADER_BYTES + RUN_BYTES);
  for (let i = 0; i < window; i++) batch.addAbsent(Absent.JUNK);
  const head = { trimMark: end.trimMark, threads, window: first, hasNoTrims: !mayHaveTrims };
  new JournalWriter(file, shape, end).write(batch, head);
}
