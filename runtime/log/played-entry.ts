/** The entry that `cursor.playSync()` passes to its handler. */
import type { EntryReader } from '../../shared-memory/entry-reader.ts';
import { PayloadCopy } from '../../shared-memory/payload-copy.ts';
import type { Position, WriterId } from './log-entry.ts';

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
