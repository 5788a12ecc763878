/** Rescues the elements of a built-in collection from a state that has lost some of its parts. */
import { TangoError } from '../../../common/tango-error.ts';
import type { Section } from '../../../runtime/objects/base/checkpoint-index.ts';
import {
  concatPieces,
  encodeFrozen,
  headerBytes,
  isInSlices,
  TABLE_DIGEST,
} from '../../../runtime/objects/base/object-state.ts';
import { slicesOf } from '../../../runtime/objects/base/sliced-object.ts';
import { decodeValue } from '../../../runtime/objects/values/value-codec.ts';
import { Role } from '../../../runtime/objects/values/value-encoder.ts';
import { contentOf } from '../../../tango-objects/base/stored-value.ts';
import { NEVER } from '../../../tango-objects/map/versioned-entries.ts';
import { EntryTable } from '../../../tango-objects/tables/entry-table.ts';
import { clipped, merged, type Range } from './ranges.ts';
import type { SurvivingLog } from './surviving-log.ts';

/** The types whose slices are all lists of elements, so that any of the slices can be left out. */
const ELEMENTS_ONLY = ['map', 'sorted-map', 'log-map', 'set', 'list'];
/** The types whose first slice must be present, and whose later slices are lists of elements. */
const WITH_FIRST_SLICE = ['queue'];
const LENGTH_BYTES = 4;
/** The header of a state without references or version. */
const PLAIN_HEADER = concatPieces(encodeFrozen({ slices: [] }, 'a state'));
const TABLE_HEADER_BYTES = 8;

/** The bytes of a state. Only the ranges in `verified` are reliable. */
export interface StateRemains {
  readonly bytes: Uint8Array;
  readonly verified: readonly Range[];
  readonly isTable: boolean;
}

/** Returns undefined if no part is left. All parts but the last have the same size. */
export function remainsOf(log: SurvivingLog, section: Section): StateRemains | undefined {
  const { parts, digest } = section;
  const bytes = new Uint8Array(section.bytes);
  const verified: Range[] = [];
  for (const [i, position] of parts.entries()) {
    const part = log.partAt(position, true);
    if (part === undefined) continue;
    const start = i === parts.length - 1 ? bytes.length - part.length : i * part.length;
    if (start < 0 || start + part.length > bytes.length) continue;
    bytes.set(part, start);
    if (!log.unverified.has(position)) verified.push({ start, end: start + part.length });
  }
  if (verified.length === 0) return undefined;
  return { bytes, verified: merged(verified), isTable: digest === TABLE_DIGEST };
}

/** Returns a state with the elements that are verified, or undefined if there are none. */
export function partialState(remains: StateRemains, type: string): Uint8Array | undefined {
  const pieces = remains.isTable ? tableSlices(remains, type) : survivingSlices(remains, type);
  return pieces.length > 1 ? concatPieces(pieces) : undefined;
}

/** Returns the header, and then the slices. Other types lose all slices after the first damage. */
function survivingSlices({ bytes, verified }: StateRemains, type: string): Uint8Array[] {
  const slices: Uint8Array[] = [];
  for (const { start, end } of verified) {
    const run = bytes.subarray(start, end);
    if (start === 0 && isInSlices(run)) {
      const found = slicesFrom(run, headerBytes(run[0]));
      for (const slice of found) slices.push(slice);
      if (found.length > 0) continue;
    }
    const mayFollowGap =
      ELEMENTS_ONLY.includes(type) || (WITH_FIRST_SLICE.includes(type) && slices.length > 0);
    if (!mayFollowGap) break;
    for (const slice of slicesAfterGap(run, end === bytes.length)) slices.push(slice);
  }
  return [PLAIN_HEADER, ...slices];
}

/** Searches for the first slice. To rule out chance, it must be followed by a slice, or end the state. */
function slicesAfterGap(run: Uint8Array, isLast: boolean): Uint8Array[] {
  for (let at = 0; at < run.length; at++) {
    const slices = slicesFrom(run, at, true);
    if (slices.length > 1 || (isLast && at + slices[0]?.length === run.length)) return slices;
  }
  return [];
}

/** Returns the consecutive valid slices from offset `at`, each with its length. */
function slicesFrom(run: Uint8Array, start: number, mustBeLists = false): Uint8Array[] {
  const slices: Uint8Array[] = [];
  for (let at = start; at + LENGTH_BYTES < run.length; ) {
    const length = (run[at] | (run[at + 1] << 8) | (run[at + 2] << 16) | (run[at + 3] << 24)) >>> 0;
    const end = at + LENGTH_BYTES + length;
    if (length === 0 || end > run.length) break;
    const decoded = unlessInvalid(() => [decodeValue(run.subarray(at + LENGTH_BYTES, end))]);
    if (decoded === undefined || (mustBeLists && !Array.isArray(decoded[0]))) break;
    slices.push(run.subarray(at, end));
    at = end;
  }
  return slices;
}

/** The footer and the offsets of the entries may be unverified. An entry must lie in verified bytes. */
function tableSlices({ bytes, verified }: StateRemains, type: string): Uint8Array[] {
  const table = unlessInvalid(() => new EntryTable(bytes.subarray(TABLE_HEADER_BYTES)));
  if (table === undefined) return [];
  const elementOf = (entry: number): unknown[] | undefined => {
    const [start, end] = [entry, entry + 1].map((i) => table.starts[i] + TABLE_HEADER_BYTES);
    const [inside] = clipped(verified, start, end);
    // Only the first entry starts at 0. A zeroed offset would repeat that entry.
    if (
      inside?.start !== start ||
      inside.end !== end ||
      (table.starts[entry] === 0) !== (entry === 0)
    )
      return undefined;
    const element = [table.key(entry), contentOf(table.value(entry)), table.version(entry)];
    return table.deadline(entry) === NEVER ? element : [...element, table.deadline(entry)];
  };
  const elements = function* (): Iterable<unknown> {
    for (let entry = 0; entry < table.size; entry++) {
      const element = unlessInvalid(() => elementOf(entry));
      if (element !== undefined) yield type === 'set' ? element[0] : element;
    }
  };
  return [...encodeFrozen({ slices: slicesOf(elements()) }, 'a state', Role.SLICE)];
}

/** Returns undefined if `decode` finds that its bytes are no valid data. */
export function unlessInvalid<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof TangoError || error instanceof RangeError) return undefined;
    throw error;
  }
}
