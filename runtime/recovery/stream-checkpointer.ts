/** Writes checkpoints of the stream state into the log, so that a new sequencer scans less of it. */
import { encodeCheckpoint, type StreamRecord } from '../../actors/stream-checkpoint.ts';
import { appendSystemEntry } from '../log/append-entry.ts';
import type { LogAccess } from '../log/log-access.ts';
import { type Procedure, pause } from '../log/procedure.ts';

/** Positions between two checkpoints, and per stream known: their cost stays a few percent. */
const EVERY_POSITIONS = 4096;
const POSITIONS_PER_STREAM = 4;
/** The same in bytes, for a log on disk: there a scan reads whole entries. */
const [EVERY_BYTES, BYTES_PER_STREAM] = [4 * 2 ** 20, 1024];
/** Records taken under the sequencer's lock at once: some microseconds. */
const RECORDS_PER_LOCK = 64;
const LOCKED_PAUSE_MS = 0.05;

/** Appends a checkpoint if enough was appended since the last one; `least`: in positions. */
export function* checkpointStreams(client: LogAccess, least = EVERY_POSITIONS): Procedure<void> {
  const { sequencer, capabilities, usage } = client.memory;
  // Its entries would take the positions of others.
  if (!capabilities.appendsLocally) return;
  const every = Math.max(least, POSITIONS_PER_STREAM * sequencer.streamsKnown);
  const base = sequencer.tail();
  const last = sequencer.checkpointPosition();
  const everyBytes = Math.max(EVERY_BYTES, BYTES_PER_STREAM * sequencer.streamsKnown);
  if (
    base - last < every &&
    !(capabilities.outlivesProcess && usage.bytesSince(last) >= everyBytes)
  )
    return;
  const records = yield* takeRecords(client);
  if (records === undefined) return;
  sequencer.raiseCheckpointPosition(base);
  const { backpointers, entryBytesMax } = client.memory.sizes;
  // A scan ignores checkpoints without records, so a log without streams lists one empty stream.
  if (records.length === 0) records.push({ stream: 0, positions: Array(backpointers).fill(-1) });
  for (const payload of encodeCheckpoint(base, records, backpointers, entryBytesMax)) {
    yield* appendSystemEntry(client, payload);
  }
}

/** Undefined when the state is not built yet, as while a store is opened, or was built anew meanwhile. */
function* takeRecords(client: LogAccess): Procedure<StreamRecord[] | undefined> {
  const { sequencer } = client.memory;
  const built = sequencer.builtEpoch();
  if (built === 0) return undefined;
  const records: StreamRecord[] = [];
  for (;;) {
    if (!sequencer.tryLock(client.incarnation)) {
      const owner = sequencer.lockOwner();
      // Then the sequencer has failed: its successor's state is not this one.
      if (owner !== 0 && !client.membership.lives(owner)) return undefined;
      yield* pause(LOCKED_PAUSE_MS);
      continue;
    }
    const isSame = sequencer.builtEpoch() === built && sequencer.requiredBuild() <= built;
    const end = isSame ? Math.min(records.length + RECORDS_PER_LOCK, sequencer.streamsKnown) : 0;
    for (let record = records.length; record < end; record++) {
      const positions = Array.from({ length: sequencer.backpointers }, (_, i) =>
        sequencer.streamPosition(record, i),
      );
      records.push({ stream: sequencer.streamOf(record), positions });
    }
    const isAll = records.length >= sequencer.streamsKnown;
    sequencer.unlock();
    if (!isSame) return undefined;
    if (isAll) return records;
    yield* pause(0);
  }
}
