/**
 * Writes all that can be read of a damaged store to a new file.
 *
 *   file ──▶ batches ──▶ entries and gaps ──▶ losses per stream ──▶ states of the objects ──▶ new store
 *
 * The new store has the surviving entries at their positions. If entries are lost, it ends with a new
 * checkpoint, because its objects could not be played from the old checkpoints and the entries.
 */

import { randomInt } from 'node:crypto';
import { crc32 } from 'node:zlib';
import {
  CHECKPOINTS_ID,
  DIRECTORY_ID,
  INTERIMS_ID,
} from '../../../runtime/objects/base/checkpoint-index.ts';
import { type OpenFile, writeFully } from '../../../runtime/store/files/file-system.ts';
import type { TolerantFile } from '../../../runtime/store/files/tolerant-file.ts';
import { Absent, BATCH_HEADER_BYTES, BatchReader } from '../../../runtime/store/format/batch.ts';
import { HeaderMarks, Mark } from '../../../runtime/store/format/header-marks.ts';
import type { FileShape } from '../../../runtime/store/format/segment-index.ts';
import { SEGMENTS_MIN, segmentOffset } from '../../../runtime/store/format/segments.ts';
import { encodeShape, ID_END, SHAPE_BYTES } from '../../../runtime/store/format/store-shape.ts';
import { markAsCopy, storedOrigin } from '../../../runtime/store/restored-store.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import { findBatches, type LocatedBatch } from './find-batches.ts';
import { findFlippedBit, UNAMBIGUOUS_BYTES_MAX } from './flipped-bit.ts';
import { findCheckpoints, readState } from './found-checkpoints.ts';
import { findInterims } from './found-interims.ts';
import { findShape } from './lost-header.ts';
import { NewStore } from './new-store.ts';
import { clipped, merged, type Range, single } from './ranges.ts';
import { RebuiltObjects } from './rebuild-objects.ts';
import type { RecoveryReport } from './recovery-report.ts';
import { StreamLosses } from './stream-losses.ts';
import { SurvivingLog } from './surviving-log.ts';

/** If the end of a store is lost, the new store skips this many positions, which may have been granted. */
const SKIPPED_POSITIONS = 2 ** 20;

/** The report, before the new store has been read. `objects` is undefined if no entry is lost. */
export type Salvaged = Omit<RecoveryReport, 'objects'> & Partial<Pick<RecoveryReport, 'objects'>>;

export interface SalvageOptions {
  /** Whether to correct single flipped bits. See flipped-bit.ts for the risk. */
  readonly correctsBits: boolean;
  /** Whether to copy the changes that the states of the objects already include. */
  readonly copiesHistory: boolean;
}

/** What a report says if no entry is lost. */
export const NO_LOSSES = {
  complete: true,
  transactionsInDoubt: [],
  names: 'complete',
  entries: 'complete',
  damagedStreams: [],
} as const;

/**
 * Writes the new store to the empty file `target`. Throws ERR_CORRUPT if `source` is no store,
 * ERR_UNSUPPORTED for data of a later version, ERR_DISK_FAILED if `source` changes, and the system errors of
 * `target`.
 */
export function salvage(source: TolerantFile, target: OpenFile, options: SalvageOptions): Salvaged {
  const {
    layout,
    shape: found,
    isLost: headerLost,
    correctedAt,
  } = findShape(source, options.correctsBits);
  const durable = headerLost ? 0 : new HeaderMarks(source, layout.id).load().get(Mark.DURABLE);
  const chain = findBatches(source, layout, options.correctsBits);
  const log = options.correctsBits
    ? new SurvivingLog(source, layout, chain)
    : isolateDamagedStates(source, layout, chain);
  const { window = 0, threads = 0 } = chain.at(-1)?.header ?? {};
  const lostEnd = lostEndOf(source, layout, chain, durable);
  const endLost = lostEnd !== undefined;
  const next = log.end + window + (endLost ? SKIPPED_POSITIONS : 0);
  const lostParts = [...log.damagedParts.keys()].map(single);
  const lost = clipped(merged([...log.lost, ...lostParts]), log.trimMark, log.end);
  const { copiesHistory } = options;
  const isCopy = copiesHistory && lost.length === 0 && !endLost && !lacksCheckpoint(log);
  const rebuilt = isCopy ? undefined : rebuild(log, { next, endLost, copiesHistory });
  const trimMark = rebuilt?.trimMark ?? log.trimMark;

  const shape = { ...found, id: randomInt(ID_END) };
  writeFully(target, encodeShape(shape), 0);
  const store = new NewStore({ file: target, shape }, trimMark);
  store.copy(log, log.end + window, rebuilt?.interims);
  store.fill(next, Absent.SKIPPED);
  if (rebuilt?.objects.states.size) store.appendCheckpoint(rebuilt.objects);
  store.end(threads);
  const originMs = storedOrigin(source);
  if (originMs !== undefined) markAsCopy(target, originMs);

  const gaps = log.gaps.filter(
    ({ positions: { start, end } }) => end > log.trimMark || start >= log.trimMark,
  );
  const firstBlock = headerLost ? [{ start: 0, end: SHAPE_BYTES }] : [];
  const corrected = [correctedAt, ...chain.map((batch) => batch.correctedAt)];
  const ambiguousCorrections = chain
    .filter(({ flipped, header }) => flipped && header.bytes > UNAMBIGUOUS_BYTES_MAX)
    .flatMap((batch) => batch.correctedAt ?? []);
  return {
    ...NO_LOSSES,
    closed: window === 0 && !endLost,
    headerLost,
    endLost,
    correctedBytes: corrected.filter((offset) => offset !== undefined),
    ...(ambiguousCorrections.length > 0 && { ambiguousCorrections }),
    damagedBytes: merged([
      ...firstBlock,
      ...gaps.flatMap(({ bytes }) => bytes),
      ...[...log.damagedParts.values()].map(single),
      ...(lostEnd ?? []),
    ]),
    unreadableBytes: merged(source.unreadableBlocks()),
    lostPositions: merged([...lost, ...(rebuilt?.leftOut ?? [])]),
    positions: { start: trimMark, end: store.next },
    ...rebuilt?.report,
  };
}

/** Returns true if `log.trimPrefix()` may have removed changes of objects that no checkpoint replaces. */
function lacksCheckpoint(log: SurvivingLog): boolean {
  if (log.trimMark === 0 || firstPositionOf(log, EntryKind.OBJECTS) === Infinity) return false;
  return !findCheckpoints(log).some(({ covered }) => covered >= log.trimMark);
}

/** Rebuilds the objects, and chooses the trim mark of the new store. */
function rebuild(
  log: SurvivingLog,
  plan: { next: number; endLost: boolean; copiesHistory: boolean },
) {
  const { next, endLost, copiesHistory } = plan;
  const checkpoints = findCheckpoints(log);
  const sections = checkpoints.flatMap((checkpoint) => [...checkpoint.sections.values()]);
  const interims = findInterims(log);
  const stateParts = sections.flatMap(({ parts }) => parts);
  const losses = new StreamLosses(log, [...stateParts, ...interims], endLost);
  const isLost = (at: number): boolean =>
    clipped(log.lost, Math.max(at, log.trimMark), at + 1).length > 0;
  const interimCheckpointLost =
    [...interims].some(isLost) ||
    losses.of(INTERIMS_ID, log.trimMark).some(({ isCertain }) => isCertain);
  const firstAppended = firstPositionOf(log, EntryKind.APPLICATION);
  const mayHaveObjects =
    firstAppended === Infinity || firstPositionOf(log, EntryKind.OBJECTS) < Infinity;
  const objects = new RebuiltObjects({ log, checkpoints, interims, losses }, next, mayHaveObjects);
  const { states, changes, directory, tokensAbove } = objects;
  // The history of the objects begins after their last lost change, so that no feed skips a change silently.
  let historyStart = Math.max(
    log.trimMark,
    changes.unrepeatableEnd,
    losses.unknown.at(-1)?.end ?? 0,
  );
  for (const { position, streams } of log.unverified.values()) {
    if (
      streams.some(
        (stream) => stream >= DIRECTORY_ID && stream !== CHECKPOINTS_ID && stream !== INTERIMS_ID,
      )
    )
      historyStart = Math.max(historyStart, position + 1);
  }
  let trimMark = Math.min(copiesHistory && !endLost ? historyStart : next, firstAppended);
  for (const { lowest } of states.values()) trimMark = Math.min(trimMark, lowest);
  // A thread may play the directory from position 0 instead of using a checkpoint, unless 0 is trimmed.
  const isRepeatable = (): boolean => changes.unrepeatableEnd === 0 && directory.isRepeatable();
  if (trimMark === 0 && states.size > 0 && !isRepeatable()) trimMark = 1;
  const leftOut = firstAppended < trimMark ? [single(firstAppended)] : [];
  const entries = entryLosses(log, losses, leftOut.length > 0);
  const statuses = [
    objects.directoryStatus,
    entries.entries,
    ...objects.reports.map(({ status }) => status),
  ];
  const report = {
    complete: statuses.every((status) => status === 'complete'),
    transactionsInDoubt: changes.inDoubt.filter((position) => position >= log.trimMark),
    names: objects.directoryStatus,
    objects: objects.reports,
    ...entries,
    ...(interimCheckpointLost && { interimCheckpointLost }),
    ...(tokensAbove !== undefined && { tokensAbove }),
  };
  return { objects, interims, trimMark, leftOut, report };
}

/** Returns the position of the first retained entry of a kind, or Infinity if there is none. */
function firstPositionOf(log: SurvivingLog, wanted: EntryKind): number {
  for (const { position, kind } of log.entries()) {
    if (kind === wanted && position >= log.trimMark) return position;
  }
  return Number.POSITIVE_INFINITY;
}

function entryLosses(
  log: SurvivingLog,
  losses: StreamLosses,
  hasLeftOut: boolean,
): Pick<RecoveryReport, 'entries' | 'damagedStreams'> {
  const damagedStreams = [...losses.streams()].filter(
    (stream) =>
      stream < DIRECTORY_ID && losses.of(stream, log.trimMark).some(({ isCertain }) => isCertain),
  );
  const isSeen = [...log.unverified.values()].some(
    ({ kind, position }) => kind === EntryKind.APPLICATION && position >= log.trimMark,
  );
  if (hasLeftOut || isSeen || damagedStreams.length > 0)
    return { entries: 'damaged', damagedStreams };
  const isUncertain = clipped(losses.unknown, log.trimMark, Number.POSITIVE_INFINITY).length > 0;
  return { entries: isUncertain ? 'uncertain' : 'complete', damagedStreams };
}

/**
 * Returns the bytes where batches may have followed the last batch of the chain, or undefined if the store
 * ends there.
 * @param durable The number of a batch that the first block records as durable, or 0.
 */
function lostEndOf(
  file: TolerantFile,
  { id, segmentBytes, backpointers }: FileShape,
  chain: readonly LocatedBatch[],
  durable: number,
): Range[] | undefined {
  const { offset = SHAPE_BYTES, header } = chain.at(-1) ?? {};
  const { number = 0, checksum = 0, window = 0, bytes = 0, segments = SEGMENTS_MIN } = header ?? {};
  const isClosed = window === 0 && number > 0;
  if (isClosed && number === durable) return undefined;
  const start = offset + bytes;
  const segmentEnd = offset - ((offset - SHAPE_BYTES) % segmentBytes) + segmentBytes;
  const following = new Uint8Array(Math.min(BATCH_HEADER_BYTES, segmentEnd - start));
  const isCutHere = file.read(following, start) < following.length;
  const isTorn =
    new BatchReader(following, id, backpointers).tornBytesAt(0, { number, checksum }) > 0;
  const isHidden = isCutHere || isTorn || file.isUnreadable(start, start + following.length);
  // The next batch may also have begun another segment. The batch that opens a closed store is too small.
  const mayHaveMoved = !isClosed || segmentEnd - start < 2 * BATCH_HEADER_BYTES;
  const cut = { start: file.size(), end: segmentOffset(segments, segmentBytes) };
  const starts = new Set(chain.map((batch) => batch.offset));
  const isSegmentHidden = file
    .unreadableBlocks()
    .some((block) => (block.start - SHAPE_BYTES) % segmentBytes === 0 && !starts.has(block.start));
  const isLost =
    number < durable || isHidden || (mayHaveMoved && (cut.start < cut.end || isSegmentHidden));
  return isLost ? merged([{ start, end: segmentEnd }, cut]) : undefined;
}

// Verifies the batches whose only damage is a flipped bit in a checkpoint's state. Such a batch may also hold
// changes, which are intact if the same bit explains both the batch's checksum and the state's digest.
//
// The state itself stays damaged. Both checks are CRC-32, so they can agree on the wrong bit of a state.

/** @param chain The result of findBatches(). */
function isolateDamagedStates(
  file: TolerantFile,
  shape: FileShape,
  chain: readonly LocatedBatch[],
): SurvivingLog {
  const corrected = chain.map((batch) => (batch.isIntact ? batch : tryCorrect(file, batch)));
  if (corrected.every((batch, i) => batch === chain[i]))
    return new SurvivingLog(file, shape, chain);
  const trial = new SurvivingLog(file, shape, corrected);
  const sections = findCheckpoints(trial).flatMap((found) => [...found.sections.values()]);
  const damagedParts = new Map<number, number>();
  const verified = corrected.map((batch, i) => {
    if (batch === chain[i] || batch.flipped === undefined) return batch;
    const { at } = batch.flipped;
    const { position = -1 } =
      trial
        .entriesOf(batch)
        .find(
          ({ payload: { byteOffset, length } }) => byteOffset <= at && at < byteOffset + length,
        ) ?? {};
    const section = sections.find(({ parts, digest }) => digest >= 0 && parts.includes(position));
    if (section === undefined || readState(trial, section) === undefined) return chain[i];
    damagedParts.set(position, batch.offset + BATCH_HEADER_BYTES + at);
    return batch;
  });
  return new SurvivingLog(file, shape, verified, damagedParts);
}

function tryCorrect(file: TolerantFile, batch: LocatedBatch): LocatedBatch {
  const records = new Uint8Array(batch.header.bytes - BATCH_HEADER_BYTES);
  file.read(records, batch.offset + BATCH_HEADER_BYTES);
  const flipped = findFlippedBit(records.length, crc32(records) | 0, batch.recordsChecksum);
  return flipped === undefined ? batch : { ...batch, isIntact: true, flipped };
}
