/** The public interface of a stream's reader. */
import type { DataEntry, PlayedEntry, Position, StreamId } from './log/log-entry.ts';

/**
 * Reads the entries of one stream in log order. {@link SharedLog.stream} creates a cursor.
 *
 * A cursor returns only the entries that it knows of. Call {@link sync} to find new entries, then read them
 * with {@link readnext} or {@link playSync}.
 */
export interface StreamCursor {
  /** The id of the stream that the cursor reads. */
  readonly stream: StreamId;
  /**
   * Finds the entries that have been appended to the stream so far, so that the cursor can read them. In a
   * log in etcd, call {@link Tango.sync} first to include entries from other processes.
   *
   * @returns The last position that the cursor knows of and has not read, or -1 if there is none.
   * @throws `ERR_TRIMMED` if a prefix trim has removed entries that the cursor has not read.
   * @throws `ERR_UNSUPPORTED` if the log has no sequencer.
   * @throws `ERR_TIMEOUT` or `ERR_ACTOR_EXITED` if the sequencer does not respond.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  sync(): Promise<Position>;
  /** Finds the stream's new entries, and blocks the thread until it has done so. See {@link sync}. */
  syncSync(): Position;
  /**
   * Reads the next entry that the cursor knows of. Skips junk and individually trimmed positions.
   *
   * @returns The entry, or `undefined` if all the entries found by {@link sync} have been read.
   * @throws `ERR_TRIMMED` if a prefix trim has removed the entry.
   * @throws `ERR_CLOSED` if the log is closed.
   */
  readnext(): Promise<DataEntry | undefined>;
  /**
   * Reads the next entry that the cursor knows of, synchronously. If the entry is still being written, blocks
   * for up to `holeFillMs`. See {@link readnext}.
   */
  readnextSync(): DataEntry | undefined;
  /**
   * Calls `handler` with every unread entry that the cursor knows of, in log order. Skips junk and
   * individually trimmed positions. Blocks if an entry is still being written.
   *
   * Nothing is allocated per entry: the entry and its payload are valid only until `handler` returns. If
   * `handler` throws, the error is passed on and the entry remains unread.
   *
   * @returns The number of entries passed to `handler`.
   * @throws `ERR_TRIMMED` if a prefix trim has removed an unread entry.
   * @throws `ERR_CLOSED` if the log is closed.
   * @example
   * ```js
   * for (const text of ['a', 'bc']) await tango.log.append(Buffer.from(text), { streams: [7] });
   * const cursor = tango.log.stream(7);
   * await cursor.sync();
   * let bytes = 0;
   * const count = cursor.playSync((entry) => (bytes += entry.payload.length));
   * console.log(count, bytes); // 2 3
   * ```
   */
  playSync(handler: (entry: PlayedEntry) => void): number;
}
