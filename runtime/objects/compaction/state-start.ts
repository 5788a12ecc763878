/** Finds the range of a store's log that the current state of the objects depends on, and verifies it. */
import { DIRECTORY_ID } from '../base/checkpoint-index.ts';
import { replacedBy } from '../checkpoints/replaced-range.ts';
import { KnownCheckpoints, sectionsOf } from '../playback/checkpoints-in-log.ts';
import { recentInterims } from '../playback/interims-in-log.ts';
import { EntryLoader } from '../records/entry-loader.ts';
import {
  type LogClient,
  type Position,
  type Procedure,
  pause,
  StreamReader,
} from '../records/log.ts';
import { GARBAGE_BYTES_MIN } from './log-garbage.ts';
import { GARBAGE_PER_COST } from './schedule.ts';

/**
 * The search for the newest checkpoint starts at the tail, and extends by this factor in each round. This
 * upholds the promise that a restart does not read the history (protocol.md#when-to-checkpoint).
 */
const SEARCH_FACTOR = 2;

/** Verifies a store that is being opened. Throws ERR_UNSUPPORTED, or ERR_CORRUPT with the file and offset. */
export function* verifyState(client: LogClient): Procedure<void> {
  const { file, sequencer } = client.memory;
  let position = Math.max(sequencer.trimMark(), yield* findStateStart(client));
  // With a cache, every read verifies its bytes, and the time to open must not depend on the data.
  if (client.memory.sizes.cacheBytes !== undefined) return;
  while (file !== undefined && position < sequencer.windowMark()) {
    position = file.verify(position);
    yield* pause(0);
  }
}

function* findStateStart(client: LogClient): Procedure<Position> {
  const { sequencer, sizes, usage } = client.memory;
  const [loader, tail, trimMark] = [new EntryLoader(client), client.tail(), sequencer.trimMark()];
  for (let back = 1, from = tail; from > trimMark; back *= SEARCH_FACTOR) {
    from = Math.max(trimMark, tail - back);
    const table = yield* new KnownCheckpoints().from(client, loader, () => from);
    const newest = table.furthest(Number.POSITIVE_INFINITY);
    if (newest === undefined) continue;
    const interims = sizes.cacheBytes === undefined ? undefined : recentInterims(client);
    const interim = interims && (yield* interims.newest(loader, newest.covered, tail));
    const isKnown = interim?.start === newest.limit;
    usage.raiseStateStart(isKnown ? newest.limit : yield* replacedBy(client, loader, newest));
    const sections = [...(yield* sectionsOf(client, loader, newest.position)).values()];
    estimateCheckpoint(
      client,
      usage.stateStart(),
      sections.reduce((sum, { bytes }) => sum + bytes, 0),
    );
    return usage.stateStart();
  }
  // Without a checkpoint, the objects depend on everything since the first of them was created.
  const directory = new StreamReader(client, DIRECTORY_ID, trimMark);
  yield* directory.sync();
  if (directory.nextPosition < tail) estimateCheckpoint(client, directory.nextPosition, 0);
  return Math.min(tail, directory.nextPosition);
}

/**
 * Keeps the space of the next checkpoint from `log.append` and from shrinking, until an object is opened.
 * More changes than this would have made a checkpoint due, so any further bytes are from `log.append`.
 */
function estimateCheckpoint(
  { memory, space }: LogClient,
  start: Position,
  lastBytes: number,
): void {
  const bytesMax = lastBytes + Math.max(GARBAGE_PER_COST * lastBytes, GARBAGE_BYTES_MIN);
  memory.fileUsage.setCheckpointBytes(Math.min(space.used(start), bytesMax));
}
