/** The one file of a store: how it is created and opened. */
import type { JournalFile, JournalFolder } from './journal-folder.ts';
import { writeWhole } from './journal-folder.ts';
import { SEGMENTS_MIN, writeBlank } from './segments.ts';
import { encodeShape, readHeader, SHAPE_BYTES, type StoreShape } from './store-shape.ts';

export const STORE_NAME = 'log';
export const NEW_NAME = 'log.new';

export interface StoreFile {
  readonly file: JournalFile;
  readonly shape: StoreShape;
}

/** undefined: the folder has no store. Throws ERR_CORRUPT, ERR_UNSUPPORTED. */
export function openStore(folder: JournalFolder): StoreFile | undefined {
  const file = folder.open(STORE_NAME);
  if (file === undefined) return undefined;
  return orClose(file, undefined, () => {
    const { shape } = readHeader(file, STORE_NAME);
    // The process that created it may have ended before its name was on the disk.
    folder.sync();
    return { file, shape };
  });
}

/** An empty store without a name: opening finds nothing, or the store that was there before. */
export function beginStore(folder: JournalFolder, shape: StoreShape): StoreFile {
  const file = folder.create(NEW_NAME);
  return orClose(file, folder, () => {
    writeWhole(file, encodeShape(shape), 0);
    writeBlank(file, SHAPE_BYTES, SEGMENTS_MIN * shape.segmentBytes);
    file.sync();
    return { file, shape };
  });
}

/** AFTER all that it holds was synced. Takes the place of the store that was there. */
export function nameStore(folder: JournalFolder): void {
  folder.rename(NEW_NAME, STORE_NAME);
  folder.sync();
}

export function removeUnnamed(folder: JournalFolder): void {
  folder.remove(NEW_NAME);
}

/** Closes the file if `use` fails. Removes the unfinished store in `folder`: it may have filled the disk. */
function orClose<T>(file: JournalFile, folder: JournalFolder | undefined, use: () => T): T {
  try {
    return use();
  } catch (error) {
    for (const clean of [() => file.close(), () => folder?.remove(NEW_NAME)]) {
      try {
        clean();
      } catch {
        // The first error counts. The next process that opens the directory cleans up again.
      }
    }
    throw error;
  }
}
