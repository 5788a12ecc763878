/** Describes a commit that has had a conflict, for the priority of its thread and for diagnostics. */
import { Counter } from '../../../actors/thread-counters.ts';
import { ANY_STREAM } from '../playback/priority.ts';
import { publish, type StreamId } from '../records/log.ts';
import { type Commit, streamOf } from '../records/record.ts';
import { decodeKey } from '../values/object-key.ts';
import type { ChangeContext } from './plain-changes.ts';

/** Counts the conflict, and publishes the `conflict` event. */
export function publishConflict(
  { client, nameOf }: ChangeContext,
  { reads }: Commit,
  attempt: number,
): void {
  client.counters.add(Counter.CONFLICTS);
  publish('conflict', () => ({
    attempt,
    reads: reads.map(({ object, key }) => ({
      object: nameOf(object),
      key: key === undefined ? undefined : decodeKey(key),
    })),
  }));
}

/** Returns the stream that caused a conflict, or ANY_STREAM if the commit read from several streams. */
export function contestedStream({ reads }: Commit): StreamId {
  const streams = new Set(reads.map(({ object }) => streamOf(object)));
  return streams.size === 1 ? [...streams][0] : ANY_STREAM;
}
