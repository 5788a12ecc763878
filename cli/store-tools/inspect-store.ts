/** `tangolog inspect`: reports a store's contents, as data and as text. */

import { count, grouped } from '../../common/text/numbers.ts';
import { showBytes } from '../../common/text/option-values.ts';
import type { ReportProgress } from '../../common/text/progress.ts';
import { textTable } from '../../common/text/table.ts';
import { UPGRADES_NAME } from '../../runtime/objects/base/object-type.ts';
import { withReadOnlyStore } from '../../runtime/read-only-log.ts';
import { limitOf, type StoreShape } from '../../runtime/store/format/store-shape.ts';
import type { DirectoryHolder } from '../../runtime/store/locks/directory-holder.ts';
import { holderOf } from '../../runtime/store/locks/directory-lock.ts';
import {
  listProcesses,
  type ProcessStats,
  statsOf,
} from '../../runtime/store/locks/process-files.ts';
import { classOfObject, isKnownClass } from '../../tango-objects/export/classes.ts';
import { showPaths } from '../../tango-objects/indexes/field-paths.ts';
import {
  type StoredIndexInfo,
  storedIndexesOf,
} from '../../tango-objects/indexes/stored-indexes.ts';
import { isHidden } from '../../tango-objects/monitoring/object-info.ts';
import { TangoRegister } from '../../tango-objects/register/tango-register.ts';
import { progressOf, type UpgradeProgress } from '../../tango-objects/upgrades/upgrade.ts';

export interface StoreReport {
  readonly directory: string;
  readonly format: number;
  readonly fileBytes: number;
  /** The options that are recorded in the store, such as `entryBytesMax` and `replicas`. */
  readonly shape: StoreShape;
  /** The stored `logBytes`, or null if the store has no limit. */
  readonly limit: number | null;
  /** The process that has the store open, or null. For a shared store, it is the first of `processes`. */
  readonly openIn: Pick<DirectoryHolder, 'pid' | 'host' | 'since'> | null;
  /** The processes that have the store open with `processes: true`, oldest first. */
  readonly processes: readonly ProcessStats[];
  readonly log: LogReport;
  readonly objects: readonly ObjectReport[];
  /** The stored `historyBytes`, which is null for Infinity, and `compaction`. Absent if there are none. */
  readonly options?: { readonly historyBytes?: number | null; readonly compaction?: boolean };
  /** The progress of `tango.upgrade()`. Absent if no step has begun. */
  readonly upgrades?: UpgradeProgress;
}

export interface LogReport {
  /** The first position that is not trimmed. */
  readonly first: number;
  /** The next position to be written. */
  readonly tail: number;
  /** True if the last process closed the store before it exited. Also true for a new backup. */
  readonly closed: boolean;
  /** The last complete batch of entries in the file, and the file offset at which it ends. */
  readonly lastBatch: { readonly number: number; readonly offset: number | null };
  /**
   * The size of an incomplete last batch, or 0. After a crash, that batch was never acknowledged as durable.
   * Always 0 for an open store, where such a batch is a write in progress.
   */
  readonly cutBytes: number;
}

export interface ObjectReport {
  readonly name: string;
  readonly class: string;
  /** Set for a map that has a codec. */
  readonly codec?: true;
  /** The number of elements, or null if the class has no elements or is a custom class. */
  readonly elements: number | null;
  /** The size of the object's state in a checkpoint, or null if it is unknown. */
  readonly bytes: number | null;
  /** The indexes in the last checkpoint. Present only for a map that is stored as a table. */
  readonly storedIndexes?: readonly StoredIndexInfo[];
}

/** Inspects a store. Rejects like withReadOnlyStore. */
export function inspectStore(directory: string, report?: ReportProgress): Promise<StoreReport> {
  return withReadOnlyStore(
    directory,
    async (snapshot, _tango, store) => {
      const { format, shape, bytes: fileBytes } = store;
      const limit = Number.isFinite(limitOf(shape)) ? limitOf(shape) : null;
      const facts = { directory: store.directory, format, fileBytes, shape, limit };
      const users = await usersOf(store.directory);
      const { end, window, cutBytes } = store.contents;
      const log: LogReport = {
        first: end.trimMark,
        tail: end.mark,
        // close() writes a last batch whose grant window is 0.
        closed: window === 0,
        lastBatch: { number: end.number, offset: store.endOffsetOf(end) ?? null },
        cutBytes,
      };
      const objects: ObjectReport[] = [];
      for (const object of snapshot.named()) {
        if (isHidden(object)) continue;
        const { name, type, codec } = object;
        const {
          count: elements,
          bytes,
          table,
        } = await classOfObject(object).inspect(snapshot, object);
        const sizes = { elements: elements ?? null, bytes: bytes ?? null };
        const indexes = table && type !== 'set' && { storedIndexes: storedIndexesOf(table) };
        objects.push({ name, class: type, ...(codec && { codec }), ...sizes, ...indexes });
      }
      const upgrades = progressOf((await snapshot.replayed(TangoRegister, UPGRADES_NAME)).object);
      const stored = snapshot.storedOptions;
      const options = {
        ...stored,
        ...(stored.historyBytes === Infinity && { historyBytes: null }),
      };
      const recorded = {
        ...(Object.keys(options).length > 0 && { options }),
        ...(upgrades.begun > 0 && { upgrades }),
      };
      return { ...facts, ...users, log, objects, ...recorded };
    },
    { report },
  );
}

async function usersOf(directory: string): Promise<Pick<StoreReport, 'openIn' | 'processes'>> {
  const processes = listProcesses(directory).map(statsOf);
  if (processes.length > 0) {
    const [{ pid, openedAt }] = processes;
    return { openIn: { pid, since: new Date(openedAt).toISOString() }, processes };
  }
  const holder = await holderOf(directory);
  if (holder === undefined) return { openIn: null, processes };
  const { pid, host, since } = holder;
  const openIn = { ...(pid && { pid }), ...(host && { host }), ...(since && { since }) };
  return { openIn, processes };
}

export function describeStore(report: StoreReport): string {
  const { shape, limit } = report;
  const { entryBytesMax, storageUnits, replicas } = shape;
  const logBytes = limit === null ? 'no limit' : `logBytes ${showBytes(limit)}`;
  const rows = [
    ['store', `${report.directory}, format ${report.format}`],
    ['size', `${grouped(report.fileBytes)} bytes on disk`],
    [
      'made with',
      `${logBytes}, entryBytesMax ${showBytes(entryBytesMax)}, ` +
        `storageUnits ${storageUnits}, replicas ${replicas}`,
    ],
    ...optionRows(report),
    ...openRows(report),
    ...logRows(report.log),
    ...upgradeRows(report),
  ];
  return [formatRows(rows), objectTable(report.objects), ...indexTable(report.objects)].join(
    '\n\n',
  );
}

function optionRows({ options: { historyBytes, compaction } = {} }: StoreReport): string[][] {
  const history = historyBytes === null ? 'Infinity' : historyBytes && showBytes(historyBytes);
  const texts = [
    ...(history === undefined ? [] : [`historyBytes ${history}`]),
    ...(compaction === false ? ['compaction false'] : []),
  ];
  return texts.length > 0 ? [['options', texts.join(', ')]] : [];
}

function openRows({ openIn, processes, log: { closed, cutBytes } }: StoreReport): string[][] {
  if (processes.length > 0) {
    const rows = processes.map(({ pid, openedAt, isFrozen }) => [
      'process',
      `${pid} since ${new Date(openedAt).toISOString()}${isFrozen ? ', frozen' : ''}`,
    ]);
    return [['open', `shared by ${count(processes.length, 'process', 'processes')}`], ...rows];
  }
  if (openIn !== null) {
    const { pid = 'unknown', host = 'unknown', since = 'unknown' } = openIn;
    return [['open', `in process ${pid} on ${host} since ${since}`]];
  }
  const cut = `; ${grouped(cutBytes)} bytes of an incomplete change are ignored`;
  return [
    ['open', 'no'],
    ['closed', (closed ? 'yes' : 'no: its process exited first') + (cutBytes > 0 ? cut : '')],
  ];
}

function logRows({ first, tail, lastBatch }: LogReport): string[][] {
  const { number, offset } = lastBatch;
  const end = offset === null ? 'none' : `number ${grouped(number)}, ends at offset ${offset}`;
  return [
    ['positions', `${grouped(tail - first)} live, ${grouped(first)} trimmed`],
    ['last batch', end],
  ];
}

function upgradeRows({ upgrades }: StoreReport): string[][] {
  if (upgrades === undefined) return [];
  const { begun, completed, names } = upgrades;
  const last =
    names === undefined ? '' : ` (the last to begin was ${JSON.stringify(names.at(-1))})`;
  const unfinished = begun > completed ? `, step ${begun} begun` : '';
  return [['upgrades', `${count(completed, 'step')} completed${unfinished}${last}`]];
}

function objectTable(objects: readonly ObjectReport[]): string {
  if (objects.length === 0) return 'no objects';
  const formatCount = (value: number | null): string => (value === null ? '-' : grouped(value));
  const rows = objects.map(({ name, class: type, codec, elements, bytes }) => {
    const label = isKnownClass(type)
      ? `${type}${codec ? ' with a codec' : ''}`
      : `${type} (the application's)`;
    return [printable(name), label, formatCount(elements), formatCount(bytes)];
  });
  return textTable(['object', 'class', 'elements', 'bytes'], rows);
}

/** Returns no table unless the store has a large map. */
function indexTable(objects: readonly ObjectReport[]): string[] {
  const rows = objects.flatMap(({ name: map, storedIndexes }) => {
    if (storedIndexes === undefined) return [];
    if (storedIndexes.length === 0) return [[printable(map), '(none)', '-', '-']];
    return storedIndexes.map((index) => [
      printable(map),
      printable(index.name),
      showVersion(index),
      grouped(index.bytes),
    ]);
  });
  return rows.length === 0
    ? []
    : [textTable(['large map', 'stored index', 'version', 'bytes'], rows)];
}

/** Shows the paths of a field index, and any other version. A string is quoted, because "1" is not 1. */
function showVersion({ version, by, each }: StoredIndexInfo): string {
  const declared = typeof version === 'string' ? quoted(version) : String(version);
  const paths = by ?? each;
  if (paths === undefined) return declared;
  const fields = `${each === undefined ? 'by' : 'each'} ${escaped(showPaths(paths))}`;
  return version === showPaths(paths) ? fields : `${declared}, ${fields}`;
}

/** Quotes and escapes a name if necessary, because a terminal interprets control characters. */
function printable(name: string): string {
  return /^[^\p{C}\p{Z}"]+$/u.test(name) ? name : quoted(name);
}

function quoted(text: string): string {
  // JSON.stringify leaves some control characters unescaped, such as bidirectional overrides and C1
  // controls.
  return escaped(JSON.stringify(text));
}

function escaped(text: string): string {
  return text.replace(/\p{C}/gu, (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`);
}

function formatRows(rows: readonly (readonly string[])[]): string {
  return rows.map(([name, text]) => `${name.padEnd(12)}${text}`).join('\n');
}
