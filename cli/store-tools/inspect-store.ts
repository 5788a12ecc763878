/** `tangolog inspect`: reports a store's contents, as data and as text. */
import type { DirectoryHolder } from '../../runtime/journal/directory-holder.ts';
import { holderOf } from '../../runtime/journal/directory-lock.ts';
import { ReadOnlyStore } from '../../runtime/journal/read-only-store.ts';
import { limitOf, type StoreShape } from '../../runtime/journal/store-shape.ts';
import { classOfObject, isKnownClass } from '../../tango-objects/export/classes.ts';
import { isLockTable } from '../../tango-objects/monitoring/object-info.ts';
import { grouped } from '../text/counts.ts';
import type { ReportProgress } from '../text/delayed-progress.ts';
import { showBytes } from '../text/option-values.ts';
import { textTable } from '../text/table.ts';
import { withReadOnlyStore } from './read-only-log.ts';

export interface StoreReport {
  readonly directory: string;
  readonly format: number;
  readonly fileBytes: number;
  /** The options that are recorded in the store, such as `entryBytesMax` and `replicas`. */
  readonly shape: StoreShape;
  /** The stored `logBytes`, or null if the store has no limit. */
  readonly limit: number | null;
  /** The process that has the store open, or null. `log` and `objects` are present only if this is null. */
  readonly openIn: Pick<DirectoryHolder, 'pid' | 'host' | 'since'> | null;
  readonly log?: LogReport;
  readonly objects?: readonly ObjectReport[];
}

export interface LogReport {
  /** The first position that is not trimmed. */
  readonly first: number;
  /** The next position to be written. */
  readonly tail: number;
  /** True if the last process closed the store before it exited. */
  readonly closed: boolean;
  /** The last complete batch of entries in the file, and the file offset at which it ends. */
  readonly lastBatch: { readonly number: number; readonly offset: number | null };
  /** The size of an incomplete last batch, or 0. After a crash, it was never acknowledged as durable. */
  readonly cutBytes: number;
}

export interface ObjectReport {
  readonly name: string;
  readonly class: string;
  /** The number of elements, or null if the class has no elements or is a custom class. */
  readonly elements: number | null;
  /** The size of the object's state in a checkpoint, or null if it is unknown. */
  readonly bytes: number | null;
}

/**
 * Inspects a store. Rejects like withReadOnlyStore, except that a store that another process has open
 * yields a report without `log` and `objects`.
 */
export async function inspectStore(
  directory: string,
  report?: ReportProgress,
): Promise<StoreReport> {
  using store = new ReadOnlyStore(directory);
  const { format, shape, bytes: fileBytes } = store;
  const limit = Number.isFinite(limitOf(shape)) ? limitOf(shape) : null;
  const facts = { directory: store.directory, format, fileBytes, shape, limit };
  const holder = await holderOf(store.directory);
  if (holder === undefined)
    return { ...facts, openIn: null, ...(await contentsOf(directory, report)) };
  const { pid, host, since } = holder;
  const openIn = { ...(pid && { pid }), ...(host && { host }), ...(since && { since }) };
  return { ...facts, openIn };
}

function contentsOf(
  directory: string,
  report?: ReportProgress,
): Promise<Pick<StoreReport, 'log' | 'objects'>> {
  return withReadOnlyStore(
    directory,
    async (snapshot, _tango, store) => {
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
        if (isLockTable(object)) continue;
        const { name, type } = object;
        const { count, bytes } = await classOfObject(object).inspect(snapshot, object);
        objects.push({ name, class: type, elements: count ?? null, bytes: bytes ?? null });
      }
      return { log, objects };
    },
    { report },
  );
}

export function describeStore(report: StoreReport): string {
  const { shape, limit, log, openIn } = report;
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
  ];
  if (openIn !== null) {
    const { pid = 'unknown', host = 'unknown', since = 'unknown' } = openIn;
    rows.push(['open', `in process ${pid} on ${host} since ${since}`]);
    return `${formatRows(rows)}\n\nThe contents are not shown, because they change while the store is open.`;
  }
  if (log !== undefined) rows.push(...logRows(log));
  return `${formatRows(rows)}\n\n${objectTable(report.objects ?? [])}`;
}

function logRows({ first, tail, closed, lastBatch, cutBytes }: LogReport): string[][] {
  const cut = `; ${grouped(cutBytes)} bytes of an incomplete change are ignored`;
  const { number, offset } = lastBatch;
  const end = offset === null ? 'none' : `number ${grouped(number)}, ends at offset ${offset}`;
  return [
    ['open', 'no'],
    ['closed', (closed ? 'yes' : 'no: its process exited first') + (cutBytes > 0 ? cut : '')],
    ['positions', `${grouped(tail - first)} live, ${grouped(first)} trimmed`],
    ['last batch', end],
  ];
}

function objectTable(objects: readonly ObjectReport[]): string {
  if (objects.length === 0) return 'no objects';
  const formatCount = (value: number | null): string => (value === null ? '-' : grouped(value));
  const rows = objects.map(({ name, class: type, elements, bytes }) => {
    const label = isKnownClass(type) ? type : `${type} (the application's)`;
    return [printable(name), label, formatCount(elements), formatCount(bytes)];
  });
  return textTable(['object', 'class', 'elements', 'bytes'], rows);
}

/** Quotes and escapes a name if necessary, because a terminal interprets control characters. */
function printable(name: string): string {
  if (/^[^\p{C}\p{Z}"]+$/u.test(name)) return name;
  // JSON.stringify leaves some control characters unescaped, such as bidirectional overrides and C1
  // controls.
  const escaped = (character: string): string => `\\u{${character.codePointAt(0)?.toString(16)}}`;
  return JSON.stringify(name).replace(/\p{C}/gu, escaped);
}

function formatRows(rows: readonly (readonly string[])[]): string {
  return rows.map(([name, text]) => `${name.padEnd(12)}${text}`).join('\n');
}
