/** Writes checkpoints of the sequencer's stream state to the log, so that a new sequencer scans less. */
import { encodeCheckpoint, type StreamRecord } from '../../actors/stream-checkpoint.ts';
import { appendSystemEntry } from '../log/append-entry.ts';
import type { LogAccess } from '../log/log-access.ts';
import { type Procedure, pause } from '../log/procedure.ts';

/**
 * A checkpoint is due after INTERVAL_POSITIONS_MIN new positions, or after POSITIONS_PER_STREAM for each
 * known stream if that is more. A checkpoint has a record for each stream, so larger checkpoints are written
 * less often.
 */
const INTERVAL_POSITIONS_MIN = 4096;
const POSITIONS_PER_STREAM = 4;
/**
 * The same rule in bytes, used only for a log on disk, where the scan of a new sequencer reads whole entries
 * from the file. There, a checkpoint is due as soon as either rule is met.
 */
const [INTERVAL_BYTES_MIN, BYTES_PER_STREAM] = [4 * 2 ** 20, 1024];
/** How many stream records are copied per acquisition of the sequencer's lock, which blocks appends. */
const RECORDS_PER_LOCK = 64;
/** How long to wait before trying again while another thread holds the sequencer's lock. */
const LOCKED_PAUSE_MS = 0.05;

/** Appends a checkpoint if one is due. `positionsMin` replaces INTERVAL_POSITIONS_MIN in that decision. */
export function* checkpointStreams(
  client: LogAccess,
  positionsMin = INTERVAL_POSITIONS_MIN,
): Procedure<void> {
  const { sequencer, capabilities, sizes, usage } = client.memory;
  if (capabilities.isReadOnly) return;
  // Write no checkpoints to etcd. With a shared store, only a client that has an Upstream writes them.
  if (!capabilities.appendsLocally && client.upstream?.sharedStore === undefined) return;
  // A store grants no positions while open() verifies it. An append would keep a core busy until then.
  if (sizes.isKept && sequencer.grantLimit() <= sequencer.durableMark()) return;
  const intervalPositions = Math.max(positionsMin, POSITIONS_PER_STREAM * sequencer.streamsKnown);
  const base = sequencer.tail();
  const last = sequencer.checkpointPosition();
  const intervalBytes = Math.max(INTERVAL_BYTES_MIN, BYTES_PER_STREAM * sequencer.streamsKnown);
  if (
    base - last < intervalPositions &&
    !(capabilities.outlivesProcess && usage.bytesSince(last) >= intervalBytes)
  )
    return;
  const records = yield* copyRecords(client);
  if (records === undefined) return;
  const { backpointers, entryBytesMax } = sizes;
  // The scan of a store ignores checkpoints without records, so a log without streams lists one empty stream.
  if (records.length === 0) records.push({ stream: 0, positions: Array(backpointers).fill(-1) });
  try {
    for (const payload of encodeCheckpoint(base, records, backpointers, entryBytesMax)) {
      yield* appendSystemEntry(client, payload);
    }
  } finally {
    // Raise the position only now: close() stops the housekeeper, so it must not rely on an unfinished
    // checkpoint. A failed one counts, or else a full log would be filled further with partial checkpoints.
    sequencer.raiseCheckpointPosition(base);
  }
}

/**
 * Copies the sequencer's stream records. Returns undefined if its state is not built yet, as while a store is
 * being opened, or if the sequencer is replaced or about to be replaced during the copy.
 */
function* copyRecords(client: LogAccess): Procedure<StreamRecord[] | undefined> {
  const { sequencer } = client.memory;
  const built = sequencer.builtEpoch();
  if (built === 0) return undefined;
  const records: StreamRecord[] = [];
  for (;;) {
    if (!sequencer.tryLock(client.incarnation)) {
      const holder = sequencer.lockOwner();
      // The lock's holder has died, so the sequencer will be replaced and this state discarded.
      if (holder !== 0 && !client.membership.lives(holder)) return undefined;
      yield* pause(LOCKED_PAUSE_MS);
      continue;
    }
    const isSameBuild = sequencer.builtEpoch() === built && sequencer.requiredBuildEpoch() <= built;
    const end = isSameBuild
      ? Math.min(records.length + RECORDS_PER_LOCK, sequencer.streamsKnown)
      : 0;
    for (let record = records.length; record < end; record++) {
      const positions = Array.from({ length: sequencer.backpointers }, (_, i) =>
        sequencer.streamPosition(record, i),
      );
      records.push({ stream: sequencer.streamOf(record), positions });
    }
    const isComplete = records.length >= sequencer.streamsKnown;
    sequencer.unlock();
    // The copy is valid only if all records come from the same build of the same sequencer.
    if (!isSameBuild) return undefined;
    if (isComplete) return records;
    yield* pause(0);
  }
}
