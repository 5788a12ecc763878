/**
 * Building the state of a new sequencer (protocol.md#sequencer-build), once its projection is installed:
 *
 *   1. the tail: one past the highest position written anywhere in the active range, heads included
 *   2. every position below it is decided, so that nothing can appear behind the scan
 *   3. a scan from the tail down to the last checkpoint of the stream state in the log collects each
 *      stream's last K positions
 *   4. lock, install, serve
 *
 * Any thread may build, several at once: steps 1 to 3 change nothing but holes, the first to lock in step 4
 * installs, and the others find it built. Dying before that leaves work for the next.
 */
import { slowTailOf } from '../../actors/log-memory.ts';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import { type CheckpointPart, decodeCheckpoint } from '../../actors/stream-checkpoint.ts';
import { TangoError } from '../../common/tango-error.ts';
import { EntryKind } from '../../shared-memory/entry-layout.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import { fillPosition } from '../log/chain.ts';
import { type Deadline, lateError } from '../log/deadline.ts';
import type { LogAccess } from '../log/log-access.ts';
import type { Position, StreamId } from '../log/log-entry.ts';
import { type Procedure, pause } from '../log/procedure.ts';
import { decidedRunEnd } from '../log/read.ts';

const LOCKED_PAUSE_MS = 0.05;

/** Builds the sequencer of the current projection unless that is done; returns once it is. */
export function* buildSequencer(client: LogAccess, deadline: Deadline): Procedure<void> {
  const { sequencer } = client.memory;
  while (isOwed(client)) {
    // The log has moved to a cluster: the caller learns that it is closed.
    const isInVain = sequencer.isLockedForEver();
    if (deadline.passed || isInVain) throw lateError('the sequencer', 'its state is not built yet');
    const since = client.map.projection.sequencerSince;
    const tail = Math.max(sequencer.tail(), slowTailOf(client.memory, client.map));
    yield* decideBelow(client, tail);
    const state = yield* scanStreams(client, tail);
    if (client.map.projection.sequencerSince !== since) continue;
    if (!install(client, tail, state)) yield* pause(LOCKED_PAUSE_MS);
  }
}

function isOwed({ map, memory }: LogAccess): boolean {
  const { sequencer, sequencerSince } = map.projection;
  return sequencer !== NO_SEQUENCER && memory.sequencer.builtEpoch() < sequencerSince;
}

/** Old-epoch writers are refused by now; what they left is completed, or becomes junk. */
function* decideBelow(client: LogAccess, tail: Position): Procedure<void> {
  const { sequencer } = client.memory;
  for (let position = sequencer.decidedMark(); position < tail; position++) {
    position = decidedRunEnd(client, position, tail);
    if (position < tail) yield* decide(client, position);
  }
  sequencer.raiseDecidedMark(tail);
}

/** What is lost counts as decided: no thread will ever write it. */
function* decide(client: LogAccess, position: Position): Procedure<void> {
  try {
    yield* fillPosition(client, position);
  } catch (error) {
    if (!(error instanceof TangoError) || error.code !== 'ERR_CORRUPT') throw error;
  }
}

/** In one flight: a later seal of this epoch waits for it. False: try again. */
function install(client: LogAccess, tail: Position, state: StreamState): boolean {
  const { sequencer } = client.memory;
  const { sequencerSince } = client.map.projection;
  // This one was sealed to name the next; a seal for growth leaves it in its place.
  if (sequencer.requiredBuild() > sequencerSince) return false;
  if (!sequencer.tryLock(client.incarnation)) return false;
  if (sequencer.builtEpoch() < sequencerSince) {
    sequencer.resetStreams(state.historyStart);
    for (const [stream, positions] of state.streams) {
      const record = sequencer.findStream(stream, true);
      if (record < 0) break;
      sequencer.setStreamPositions(record, positions);
    }
    if (tail > sequencer.tail()) sequencer.setTail(tail);
    sequencer.setBuilt(sequencerSince);
  }
  sequencer.unlock();
  return true;
}

/** Positions looked at before other work of this thread gets a turn. */
const POSITIONS_PER_TURN = 4096;

interface StreamState {
  /** The last K positions of each stream, latest first. */
  readonly streams: ReadonlyMap<StreamId, number[]>;
  /** Entries below it were trimmed: streams may have had some that the state does not know. */
  readonly historyStart: Position;
}

/** The streams' last K positions: scans down to the last whole checkpoint's base, or the trimmed prefix. */
function* scanStreams(client: LogAccess, tail: Position): Procedure<StreamState> {
  const scan = new Scan(client);
  for (let position = tail - 1; position >= scan.end; position--) {
    scan.look(position);
    if ((tail - position) % POSITIONS_PER_TURN === 0) yield* pause(0);
  }
  return scan.state();
}

/**
 * Scans the newest entries and discards the result, so that V8 compiles the scan before a failover needs it.
 * No thread can append during that scan, and it takes several times as long in cold code.
 */
export function warmUpScan(client: LogAccess): void {
  const scan = new Scan(client);
  const tail = client.tail();
  const end = Math.max(scan.end, tail - POSITIONS_PER_TURN);
  for (let position = tail - 1; position >= end; position--) scan.look(position);
  scan.state();
}

class Scan {
  readonly #client: LogAccess;
  readonly #k: number;
  readonly #streams = new Map<StreamId, number[]>();
  /** Parts met so far, by the base of their checkpoint. */
  readonly #parts = new Map<Position, CheckpointPart[]>();
  readonly #historyStart: Position;
  #checkpoint: readonly CheckpointPart[] | undefined;
  /** The lowest position that has to be looked at, as far as is known. */
  end: Position;

  constructor(client: LogAccess) {
    this.#client = client;
    this.#k = client.memory.sizes.backpointers;
    this.#historyStart = client.memory.sequencer.trimMark();
    this.end = this.#historyStart;
  }

  look(position: Position): void {
    for (;;) {
      const { map, memory } = this.#client;
      if (this.#client.isEvicted(position)) return this.#lookInFile(position);
      const chain = map.chainOf(position);
      if (chain.length === 0) return;
      const unit = chain[chain.length - 1];
      const { reader } = memory.unit(unit);
      const address = map.addressOf(position);
      const found = memory.locate(unit, address, position) === SlotOutcome.WRITTEN;
      const streams = found ? reader.streams() : [];
      const payload = found && reader.kind === EntryKind.SYSTEM ? reader.copyPayload() : undefined;
      const whole = found && reader.confirm(address);
      // AFTER the look: the position may have been evicted meanwhile.
      if (!whole && this.#client.isEvicted(position)) continue;
      if (this.#client.isCurrent) {
        if (whole) this.#take(position, streams, payload);
        return;
      }
      this.#client.refreshProjection();
    }
  }

  #lookInFile(position: Position): void {
    const { file } = this.#client.memory;
    // Backpointers may lead to an entry that was trimmed, so trims need not be looked up.
    if (file?.at(position, true) !== 'entry') return;
    const { reader } = file;
    const payload = reader.kind === EntryKind.SYSTEM ? reader.copyPayload() : undefined;
    this.#take(position, reader.streams(), payload);
  }

  state(): StreamState {
    for (const { records } of this.#checkpoint ?? []) {
      for (const { stream, positions } of records) {
        // What the record has at or above its base may be junk, which no scan finds: it has its place
        // all the same, or the record would be short, and a short one means that there is no more.
        const known = positions.filter((position) => position >= 0);
        if (known.length === 0) continue;
        const all = [...new Set([...(this.#streams.get(stream) ?? []), ...known])];
        this.#streams.set(stream, all.sort((a, b) => b - a).slice(0, this.#k));
      }
    }
    for (const positions of this.#streams.values()) {
      // Its earlier entries, if there were any, are below the trim: a walk that gets there must know.
      const last = this.#historyStart - 1;
      if (positions.length < this.#k && last >= 0 && positions[positions.length - 1] > last) {
        positions.push(last);
      }
    }
    return { streams: this.#streams, historyStart: this.#historyStart };
  }

  #take(position: Position, streams: readonly StreamId[], payload: Uint8Array | undefined): void {
    for (const stream of streams) {
      const positions = this.#streams.get(stream);
      if (positions === undefined) this.#streams.set(stream, [position]);
      else if (positions.length < this.#k) positions.push(position);
    }
    if (payload === undefined || this.#checkpoint !== undefined) return;
    const part = decodeCheckpoint(payload, this.#k);
    // What a checkpoint says of positions after its own was overtaken: the tail has gone back.
    if (part !== undefined && part.base <= position) this.#collect(part);
  }

  /** The first checkpoint that is whole ends the scan at its base. */
  #collect(part: CheckpointPart): void {
    // Earlier builds could write an empty one while they opened a store, whatever streams that had.
    const { sequencer, capabilities } = this.#client.memory;
    const mayBeOfStore = capabilities.outlivesProcess || sequencer.builtEpoch() === 0;
    if (part.records.length === 0 && mayBeOfStore) return;
    const parts = this.#parts.get(part.base) ?? [];
    if (!parts.some((one) => one.part === part.part)) parts.push(part);
    this.#parts.set(part.base, parts);
    if (parts.length < part.parts) return;
    this.#checkpoint = parts;
    this.end = Math.max(this.end, part.base);
  }
}
