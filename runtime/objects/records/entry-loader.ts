/** Reads log entries from the storage units' shared memory and decodes their records for playback. */
import type { ProjectionMap } from '../../../actors/projection.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import type { StreamSet } from '../../../shared-memory/grant-ring.ts';
import { PayloadCopy } from '../../../shared-memory/payload-copy.ts';
import { type TailReplica, TailReplicas } from '../../../shared-memory/tail-replicas.ts';
import {
  type LogClient,
  type Position,
  PositionReader,
  type Procedure,
  readPosition,
} from './log.ts';
import { NO_BYTES, type RecordBatch, readBatch } from './record.ts';
import { RecordReader } from './record-bytes.ts';

/**
 * What #load() has found. 'records' means that the payload has been copied. 'undecided' means that the
 * position is unwritten or only partly written; see wait(). For the other values, see LoadedBatch.
 */
type Loaded = 'records' | 'nothing' | 'foreign' | 'undecided';

/**
 * The records at a position. It is 'nothing' if the position holds no object records, and 'foreign' if the
 * entry belongs to none of the requested streams.
 */
export type LoadedBatch = RecordBatch | 'nothing' | 'foreign';

export interface LoadedEntry {
  readonly position: Position;
  readonly batch: LoadedBatch;
}

/**
 * tryLoadSome() stops once it has this many records. The number is small because a seal has to wait for the
 * load to end, and because the caller plays all the records without yielding. Playback must run in slices
 * (life-cycles.md#general-design-decisions).
 */
const RECORDS_PER_LOAD = 16;

export class EntryLoader {
  readonly #client: LogClient;
  readonly #lookup: PositionReader;
  readonly #payloadCopy: PayloadCopy;
  /** The projection map that `#tails` was built from. */
  #map: ProjectionMap | undefined;
  /** The last replica of each chain, from which tryLoadSome() reads directly. */
  #tails = new TailReplicas(0, []);

  constructor(client: LogClient) {
    this.#client = client;
    this.#lookup = new PositionReader(client);
    this.#payloadCopy = new PayloadCopy(client.memory.sizes.entryBytesMax);
  }

  /**
   * Loads the entry at `position`, which must be below the tail. Returns undefined if the position is
   * undecided; call wait() and try again. Throws ERR_TRIMMED below the trim mark, or ERR_CORRUPT.
   * @param streams The streams of interest. Defaults to all streams.
   */
  tryLoad(position: Position, streams?: StreamSet): LoadedBatch | undefined {
    const loaded = this.#load(position, streams);
    if (loaded === 'records')
      return readBatch(new RecordReader(this.#payloadCopy.retain(), position));
    return loaded === 'undecided' ? undefined : loaded;
  }

  /**
   * Loads the next few entries of `streams` below `limit` in a single flight (protocol.md#flight). Returns an
   * empty list if the first position is undecided.
   */
  tryLoadSome(from: Position, limit: Position, streams: StreamSet): readonly LoadedEntry[] {
    const client = this.#client;
    const { sequencer } = client.memory;
    const loaded: LoadedEntry[] = [];
    let records = 0;
    client.enter();
    try {
      if (client.map !== this.#map) this.#tails = this.#tailsOf(client.map);
      this.#tails.loadLimits();
      // Read the trim mark AFTER the replicas. Positions below it are gone even if a unit has them.
      const trimmed = sequencer.trimMark();
      for (let position = from; position < limit && records < RECORDS_PER_LOAD;) {
        const replica = position < trimmed ? undefined : this.#tails.find(position);
        const batch =
          replica === undefined
            ? this.tryLoad(position, streams)
            : this.#read(replica, position, streams);
        if (batch === undefined) break;
        loaded.push({ position, batch });
        records += typeof batch === 'string' ? 1 : batch.records.length;
        position = sequencer.nextCandidate(
          streams,
          batch === 'nothing' ? client.after(position) : position + 1,
          limit,
        );
      }
      return loaded;
    } finally {
      client.exit();
    }
  }

  #tailsOf(map: ProjectionMap): TailReplicas {
    const { extents, from } = map.active;
    const { memory } = this.#client;
    this.#map = map;
    // If a chain has no replica, disable the fast path and let tryLoad() handle every position.
    if (extents.some(({ chain }) => chain.length === 0)) return new TailReplicas(0, []);
    const tails = extents.map(({ chain, start }) => ({ unit: memory.unit(chain.at(-1)!), start }));
    return new TailReplicas(from, tails);
  }

  /**
   * Decodes the entry that `#tails` has found, directly from shared memory. The payload is copied only if a
   * record must keep its bytes, as it must for any operation that is not flat (values/flat-value.ts).
   * Benchmark: `tangolog bench object-playback`, row "played, one change an entry".
   */
  #read({ unit, bytes, fields }: TailReplica, position: Position, streams: StreamSet): LoadedBatch {
    const { reader } = unit;
    if (reader.kind !== EntryKind.OBJECTS) return 'nothing';
    if (!reader.belongsToAny(streams)) return 'foreign';
    const { payloadOffset: start, payloadBytes } = reader;
    const payload = { bytes, fields, start, end: start + payloadBytes };
    const copy = () => {
      if (!this.#payloadCopy.load(reader))
        throw new Error('an entry in the log exceeds the maximum size');
      return this.#payloadCopy.retain();
    };
    return readBatch(new RecordReader(payload, position, copy));
  }

  /**
   * Like tryLoad(), but returns bytes [start, end) of the payload, valid until the next call. The result is
   * empty if the position holds no object records.
   */
  tryLoadBytes(position: Position, start?: number, end?: number): Uint8Array | undefined {
    const loaded = this.#load(position, undefined, start, end);
    if (loaded === 'undecided') return undefined;
    return loaded === 'records' ? this.#payloadCopy.payload : NO_BYTES;
  }

  /** Waits up to `holeFillMs` for the writer of `position`, then fills the position. */
  *wait(position: Position): Procedure<void> {
    yield* readPosition(this.#client, position);
  }

  /** Like tryLoad(), but waits until the position is decided. */
  *load(position: Position, streams?: StreamSet): Procedure<LoadedBatch> {
    for (;;) {
      const loaded = this.tryLoad(position, streams);
      if (loaded !== undefined) return loaded;
      yield* this.wait(position);
    }
  }

  #load(position: Position, streams: StreamSet | undefined, start?: number, end?: number): Loaded {
    const lookup = this.#lookup;
    for (;;) {
      const found = lookup.at(position);
      // Read the trim mark AFTER the lookup: a prefix trim advances the mark BEFORE it removes entries. A
      // trimmed position at or above the mark was trimmed individually, which objects never do.
      const isMissing = found === 'trimmed' && position < this.#client.memory.sequencer.trimMark();
      if (isMissing) throw trimmedError(position);
      if (found !== 'entry') return found === 'undecided' ? found : 'nothing';
      const { reader, address } = lookup;
      const isObjects = reader.kind === EntryKind.OBJECTS;
      const isWanted = isObjects && (streams === undefined || reader.belongsToAny(streams));
      const isLoaded = !isWanted || this.#payloadCopy.load(reader, start, end);
      if (!isLoaded || !reader.confirm(address) || !lookup.isValid()) continue;
      if (isWanted) return 'records';
      return isObjects ? 'foreign' : 'nothing';
    }
  }
}

/** Returns the number of records in a batch, but at least 1. */
export function recordCountOf(batch: LoadedBatch): number {
  return typeof batch === 'object' ? Math.max(1, batch.records.length) : 1;
}

/** The position that an ERR_CORRUPT names; undefined for any other error. */
export function damagedPosition(error: unknown): Position | undefined {
  return error instanceof TangoError && error.code === 'ERR_CORRUPT' ? error.position : undefined;
}

export function trimmedError(position: Position): TangoError {
  const text = `a part of the log that objects need was trimmed: position=${position}`;
  return new TangoError('ERR_TRIMMED', text, { position });
}

export function isTrimmedError(error: unknown): boolean {
  return error instanceof TangoError && error.code === 'ERR_TRIMMED';
}
