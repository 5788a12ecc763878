/** Creates and opens the single file of a store. A new file is built under NEW_NAME and then renamed. */
import type { Ownership } from '../files/file-ownership.ts';
import {
  type Folder,
  type OpenFile,
  STORE_NAME,
  type StoreFolder,
  writeFully,
} from '../files/file-system.ts';
import { SEGMENTS_MIN, writeZeros } from './segments.ts';
import { encodeShape, readHeader, SHAPE_BYTES, type StoreShape } from './store-shape.ts';

export const NEW_NAME = 'log.new';
/**
 * The size of the writes that fill a new store. Small writes would be a third of the CPU time in the
 * benchmark of a further open, change and close. Writes of a whole segment would make later syncs slower.
 */
const NEW_SLICE_BYTES = 256 * 1024;

export interface StoreFile {
  readonly file: OpenFile;
  readonly shape: StoreShape;
}

/** Opens the store, or returns undefined if the folder has none. Throws ERR_CORRUPT or ERR_UNSUPPORTED. */
export function openStore(folder: StoreFolder): StoreFile | undefined {
  const file = folder.open(STORE_NAME);
  if (file === undefined) return undefined;
  return cleanUpOnError(file, undefined, () => {
    const { shape } = readHeader(file, STORE_NAME);
    // Its creator may have crashed before the directory entry was durable.
    folder.sync();
    return { file, shape };
  });
}

/** Creates an empty store under the temporary name. openStore() does not see it until installStore(). */
export function createTemporaryStore(
  folder: Folder,
  shape: StoreShape,
  ownership?: Ownership,
): StoreFile {
  const file = folder.create(NEW_NAME, ownership);
  return cleanUpOnError(file, folder, () => {
    writeFully(file, encodeShape(shape), 0);
    writeZeros(file, SHAPE_BYTES, SEGMENTS_MIN * shape.segmentBytes, NEW_SLICE_BYTES);
    file.sync();
    return { file, shape };
  });
}

/** Renames the new store into place, replacing any existing store. Call it AFTER syncing its contents. */
export function installStore(folder: Folder): void {
  folder.rename(NEW_NAME, STORE_NAME);
  folder.sync();
}

export function removeTemporaryStore(folder: Folder): void {
  folder.remove(NEW_NAME);
}

/**
 * Runs `use`. If it throws, closes the file. If `folder` is given, also removes the unfinished store, which
 * may have filled the disk.
 */
function cleanUpOnError<T>(file: OpenFile, folder: Folder | undefined, use: () => T): T {
  try {
    return use();
  } catch (error) {
    for (const clean of [() => file.close(), () => folder?.remove(NEW_NAME)]) {
      try {
        clean();
      } catch {
        // Report the original error. The next open() repeats the cleanup.
      }
    }
    throw error;
  }
}
