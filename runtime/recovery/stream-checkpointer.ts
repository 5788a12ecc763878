/** Writes checkpoints of the sequencer's stream state to the log, so that a new sequencer scans less. */
import { encodeCheckpoint, type StreamRecord } from '../../actors/stream-checkpoint.ts';
import { appendSystemEntry } from '../log/append-entry.ts';
import type { LogAccess } from '../log/log-access.ts';
import { type Procedure, pause } from '../log/procedure.ts';

/**
 * The minimum number of positions between checkpoints, in total and per known stream. This keeps the cost
 * of checkpoints at a few percent.
 */
const EVERY_POSITIONS = 4096;
const POSITIONS_PER_STREAM = 4;
/** The same intervals in bytes. They also apply to a log on disk, where a scan reads whole entries. */
const [EVERY_BYTES, BYTES_PER_STREAM] = [4 * 2 ** 20, 1024];
/** The number of stream records to copy each time the sequencer's lock is held, for a few microseconds. */
const RECORDS_PER_LOCK = 64;
const LOCKED_PAUSE_MS = 0.05;

/**
 * Appends a checkpoint if one is due. `positionsMin` is the minimum number of positions since the last one.
 */
export function* checkpointStreams(
  client: LogAccess,
  positionsMin = EVERY_POSITIONS,
): Procedure<void> {
  const { sequencer, capabilities, usage } = client.memory;
  // In a log in etcd, etcd assigns all positions, so a local entry would displace another entry.
  if (!capabilities.appendsLocally) return;
  const every = Math.max(positionsMin, POSITIONS_PER_STREAM * sequencer.streamsKnown);
  const base = sequencer.tail();
  const last = sequencer.checkpointPosition();
  const everyBytes = Math.max(EVERY_BYTES, BYTES_PER_STREAM * sequencer.streamsKnown);
  if (
    base - last < every &&
    !(capabilities.outlivesProcess && usage.bytesSince(last) >= everyBytes)
  )
    return;
  const records = yield* copyRecords(client);
  if (records === undefined) return;
  sequencer.raiseCheckpointPosition(base);
  const { backpointers, entryBytesMax } = client.memory.sizes;
  // A scan ignores checkpoints without records, so a log without streams lists one empty stream.
  if (records.length === 0) records.push({ stream: 0, positions: Array(backpointers).fill(-1) });
  for (const payload of encodeCheckpoint(base, records, backpointers, entryBytesMax)) {
    yield* appendSystemEntry(client, payload);
  }
}

/**
 * Copies the sequencer's stream records. Returns undefined if its state is not built yet, as while a store
 * is being opened, or if the state was rebuilt during the copy.
 */
function* copyRecords(client: LogAccess): Procedure<StreamRecord[] | undefined> {
  const { sequencer } = client.memory;
  const built = sequencer.builtEpoch();
  if (built === 0) return undefined;
  const records: StreamRecord[] = [];
  for (;;) {
    if (!sequencer.tryLock(client.incarnation)) {
      const owner = sequencer.lockOwner();
      // The lock's holder has died, so the sequencer will be replaced and this state discarded.
      if (owner !== 0 && !client.membership.lives(owner)) return undefined;
      yield* pause(LOCKED_PAUSE_MS);
      continue;
    }
    const isSame = sequencer.builtEpoch() === built && sequencer.requiredBuildEpoch() <= built;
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
