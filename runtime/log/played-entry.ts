/** What playback passes to its handler: one object, refilled for every entry. */
import type { EntryReader } from '../../shared-memory/entry-reader.ts';
import { PayloadCopy } from '../../shared-memory/payload-copy.ts';
import type { Position, WriterId } from './log-entry.ts';

/** Valid until the handler returns, then overwritten. */
export interface PlayedEntry {
  readonly position: Position;
  /** A private copy: no other thread can change it under the handler. Copy it to keep it. */
  readonly payload: Uint8Array;
  readonly writer: WriterId;
}

/** For Look.read(): fills the same entry at each call. */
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
