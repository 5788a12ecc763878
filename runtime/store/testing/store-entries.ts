/** Entries and shapes for tests of a store's file. */

import type { Random } from '../../../actors/simulation/random.ts';
import {
  entryFootprint,
  PAYLOAD_BYTES_WORD,
  payloadOffset,
  STREAM_COUNT_WORD,
  streamHeaderWords,
} from '../../../shared-memory/entry-layout.ts';
import type { Folder } from '../files/file-system.ts';
import {
  createTemporaryStore,
  installStore,
  removeTemporaryStore,
  type StoreFile,
} from '../format/store-file.ts';
import type { StoreShape } from '../format/store-shape.ts';

const BACKPOINTERS = 4;

export function smallShape(segmentBytes: number, id = 0x9e37_79b9): StoreShape {
  const bytes = { entryBytesMax: segmentBytes, logBytes: 64 * segmentBytes };
  const counts = { backpointers: BACKPOINTERS, storageUnits: 1, replicas: 1 };
  return { id, segmentBytes, ...bytes, ...counts };
}

/** Builds an entry in its in-memory layout. */
export function entryWith(position: number, payload: Uint8Array, streams = 0): Uint8Array {
  const entry = new Uint8Array(entryFootprint(payload.length, streams, BACKPOINTERS));
  const words = new Int32Array(entry.buffer);
  words[0] = position;
  words[PAYLOAD_BYTES_WORD] = payload.length;
  words[STREAM_COUNT_WORD] = streams;
  entry.set(payload, payloadOffset(streams * streamHeaderWords(BACKPOINTERS)));
  return entry;
}

/** Returns the largest payload size for an entry of at most `bytes`. Negative if no entry fits. */
export function payloadFor(bytes: number, streams = 0): number {
  return bytes - payloadOffset(streams * streamHeaderWords(BACKPOINTERS));
}

/** Builds an entry of at most `bytes` with a random size and content. */
export function randomEntry(
  random: Random,
  position: number,
  bytes: number,
  file: Uint8Array,
): Uint8Array {
  const streams = random.chance(0.2) ? random.below(4) : 0;
  const largest = payloadFor(bytes, streams);
  const length = random.chance(0.1) ? largest : Math.floor(random.logarithmic(1, largest));
  return entryWith(position, randomPayload(random, length, file), streams);
}

/** Returns one repeated byte, or an excerpt of the store's own file, which may resemble a batch. */
function randomPayload(random: Random, length: number, file: Uint8Array): Uint8Array {
  const payload = new Uint8Array(length);
  if (random.chance(0.5)) return payload.fill(random.pick([0, 1, 8, 255]));
  const from = random.below(file.length) & -random.pick([1, 8, 512]);
  payload.set(file.subarray(from, from + length));
  return payload;
}

/** Creates an empty store under its final name. */
export function createStore(folder: Folder, shape: StoreShape): StoreFile {
  const store = createTemporaryStore(folder, shape);
  try {
    installStore(folder);
  } catch (error) {
    for (const clean of [() => store.file.close(), () => removeTemporaryStore(folder)]) {
      try {
        clean();
      } catch {
        // Report the original error.
      }
    }
    throw error;
  }
  return store;
}
