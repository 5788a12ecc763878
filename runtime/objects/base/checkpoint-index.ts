/**
 * What a checkpoint record says (protocol.md#checkpoint): what it covers, where the states are, and what
 * commits above it need to know about the entries below that it does not replace.
 *
 *                 limit             covered = mark + 1                     record
 *   ───────────────┬──────────────────┬───────────────────────────────────┬─────▶
 *    may be trimmed│ kept: snapshots  │ parts of the states, and whatever │ a view starts from the states,
 *                  │ of transactions  │ is appended meanwhile             │ and plays from `covered` on
 */

import { TangoError } from '../../../common/tango-error.ts';
import { checkStoredFields } from '../../../common/unknown-format.ts';
import type { Position } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';
import { decodeFirst, decodeValue, encodeValue } from '../values/value-codec.ts';
import { SHAPED } from '../values/value-format.ts';
import type { KnownVerdicts } from './checkpoint-table.ts';

/** Streams from here on belong to objects; an application should use lower ones. */
export const DIRECTORY_ID: ObjectId = 2 ** 30;
/** The stream of marks and checkpoint records. */
export const CHECKPOINTS_ID: ObjectId = DIRECTORY_ID + 1;
export const FIRST_OBJECT_ID: ObjectId = DIRECTORY_ID + 16;

/** The state of one object. */
export interface Section {
  readonly object: ObjectId;
  readonly bytes: number;
  /** Of the encoded state: equal in every thread that has the object open. */
  readonly digest: number;
  /** Lowest position of the log that the state refers to; undefined: none. */
  readonly lowest?: Position;
  readonly parts: readonly Position[];
}

export interface CheckpointIndex extends KnownVerdicts {
  /** The bytes of the values that were appended again for it; undefined: values were left where they are. */
  readonly relocated?: number;
  /** One for each object that was changed below `covered`. */
  readonly sections: readonly Section[];
}

export const INDEX_FIELDS = ['covered', 'limit', 'limitBefore', 'aborted', 'relocated', 'sections'];
export const SECTION_FIELDS = ['object', 'bytes', 'digest', 'lowest', 'parts'];
const WHAT = 'the index of a checkpoint';
/** The number of KnownVerdicts properties, which are encoded first. */
const VERDICTS = 4;
const SHAPED_HEAD = Uint8Array.of(SHAPED);

/** The index as an encoded value, in pieces: each section is a step, and there may be one for each object. */
export function* encodingIndex(index: CheckpointIndex): Iterable<Uint8Array> {
  const { covered, limit, limitBefore, aborted, relocated, sections } = index;
  const values = relocated !== undefined && { relocated };
  const before = encodeValue(
    { covered, limit, limitBefore, aborted, ...values, sections: [] },
    WHAT,
  );
  yield before.subarray(0, -1);
  // As the head of an array whose elements have a byte each.
  const list = encodeValue(new Array(sections.length).fill(0), WHAT);
  yield list.subarray(0, list.length - sections.length);
  // The names of the index itself are the first ones in the value.
  const shapes = [''];
  for (const section of sections) {
    const names = Object.keys(section).join();
    const shape = shapes.indexOf(names);
    if (shape === -1) {
      shapes.push(names);
      yield encodeValue(section, WHAT);
    } else {
      const values = encodeValue(Object.values(section), WHAT);
      values[0] = shape;
      yield SHAPED_HEAD;
      yield values;
    }
  }
}

/** Throws ERR_CORRUPT if the bytes are not an index, ERR_UNSUPPORTED for an unknown field. */
export function decodeIndex(bytes: Uint8Array, position: Position): CheckpointIndex {
  const index = decodeValue(bytes) as CheckpointIndex | undefined;
  if (hasVerdicts(index) && Array.isArray(index.sections)) {
    checkStoredFields('checkpoint record', 'index', index, INDEX_FIELDS);
    for (const section of index.sections) {
      checkStoredFields('checkpoint record', 'section', section, SECTION_FIELDS);
    }
    return index;
  }
  const text = `a checkpoint record is not intact: position=${position}`;
  throw new TangoError('ERR_CORRUPT', text, { position });
}

/** As decodeIndex, without a look at the sections. */
export function decodeVerdicts(bytes: Uint8Array, position: Position): KnownVerdicts {
  const verdicts = decodeFirst(bytes, VERDICTS) as KnownVerdicts | undefined;
  return hasVerdicts(verdicts) ? verdicts : decodeIndex(bytes, position);
}

function hasVerdicts<T extends KnownVerdicts>(index: T | undefined): index is T {
  const positions = [index?.covered, index?.limit, index?.limitBefore];
  return positions.every(Number.isSafeInteger) && Array.isArray(index?.aborted);
}
