/** Rescues the elements of a built-in collection from a state that has lost some of its parts. */
import {
  concatPieces,
  encodeFrozen,
  headerBytes,
  isInSlices,
} from '../../../runtime/objects/base/object-state.ts';
import { slicesOf } from '../../../runtime/objects/base/sliced-object.ts';
import { decodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { Role } from '../../../runtime/objects/values/value-encoder.ts';
import { type Doubts, type StateRemains, unlessInvalid } from './state-remains.ts';
import { TableRows } from './table-rows.ts';

/** The types whose slices are all lists of elements, so that any of the slices can be left out. */
const ELEMENTS_ONLY = ['map', 'sorted-map', 'log-map', 'set', 'list'];
/** The types whose first slice must be present, and whose later slices are lists of elements. */
const WITH_FIRST_SLICE = ['queue'];
const LENGTH_BYTES = 4;
/** The header of a state without references or version. */
const PLAIN_HEADER = concatPieces(encodeFrozen({ slices: [] }, 'a state'));

interface Rescued {
  /** The header of a state, and then its slices. */
  readonly pieces: Uint8Array[];
  readonly doubts: Doubts;
}

/** Returns a state with the elements whose bytes are verified, or undefined if there are none. */
export function partialState(
  remains: StateRemains,
  type: string,
): { state: Uint8Array; doubts: Doubts } | undefined {
  const { pieces, doubts } = (remains.form === 'table' ? tableSlices : survivingSlices)(
    remains,
    type,
  );
  return pieces.length > 1 ? { state: concatPieces(pieces), doubts } : undefined;
}

/** A type that is not listed above loses all slices after the first damage. */
function survivingSlices({ bytes, verified, form }: StateRemains, type: string): Rescued {
  const slices: Uint8Array[] = [];
  let doubts: Doubts = {};
  for (const { start, end } of verified) {
    const run = bytes.subarray(start, end);
    if (start === 0 && isInSlices(run)) {
      const found = slicesFrom(run, headerBytes(run[0]));
      for (const slice of found) slices.push(slice);
      if (found.length > 0 || form === 'slices') continue;
    }
    const mayFollowGap =
      ELEMENTS_ONLY.includes(type) || (WITH_FIRST_SLICE.includes(type) && slices.length > 0);
    if (!mayFollowGap) break;
    const found = slicesAfterGap(run, bytes.length - end, form === 'slices');
    if (found.length > 0) doubts = { elementsInferred: true };
    for (const slice of found) slices.push(slice);
  }
  return { pieces: [PLAIN_HEADER, ...slices], doubts };
}

/**
 * Searches for the first slice. To rule out chance, it must be followed by a slice, or end the state.
 * @param bytesAfter The size of the state after the run.
 * @param mustFillRun Rejects slices that stop within the run, as the slices inside a binary value do.
 */
function slicesAfterGap(run: Uint8Array, bytesAfter: number, mustFillRun: boolean): Uint8Array[] {
  for (let at = 0; at < run.length; at++) {
    const slices = slicesFrom(run, at, true);
    const end = slices.reduce((sum, { length }) => sum + length, at);
    if (end === run.length && bytesAfter === 0) return slices;
    if (slices.length < 2) continue;
    const missingBytes = end + LENGTH_BYTES + lengthAt(run, end) - run.length;
    if (!mustFillRun || (missingBytes > 0 && missingBytes <= bytesAfter)) return slices;
    at = end;
  }
  return [];
}

/** Returns the consecutive valid slices from offset `at`, each with its length. */
function slicesFrom(run: Uint8Array, start: number, mustBeLists = false): Uint8Array[] {
  const slices: Uint8Array[] = [];
  for (let at = start; at + LENGTH_BYTES < run.length;) {
    const length = lengthAt(run, at);
    const end = at + LENGTH_BYTES + length;
    if (length === 0 || end > run.length) break;
    const decoded = unlessInvalid(() => [decodeValue(run.subarray(at + LENGTH_BYTES, end))]);
    if (decoded === undefined || (mustBeLists && !Array.isArray(decoded[0]))) break;
    slices.push(run.subarray(at, end));
    at = end;
  }
  return slices;
}

function lengthAt(run: Uint8Array, at: number): number {
  return (run[at] | (run[at + 1] << 8) | (run[at + 2] << 16) | (run[at + 3] << 24)) >>> 0;
}

function tableSlices(remains: StateRemains, type: string): Rescued {
  const rows = new TableRows(remains);
  const elements = function* (): Iterable<unknown> {
    for (const element of rows.elements()) yield type === 'set' ? element[0] : element;
  };
  const pieces = [...encodeFrozen({ slices: slicesOf(elements()) }, 'a state', Role.SLICE)];
  return { pieces, doubts: rows.doubts() };
}
