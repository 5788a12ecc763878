/** The public types of log entries. */
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { EntryReader } from '../../shared-memory/entry-reader.ts';
import { PayloadCopy } from '../../shared-memory/payload-copy.ts';

/** The index of an entry in the log: an integer from 0 to 2^53 - 1. */
export type Position = number;
/** The id of a stream: an integer from 0 to 2^31 - 1, chosen by the application. */
export type StreamId = number;

/** Identifies the append that wrote an entry. */
export interface WriterId {
  /** The incarnation of the writing thread: a number that no other thread of this log has had. */
  readonly thread: number;
  /** The number of the append within that thread. Later appends have higher numbers. */
  readonly sequence: number;
}

/** A position that holds an appended entry. */
export interface DataEntry {
  /** Identifies a data entry. */
  readonly kind: 'data';
  /** The position of the entry in the log. */
  readonly position: Position;
  /** A private copy of the bytes that were appended. */
  readonly payload: Uint8Array;
  /** The streams that the entry belongs to, in the order in which they were passed to `append`. */
  readonly streams: readonly StreamId[];
  /** The append that wrote the entry. */
  readonly writer: WriterId;
  /** @internal Marks an entry that the log wrote for its own use. toPublicEntry() presents it as junk. */
  readonly system?: true;
}

/** A position without data: a hole that was filled, or an entry that the log uses internally. */
export interface JunkEntry {
  /** Identifies junk. */
  readonly kind: 'junk';
  /** The position that was read. */
  readonly position: Position;
}

/** A position whose contents have been removed by a trim. */
export interface TrimmedEntry {
  /** Identifies a trimmed position. */
  readonly kind: 'trimmed';
  /** The position that was read. */
  readonly position: Position;
}

/** The contents of a position, as returned by {@link SharedLog.read}. Check `kind` to narrow the type. */
export type LogEntry = DataEntry | JunkEntry | TrimmedEntry;

/** Copies the entry that `reader` has located. The copy is valid only if reader.confirm() then succeeds. */
export function copyEntry(reader: EntryReader, position: Position): DataEntry {
  const writer = { thread: reader.writerThread, sequence: reader.writerSequence };
  const payload = reader.copyPayload();
  const entry = { kind: 'data', position, payload, streams: reader.streams(), writer } as const;
  return reader.kind === EntryKind.SYSTEM ? { ...entry, system: true } : entry;
}

/** Returns `entry` as an application sees it: the log's internal entries appear as junk. */
export function toPublicEntry(entry: LogEntry): LogEntry {
  if (entry.kind !== 'data' || entry.system === undefined) return entry;
  return { kind: 'junk', position: entry.position };
}

/**
 * An entry passed to the handler of {@link StreamCursor.playSync}. The same object is reused for every
 * entry, so it is valid only until the handler returns.
 */
export interface PlayedEntry {
  /** The position of the entry in the log. */
  readonly position: Position;
  /**
   * The bytes of the entry. No other thread can change them, but the next entry overwrites them. Copy them
   * to use them after the handler returns.
   */
  readonly payload: Uint8Array;
  /** The append that wrote the entry. */
  readonly writer: WriterId;
}

/** Returns a copy function for PositionReader.read() that refills the same PlayedEntry on every call. */
export function entryPlayer(entryBytesMax: number) {
  const copy = new PayloadCopy(entryBytesMax);
  const played = { position: 0, writer: { thread: 0, sequence: 0 }, payload: copy.payload };
  return (reader: EntryReader, position: Position): PlayedEntry | undefined => {
    if (!copy.load(reader)) return undefined;
    played.position = position;
    played.writer.thread = reader.writerThread;
    played.writer.sequence = reader.writerSequence;
    played.payload = copy.payload;
    return played;
  };
}
