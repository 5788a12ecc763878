/** Log entries as an application sees them. */
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { EntryReader } from '../../shared-memory/entry-reader.ts';

/** Index in the log, from 0; below 2^53. */
export type Position = number;
/** An integer in [0, 2^31). */
export type StreamId = number;

/** Who appended an entry: the thread's incarnation, and the number of the append there. */
export interface WriterId {
  readonly thread: number;
  readonly sequence: number;
}

export interface DataEntry {
  readonly kind: 'data';
  readonly position: Position;
  readonly payload: Uint8Array;
  /** In the order they were given to append. */
  readonly streams: readonly StreamId[];
  readonly writer: WriterId;
  /** @internal The log's own entry; shown() makes junk of it. */
  readonly system?: true;
}

export interface JunkEntry {
  readonly kind: 'junk';
  readonly position: Position;
}

export interface TrimmedEntry {
  readonly kind: 'trimmed';
  readonly position: Position;
}

export type LogEntry = DataEntry | JunkEntry | TrimmedEntry;

/** Copies the entry that `reader` has located; valid only if the reader confirms it afterwards. */
export function copyEntry(reader: EntryReader, position: Position): DataEntry {
  const writer = { thread: reader.writerThread, sequence: reader.writerSequence };
  const payload = reader.copyPayload();
  const entry = { kind: 'data', position, payload, streams: reader.streams(), writer } as const;
  return reader.kind === EntryKind.SYSTEM ? { ...entry, system: true } : entry;
}

/** `entry` as an application sees it: the log's own entries look like junk. */
export function shown(entry: LogEntry): LogEntry {
  if (entry.kind !== 'data' || entry.system === undefined) return entry;
  return { kind: 'junk', position: entry.position };
}
