/**
 * The marker file of a store that may have migrated to etcd. The store may be out of date, so open() rejects
 * it unless the option `etcd` is given as well.
 */
import { randomUUID } from 'node:crypto';
import { TangoError } from '../../common/tango-error.ts';
import { DiskFolder } from './files/disk-folder.ts';
import { writeFully } from './files/file-system.ts';
import { directoryError } from './locks/store-directory.ts';

const NAME = 'moved-to-etcd.json';
const NEW_NAME = `${NAME}.new`;

interface Move {
  readonly name: string;
  readonly prefix: string;
  /** True once the migration is known to be complete. */
  readonly isOver?: boolean;
}

/** Reads and changes the marker for one migration. The store need not be open. */
export class StoreMove {
  readonly #directory: string;
  readonly #move: Move;

  /** Throws ERR_INVALID_ARGUMENT if the store may already have migrated to another prefix. */
  constructor(directory: string, prefix: string) {
    const earlier = readMove(new DiskFolder(directory));
    if (earlier !== undefined && earlier.prefix !== prefix) {
      const text = `etcd.prefix must be ${earlier.prefix}, where the store has moved, or was about to`;
      const got = `prefix=${prefix} directory=${directory}`;
      throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: ${got}`);
    }
    this.#directory = directory;
    this.#move = earlier ?? { name: randomUUID(), prefix };
  }

  /** The unique name of the store's copy in etcd. It stays the same until cancel() removes the marker. */
  get name(): string {
    return this.#move.name;
  }

  get isOver(): boolean {
    return this.#move.isOver === true;
  }

  /** Writes the marker. Call it BEFORE the copy can become the cluster's log. */
  begin(): void {
    try {
      writeMove(this.#directory, this.#move);
    } catch (error) {
      throw directoryError(this.#directory, error);
    }
  }

  /** Removes the marker of an abandoned copy. Disk errors are ignored: the next open() asks the cluster. */
  cancel(): void {
    const folder = new DiskFolder(this.#directory);
    ignoringDiskErrors(() => {
      folder.remove(NAME);
      folder.sync();
    });
  }

  /** Records that the copy HAS become the log. Disk errors are ignored: the next open() asks the cluster. */
  finish(): void {
    ignoringDiskErrors(() => writeMove(this.#directory, { ...this.#move, isOver: true }));
  }
}

function ignoringDiskErrors(change: () => void): void {
  try {
    change();
  } catch (error) {
    if (!('syscall' in (error as NodeJS.ErrnoException))) throw error;
  }
}

function writeMove(directory: string, move: Move): void {
  const folder = new DiskFolder(directory);
  const file = folder.create(NEW_NAME);
  try {
    writeFully(file, Buffer.from(JSON.stringify(move)), 0);
    file.sync();
  } finally {
    file.close();
  }
  folder.rename(NEW_NAME, NAME);
  folder.sync();
}

export function checkNotMoved(folder: DiskFolder, directory: string): void {
  const move = readMove(folder);
  if (move === undefined) return;
  const text = 'the store has moved to etcd, or was about to';
  throw new TangoError(
    'ERR_UNSUPPORTED',
    `${text}: directory=${directory} prefix=${move.prefix}; open it with \`etcd\` as well`,
  );
}

function readMove(folder: DiskFolder): Move | undefined {
  const file = folder.open(NAME, 'r');
  if (file === undefined) return undefined;
  const bytes = new Uint8Array(file.size());
  file.read(bytes, 0);
  file.close();
  return JSON.parse(new TextDecoder().decode(bytes)) as Move;
}
