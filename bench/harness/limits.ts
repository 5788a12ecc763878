/**
 * Measures the raw speed of this machine. Experiments report these speeds as `Result.limit`, to show how
 * much an optimization could gain at most.
 */

import { allocateUnit, UnitMemory, unitSizes } from '../../shared-memory/unit-memory.ts';
import { WORD_BYTES } from '../../shared-memory/words.ts';
import { measureRate, type Rounds } from './measure.ts';

const PIECE_BYTES = 4096;
/** Larger than the caches of most machines, so that the result is the speed of main memory. */
const BUFFER_BYTES = 64 * 2 ** 20;

const DEFAULT_ROUNDS: Rounds = { warmUp: 1, rounds: 5 };

/** Resolves to the bytes copied per second. The first round faults in the pages, so use a warm-up round. */
export async function measureCopy(rounds: Rounds = DEFAULT_ROUNDS): Promise<number> {
  const source = new Uint8Array(new SharedArrayBuffer(BUFFER_BYTES)).fill(1);
  const target = new Uint8Array(new SharedArrayBuffer(BUFFER_BYTES));
  // Create the views in advance, because creating one costs about as much as copying a page.
  const pieces: Uint8Array[] = [];
  for (let offset = 0; offset < BUFFER_BYTES; offset += PIECE_BYTES) {
    pieces.push(source.subarray(offset, offset + PIECE_BYTES));
  }
  const copyAll = (): number => {
    for (let piece = 0; piece < pieces.length; piece++) {
      target.set(pieces[piece], piece * PIECE_BYTES);
    }
    return BUFFER_BYTES;
  };
  return (await measureRate(copyAll, rounds)).median;
}

/**
 * Resolves to the gets per second of a plain Map with the numeric keys [0, keys), accessed in the given
 * order. Each get follows two atomic loads, which is the minimum work for a read of an up-to-date view.
 */
export async function measureCheckedGets(
  order: Int32Array,
  keys: number,
  rounds: Rounds = DEFAULT_ROUNDS,
): Promise<number> {
  const { slots } = new UnitMemory(allocateUnit(unitSizes(2 ** 20, PIECE_BYTES)));
  const map = new Map<number, number>();
  for (let key = 0; key < keys; key++) map.set(key, key);
  let sum = 0;
  const getMany = (): number => {
    for (let i = 0; i < order.length; i++) {
      const key = order[i];
      sum += slots.load(0) + slots.load(1) + (map.get(key) ?? 0);
    }
    return order.length;
  };
  return preventElimination((await measureRate(getMany, rounds)).median, sum);
}

/** Returns `value`. Uses `sum`, so that the compiler cannot eliminate the work that computed it. */
function preventElimination(value: number, sum: number): number {
  return Number.isNaN(sum) ? Number.NaN : value;
}

/** Below this size, a loop over words is faster than a call of `copyWithin`. */
const COPY_WITHIN_BYTES_MIN = 256;

export interface CopyPlan {
  /** Must be a multiple of 4. */
  readonly pieceBytes: number;
  /** The number of pieces in the source memory. */
  readonly pieces: number;
  /** The indexes of the pieces to copy in one round. By default, all pieces are copied in order. */
  readonly order?: Int32Array;
}

/**
 * Copies pieces of a SharedArrayBuffer to one fixed offset, and resolves to the pieces per second in the
 * best round. The timed loop allocates nothing.
 */
export async function measurePieceCopies(
  { pieceBytes, pieces, order }: CopyPlan,
  rounds: Rounds,
): Promise<number> {
  const end = pieces * pieceBytes;
  // The target follows the pieces in the same buffer, so a copy needs no view of its source.
  const buffer = new SharedArrayBuffer(end + pieceBytes);
  const bytes = new Uint8Array(buffer).fill(1);
  const words = new Int32Array(buffer);
  const count = order?.length ?? pieces;
  const copyAll = (): number => {
    for (let i = 0; i < count; i++) {
      const start = (order === undefined ? i : order[i]) * pieceBytes;
      if (pieceBytes >= COPY_WITHIN_BYTES_MIN) bytes.copyWithin(end, start, start + pieceBytes);
      else copyWords(words, start / WORD_BYTES, end / WORD_BYTES, pieceBytes / WORD_BYTES);
    }
    return count;
  };
  return (await measureRate(copyAll, rounds)).max;
}

function copyWords(words: Int32Array, from: number, to: number, count: number): void {
  for (let word = 0; word < count; word++) words[to + word] = words[from + word];
}
