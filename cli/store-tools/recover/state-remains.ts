/** Puts the surviving parts of a damaged state at their offsets. */
import { TangoError } from '../../../common/tango-error.ts';
import type { Section } from '../../../runtime/objects/base/checkpoint-index.ts';
import { TABLE_DIGEST } from '../../../runtime/objects/base/object-state.ts';
import { merged, type Range } from './ranges.ts';
import type { SurvivingLog } from './surviving-log.ts';

/** The bytes of a state. Only the ranges in `verified` are reliable. */
export interface StateRemains {
  readonly bytes: Uint8Array;
  readonly verified: readonly Range[];
  /** 'other' is a history, or a fragment of unknown form. Either may contain slices. */
  readonly form: 'slices' | 'table' | 'other';
  /** The parts that were not found at all, not even in a damaged batch. */
  readonly missing?: readonly MissingPart[];
  /** If the last part was not found, the damaged bytes of the file that may still contain its end. */
  readonly aroundEnd?: readonly Uint8Array[];
}

interface MissingPart extends Range {
  readonly position: number;
}

/** The reasons why an object may contain something that was never stored in it. */
export interface Doubts {
  /** The property names that were read from the damaged end of a table. */
  readonly unverifiedProperties?: readonly string[];
  /** Some elements were found by a search, which can mistake the contents of a value for elements. */
  readonly elementsInferred?: true;
  /** No checksum confirms that the parts of its state belong together, and to this object. */
  readonly indexUnverified?: true;
}

export type Parts = Pick<SurvivingLog, 'partAt' | 'damagedBytesAround'>;

/**
 * Returns undefined if no verified part is left. All parts but the last have the same size.
 * @param mayBeUnverified Whether an unverified part is enough, because the caller has a checksum of its own.
 */
export function remainsOf(
  log: Parts,
  section: Section,
  mayBeUnverified = false,
): StateRemains | undefined {
  const { parts, digest } = section;
  const last = parts.length - 1;
  const first = parts.findIndex((position) => log.partAt(position, mayBeUnverified) !== undefined);
  if (first < 0) return undefined;
  const firstBytes = log.partAt(parts[first], mayBeUnverified)?.length ?? 0;
  const fullBytes = first < last || last === 0 ? firstBytes : (section.bytes - firstBytes) / last;
  const bytes = new Uint8Array(section.bytes);
  const verified: Range[] = [];
  const missing: MissingPart[] = [];
  let hasEnd = false;
  for (const [i, position] of parts.entries()) {
    const part = log.partAt(position, true);
    const start = i * fullBytes;
    const end = i < last ? start + fullBytes : bytes.length;
    // A part whose length is damaged must not overwrite its verified neighbours.
    if (part?.length !== end - start || start < 0 || end > bytes.length) {
      missing.push({ start, end, position });
      continue;
    }
    bytes.set(part, start);
    hasEnd = i === last;
    if (log.partAt(position) !== undefined) verified.push({ start, end });
  }
  const form = digest === TABLE_DIGEST ? 'table' : digest >= 0 ? 'slices' : 'other';
  const aroundEnd = form === 'table' && !hasEnd ? log.damagedBytesAround(parts[last]) : [];
  return { bytes, verified: merged(verified), form, missing, aroundEnd };
}

/** Returns undefined if `decode` finds that its bytes are not valid. */
export function unlessInvalid<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (error) {
    if (error instanceof TangoError || error instanceof RangeError) return undefined;
    throw error;
  }
}
