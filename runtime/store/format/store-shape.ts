/**
 * The header block of a store's file. It holds the format number and the store's shape, that is, the
 * parameters that determine the layout of the rest of the file (docs/reference/format.md).
 *
 *    0 +---------------------------------------------------------------+
 *      | "tangolog"                                                    |
 *    8 | checksum of the rest of the block                             |
 *   12 | format number                                                 |
 *   16 | the shape as JSON, padded with newlines                       |
 *      | bytes 452 to 511 of the padding hold marks (header-marks.ts)  |
 * 4096 +---------------------------------------------------------------+
 *
 * Every future format keeps this block, so that a newer store can be distinguished from a damaged one.
 */

import { crc32 } from 'node:zlib';
import { STORAGE_UNITS_MAX } from '../../../actors/config.ts';
import { footprintMax, type LogSizes, limitOf, nominalBytes } from '../../../actors/log-memory.ts';
import { TangoError, type TangoErrorDetails } from '../../../common/tango-error.ts';
import { alignUp, ceilPowerOfTwo } from '../../../shared-memory/words.ts';
import { type OpenFile, writeFully } from '../files/file-system.ts';
import { BATCH_HEADER_BYTES } from './batch.ts';
import { eraseMarks } from './header-marks.ts';

/** The format that this version writes. It reads all earlier formats as well. */
export const FORMAT = 5;
export const SHAPE_BYTES = 4096;
/** Store ids are below this value. */
export const ID_END = 2 ** 32;
const MAGIC = Buffer.from('tangolog');
const CHECKSUM_AT = 8;
const FORMAT_AT = 12;
const TEXT_AT = 16;
/**
 * Segments are small, because opening reads at least two of them, and the end of each may stay unused. A
 * segment exceeds this size only if the largest entry needs more.
 */
const SEGMENT_BYTES_MAX = 2 * 1024 * 1024;
const SEGMENT_BYTES_MIN = 64 * 1024;
/**
 * A small size limit is divided into about this many segments. The first and last segments in use are partly
 * empty, so fewer segments would waste more space.
 */
const SEGMENTS_PER_LIMIT = 32;

export interface StoreShape {
  /** A random id that seeds the store's checksums. */
  readonly id: number;
  readonly segmentBytes: number;
  readonly backpointers: number;
  readonly entryBytesMax: number;
  /** The size limit per chain if `hasLimit` is set, and otherwise a nominal size. Read it with limitOf(). */
  readonly logBytes: number;
  /** Whether `logBytes` was given explicitly. Format 1 does not record that. */
  readonly hasLimit?: boolean;
  readonly storageUnits: number;
  readonly replicas: number;
}

export interface StoreHeader {
  readonly format: number;
  readonly shape: StoreShape;
}

export function shapeOf(sizes: LogSizes, id: number): StoreShape {
  const { backpointers, entryBytesMax, storageUnits, replicas } = sizes;
  const [logBytes, hasLimit] = [nominalBytes(sizes), Number.isFinite(sizes.logBytes)];
  const largest = alignUp(footprintMax(sizes) + BATCH_HEADER_BYTES, SHAPE_BYTES);
  const part = ceilPowerOfTwo((logBytes * storageUnits) / replicas / SEGMENTS_PER_LIMIT);
  const usual = Math.min(SEGMENT_BYTES_MAX, Math.max(SEGMENT_BYTES_MIN, part));
  const segmentBytes = Math.max(largest, usual);
  return {
    id,
    segmentBytes,
    backpointers,
    entryBytesMax,
    logBytes,
    hasLimit,
    storageUnits,
    replicas,
  };
}

export { limitOf };

/**
 * Returns the sizes that the store needs when it is opened with `sizes`, or undefined if `shape` is large
 * enough. The limit, the largest entry and the number of chains never decrease, because the store may hold
 * more than a smaller log could.
 */
export function grownSizes(shape: StoreShape, sizes: LogSizes): LogSizes | undefined {
  const chainsOf = (one: StoreShape | LogSizes): number => one.storageUnits / one.replicas;
  const chains = Math.max(chainsOf(shape), chainsOf(sizes));
  const logBytes = Math.max(limitOf(shape), sizes.logBytes);
  const entryBytesMax = Math.max(shape.entryBytesMax, sizes.entryBytesMax);
  const hasSameByteLimits = logBytes === limitOf(shape) && entryBytesMax === shape.entryBytesMax;
  if (hasSameByteLimits && chains === chainsOf(shape)) return undefined;
  // The next open uses these sizes as options, so reduce the replicas if there would be too many units.
  const replicas = Math.min(shape.replicas, Math.floor(STORAGE_UNITS_MAX / chains));
  return { ...sizes, logBytes, entryBytesMax, replicas, storageUnits: chains * replicas };
}

export function encodeShape(shape: StoreShape): Uint8Array {
  const block = Buffer.alloc(SHAPE_BYTES, '\n');
  MAGIC.copy(block);
  block.write(JSON.stringify(shape), TEXT_AT);
  return withFormat(block, FORMAT);
}

/** Reads the header. Throws ERR_UNSUPPORTED for a later format, ERR_CORRUPT for a foreign or damaged file. */
export function readHeader(file: Pick<OpenFile, 'read'>, name: string): StoreHeader {
  const block = Buffer.alloc(SHAPE_BYTES);
  const bytes = file.read(block, 0);
  eraseMarks(block);
  if (MAGIC.compare(block, 0, MAGIC.length) !== 0) {
    const remedy = `if it was a store, ${RECOVER_REMEDY}`;
    const text = `the file is not a tangolog store: file=${name}, offset=0`;
    throw new TangoError('ERR_CORRUPT', `${text}; ${remedy}`);
  }
  const format = bytes < SHAPE_BYTES ? undefined : formatOf(block);
  if (format === undefined) throw damagedError(name, 0);
  if (format > FORMAT) {
    const text = `a later version of tangolog has written the store: file=${name}, format=${format}`;
    throw new TangoError(
      'ERR_UNSUPPORTED',
      `${text}; this version reads up to ${FORMAT}, so upgrade tangolog`,
    );
  }
  return { format, shape: JSON.parse(block.toString('utf8', TEXT_AT)) as StoreShape };
}

/**
 * Sets the store's format to the current one, so that earlier versions reject it. It overwrites eight bytes
 * of the first sector and needs no free space. The write is repeated even if the format is current, because
 * after a failed sync or a killed process the number may exist only in the page cache.
 */
export function upgradeFormat(file: OpenFile): void {
  const block = Buffer.alloc(SHAPE_BYTES);
  file.read(block, 0);
  eraseMarks(block);
  writeFully(file, withFormat(block, FORMAT).subarray(CHECKSUM_AT, TEXT_AT), CHECKSUM_AT);
  file.sync();
}

/**
 * Returns the format, or undefined if the block is damaged. An interrupted upgrade gives the old format. Its
 * block mixes the bytes of several formats, because earlier versions may have been interrupted as well.
 */
function formatOf(block: Buffer): number | undefined {
  const isIntact = crc32(block.subarray(FORMAT_AT)) === block.readUInt32LE(CHECKSUM_AT);
  if (isIntact) return block.readUInt32LE(FORMAT_AT);
  const intact = [withFormat(block, FORMAT)];
  for (let format = FORMAT - 1; format > 0; format--) {
    intact.push(withFormat(block, format));
    if (block.every((byte, at) => intact.some((other) => other[at] === byte))) return format;
  }
  return undefined;
}

/** Returns a copy of the block with the given format and a matching checksum. */
function withFormat(block: Buffer, format: number): Buffer {
  const copy = Buffer.from(block);
  copy.writeUInt32LE(format, FORMAT_AT);
  copy.writeUInt32LE(crc32(copy.subarray(FORMAT_AT)), CHECKSUM_AT);
  return copy;
}

export const RECOVER_REMEDY =
  'restore a backup, or run `tangolog recover DIR TO` to copy what can be read to a new store';

/**
 * Creates the error for damage in a store's file.
 *
 * @param name The name of the file.
 */
export function damagedError(
  name: string,
  offset: number,
  details?: TangoErrorDetails,
): TangoError {
  const text = `the store is damaged: file=${name}, offset=${offset}`;
  return new TangoError('ERR_CORRUPT', `${text}; ${RECOVER_REMEDY}`, details);
}
