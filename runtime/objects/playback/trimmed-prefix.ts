/**
 * Decides whether the trimmed prefix of a log preceded all objects (protocol.md#trim). A sequencer
 * that was built after the trim cannot tell which streams the prefix had, so its backpointers do not suffice.
 *
 * On disk and in etcd, changes of objects are trimmed only below a checkpoint, which stays in the log. So a
 * log without a checkpoint has all of them. The exceptions leave an entry in the stream LOST_OBJECT_ID
 * (trims/lost-changes.ts). Earlier versions wrote no such entry, so the remaining entries must also be
 * consistent with a log that has lost nothing.
 */
import { STREAMS_MAX } from '../../../actors/config.ts';
import { countOf } from '../../../common/binary-search.ts';
import { Backpointers, streamOfHeader } from '../../../shared-memory/stream-header.ts';
import { DIRECTORY_ID, FIRST_OBJECT_ID, LOST_OBJECT_ID } from '../base/checkpoint-index.ts';
import type { EntryLoader } from '../records/entry-loader.ts';
import {
  type LogClient,
  type Position,
  PositionReader,
  type Procedure,
  type StreamId,
  StreamReader,
  TimeSlice,
} from '../records/log.ts';
import { type BatchRecord, RecordKind } from '../records/record.ts';
import { unlessTrimmed } from '../records/trimmed-range.ts';
import { newestCheckpoint } from './checkpoints-in-log.ts';

/** Caches a position below which the log never had changes of objects. */
const objectsStartByClient = new WeakMap<LogClient, Position>();

/** Returns true if no entry below `end` has changed an object. `end` must not exceed the trim mark. */
export function* precedesObjects(
  client: LogClient,
  loader: EntryLoader,
  end: Position,
): Procedure<boolean> {
  const { sequencer } = client.memory;
  while (end > (objectsStartByClient.get(client) ?? 0)) {
    const [trimMark, build] = [sequencer.trimMark(), sequencer.builtEpoch()];
    if (isDirectoryTrimmedInMemory(client) || (yield* newestCheckpoint(client, loader)))
      return false;
    // A process may learn of a trim BEFORE it receives the checkpoint above it.
    if (client.upstream !== undefined) yield* client.upstream.sync();
    if (yield* newestCheckpoint(client, loader)) return false;
    const isComplete = yield* unlessTrimmed(hasCompleteStreams(client, loader, trimMark));
    if (sequencer.trimMark() !== trimMark || sequencer.builtEpoch() !== build) continue;
    if (isComplete) objectsStartByClient.set(client, trimMark);
    return isComplete === true;
  }
  return true;
}

/** Returns true if the log is in memory, where any prefix can be trimmed, and lacks its first creation. */
export function isDirectoryTrimmedInMemory({ memory }: LogClient): boolean {
  const { capabilities, sequencer } = memory;
  return !capabilities.outlivesProcess && sequencer.trimMark() > sequencer.directoryStart();
}

/** Returns the positions of a stream from `from` on. Throws ERR_TRIMMED. */
export function* positionsOf(
  client: LogClient,
  stream: StreamId,
  from: Position,
): Procedure<Position[]> {
  const reader = new StreamReader(client, stream, from);
  yield* reader.sync();
  return reader.takeKnown(Number.POSITIVE_INFINITY);
}

/**
 * Returns false if the stream of an object continues below `from`, or begins before the directory can have
 * created the object. The result is invalid if the sequencer is built meanwhile. Throws ERR_TRIMMED.
 */
function* hasCompleteStreams(
  client: LogClient,
  loader: EntryLoader,
  from: Position,
): Procedure<boolean> {
  const { sequencer } = client.memory;
  // List the streams BEFORE reading the directory, which then has the creation of each.
  const streams = Array.from({ length: sequencer.streamsKnown }, (_, i) => sequencer.streamOf(i));
  const creations = yield* directoryUpdates(client, loader, from);
  const timeSlice = new TimeSlice(client.context);
  for (const stream of streams) {
    if (stream < DIRECTORY_ID || stream >= FIRST_OBJECT_ID + STREAMS_MAX) continue;
    if (timeSlice.isOver()) yield* timeSlice.next();
    for (const position of yield* positionsOf(client, stream, from)) {
      if (typeof (yield* loader.load(position)) === 'string') continue;
      if (stream === LOST_OBJECT_ID) return false;
      // The directory assigns the streams in order.
      if (stream >= FIRST_OBJECT_ID + countOf(creations, (at) => at <= position)) return false;
      // A new sequencer adds one backpointer below the trim mark, even to an empty stream.
      if (backpointersAt(client, stream, position).filter((at) => at < from).length > 1)
        return false;
      break;
    }
  }
  return true;
}

/** Returns the position of each record that may have created an object. */
function* directoryUpdates(
  client: LogClient,
  loader: EntryLoader,
  from: Position,
): Procedure<Position[]> {
  const updates: Position[] = [];
  const timeSlice = new TimeSlice(client.context, TimeSlice.SHORT_STEPS);
  for (const position of yield* positionsOf(client, DIRECTORY_ID, from)) {
    if (timeSlice.isOver()) yield* timeSlice.next();
    const batch = yield* loader.load(position);
    if (typeof batch === 'string') continue;
    for (const record of batch.records.flatMap(unpackCommit)) {
      if (record.kind !== RecordKind.UPDATE || record.object === DIRECTORY_ID)
        updates.push(position);
    }
  }
  return updates;
}

function unpackCommit(record: BatchRecord): readonly BatchRecord[] {
  return record.kind === RecordKind.COMMIT ? record.updates : [record];
}

function backpointersAt(client: LogClient, stream: StreamId, position: Position): Position[] {
  const pointers = new Backpointers(client.memory.sizes.backpointers);
  new PositionReader(client).read(position, (reader) => {
    for (let i = 0; i < reader.streamCount; i++) {
      const at = reader.streamHeader(i);
      if (streamOfHeader(reader.words, at) === stream) pointers.decode(reader.words, at, position);
    }
    return true;
  });
  return pointers.positions.slice(0, pointers.count);
}
