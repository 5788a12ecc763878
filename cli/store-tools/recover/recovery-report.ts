/** The report of `tangolog recover` (docs/reference/recover.md), as data and as text. */
import { show } from '../../../common/arguments.ts';
import { count } from '../../../common/text/numbers.ts';
import { formatLine } from '../../../tango-objects/export/json-lines.ts';
import type { LedgerEntry } from './lost-values.ts';
import type { Range } from './ranges.ts';
import type { Doubts } from './state-remains.ts';

/** The text lists at most this many ranges or keys in one line. The JSON report has all of them. */
const LISTED_MAX = 20;

/** 'damaged' means that something is missing, and 'uncertain' that something may be missing or wrong. */
export type Status = 'complete' | 'uncertain' | 'damaged';

export interface ObjectReport extends Doubts {
  readonly name: string;
  readonly class: string;
  readonly status: Status;
  /** The positions at which the object has, or may have, lost changes. */
  readonly positions: readonly Range[];
  /** Its state in a checkpoint is damaged, and the history that it replaced is gone. */
  readonly stateLost?: true;
  /** Only the stored indexes of its table could not be verified. This does not affect `status`. */
  readonly storedIndexesLost?: true;
  readonly nameLost?: true;
  /** It was created after a lost change of the directory, so its contents may be another object's. */
  readonly nameInferred?: true;
  readonly lostKeys?: readonly unknown[];
  readonly lostEntries?: readonly LedgerEntry[];
}

export interface RecoveryReport {
  /** Whether the new store is known to have all objects, changes and entries of the source. */
  readonly complete: boolean;
  /** Whether the source ends with a close(). */
  readonly closed: boolean;
  /** Whether the first block is lost, and the store's sizes with it. */
  readonly headerLost: boolean;
  /** Whether batches are, or may be, missing after the last batch that was found. */
  readonly endLost: boolean;
  /** The file offsets of flipped bits that were corrected. */
  readonly correctedBytes: readonly number[];
  /** The corrections in batches so large that two flipped bits elsewhere would look the same. */
  readonly ambiguousCorrections?: readonly number[];
  readonly damagedBytes: readonly Range[];
  readonly unreadableBytes: readonly Range[];
  readonly lostPositions: readonly Range[];
  /** The positions of the transactions that were left out, because they may have aborted. */
  readonly transactionsInDoubt: readonly number[];
  /** The status of the list of objects. Unless it is complete, creations, drops or renames are missing. */
  readonly names: Status;
  readonly objects: readonly ObjectReport[];
  /** The status of the entries from `log.append`, and the streams that are known to have lost some. */
  readonly entries: Status;
  readonly damagedStreams: readonly number[];
  /** The retained positions of the new store. */
  readonly positions: Range;
  /** Set if an interim checkpoint was damaged. It is only a cache, so this does not affect `complete`. */
  readonly interimCheckpointLost?: true;
  /** Set if the locks were reset. All later fencing tokens are above this value. */
  readonly tokensAbove?: number;
}

export function describeRecovery(report: RecoveryReport, to: string): string {
  const { objects, positions, complete } = report;
  const retained = count(positions.end - positions.start, 'position');
  const lines = [
    ...describeDamage(report),
    ...describeLosses(report),
    `recovered ${count(objects.length, 'object')} and ${retained} to ${to}`,
    complete ? 'nothing is missing' : summaryOf(report),
  ];
  return lines.join('\n');
}

/** Keys that JSON cannot represent use the notation of an export. */
export function recoveryAsJson(report: RecoveryReport): string {
  const objects = report.objects.map((object) => JSON.parse(formatLine({ ...object })));
  return JSON.stringify({ ...report, objects }, undefined, 2);
}

/** Describes the damage in the file. */
export function describeDamage(report: RecoveryReport): string[] {
  const { correctedBytes, damagedBytes, unreadableBytes, lostPositions } = report;
  const ambiguous = (report.ambiguousCorrections ?? []).map(String);
  return [
    correctedBytes.length > 0 &&
      `corrected a flipped bit at offset ${listOf(correctedBytes.map(String))}`,
    ambiguous.length > 0 &&
      `if more than one bit was damaged near offset ${listOf(ambiguous)}, values there may be wrong`,
    damagedBytes.length > 0 && `damaged bytes: ${rangesOf(damagedBytes)}`,
    unreadableBytes.length > 0 && `unreadable bytes: ${rangesOf(unreadableBytes)}`,
    lostPositions.length > 0 && `lost positions: ${rangesOf(lostPositions)}`,
    report.headerLost && 'the first block is lost, so the sizes are the defaults, without a limit',
    report.endLost && 'the end of the store is lost, so the latest changes may be missing',
  ].filter((line) => line !== false);
}

/** Describes what the objects have lost. */
export function describeObjects({ names, objects }: RecoveryReport): string[] {
  const lines = objects.filter(({ status }) => status !== 'complete').map(describeObject);
  if (names === 'complete') return lines;
  const verb = names === 'damaged' ? 'has lost' : 'may have lost';
  return [`${names}: the list of objects ${verb} a creation, a drop or a rename`, ...lines];
}

function describeLosses(report: RecoveryReport): string[] {
  const { transactionsInDoubt: inDoubt, entries, damagedStreams, tokensAbove } = report;
  const inStreams =
    damagedStreams.length > 0 ? `, in streams ${listOf(damagedStreams.map(String))}` : '';
  return [
    ...describeObjects(report),
    ...report.objects.filter((object) => object.storedIndexesLost).map(describeLostIndexes),
    !!report.interimCheckpointLost &&
      'dropped a damaged interim checkpoint: its deltas are only a cache of changes in the log',
    inDoubt.length > 0 &&
      `left out the transactions that may have aborted, at positions ${listOf(inDoubt.map(String))}`,
    entries === 'damaged' && `damaged: entries from log.append are lost${inStreams}`,
    entries === 'uncertain' &&
      'uncertain: if the store had entries from log.append, some may be lost',
    tokensAbove !== undefined &&
      `all locks are released, and fencing tokens continue above ${tokensAbove}`,
    !report.closed &&
      'the source has no record of a close, so the new store has the changes that were in its file',
  ].filter((line) => line !== false);
}

function describeObject(object: ObjectReport): string {
  const { name, status, positions, lostKeys, lostEntries, unverifiedProperties } = object;
  const entryOf = ({ ledger, entry }: LedgerEntry): string => `entry ${entry} of ledger ${ledger}`;
  const reasons = [
    object.nameLost && 'its name and class are lost',
    object.nameInferred && 'its contents may belong to another name',
    object.stateLost && 'its checkpoint is damaged, so any part of it may be missing',
    unverifiedProperties &&
      `these property names may be wrong: ${listOf(unverifiedProperties.map((one) => show(one)))}`,
    object.elementsInferred && 'some elements were found by a search, and may be parts of a value',
    object.indexUnverified && "the checkpoint's index is damaged, so it may contain other data",
    positions.length > 0 && `changes may be missing at positions ${rangesOf(positions)}`,
    lostKeys && `the values are lost for the keys ${listOf(lostKeys.map((key) => show(key)))}`,
    lostEntries && `these entries are now empty: ${listOf(lostEntries.map(entryOf))}`,
  ];
  return `${status}: ${JSON.stringify(name)} (${object.class}): ${reasons.filter(Boolean).join('; ')}`;
}

function describeLostIndexes({ name, class: type, status }: ObjectReport): string {
  const rescued = status === 'complete' ? 'every entry' : 'every entry of its checkpoint';
  const result = `${rescued} was rescued, and opening the map builds them again`;
  return `lost the stored indexes of ${JSON.stringify(name)} (${type}): ${result}`;
}

function summaryOf({ objects, names }: RecoveryReport): string {
  const complete = objects.filter(({ status }) => status === 'complete').length;
  if (complete === objects.length && names === 'complete') return 'every object is complete';
  return `known to be complete: ${complete} of ${count(objects.length, 'object')}`;
}

/** The text gives the last number of a range, and the JSON report the number after it. */
function rangesOf(ranges: readonly Range[]): string {
  return listOf(
    ranges.map(({ start, end }) => (end - start > 1 ? `${start} to ${end - 1}` : `${start}`)),
  );
}

function listOf(items: readonly string[]): string {
  const rest = items.length > LISTED_MAX ? ` and ${items.length - LISTED_MAX} more` : '';
  return items.slice(0, LISTED_MAX).join(', ') + rest;
}
