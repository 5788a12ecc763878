/** Helpers for a reader that has fallen behind the trim mark. */
import { isTrimmedError } from './entry-loader.ts';
import {
  type LogClient,
  type Position,
  type Procedure,
  type StreamId,
  StreamReader,
} from './log.ts';

/** Returns true if the stream is known to have no entry in the trimmed range [from, to). */
export function* isUnchanged(
  client: LogClient,
  stream: StreamId,
  from: Position,
  to: Position,
): Procedure<boolean> {
  // The sequencer and the backpointers of later entries give the positions of trimmed entries.
  const reader = new StreamReader(client, stream, from);
  if ((yield* unlessTrimmed(reader.sync())) === undefined) return false;
  // After the sequencer is rebuilt, one trimmed position may stand for any number of unknown entries.
  return reader.nextPosition >= Math.max(to, client.memory.sequencer.trimMark());
}

/** Runs `procedure`, and returns undefined if it fails with ERR_TRIMMED. */
export function* unlessTrimmed<T>(procedure: Procedure<T>): Procedure<T | undefined> {
  try {
    return yield* procedure;
  } catch (error) {
    if (isTrimmedError(error)) return undefined;
    throw error;
  }
}
