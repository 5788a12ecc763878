/** Loads the records of objects, for playback. */
import type { ProjectionMap } from '../../../actors/projection.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import type { StreamSet } from '../../../shared-memory/grant-ring.ts';
import { PayloadCopy } from '../../../shared-memory/payload-copy.ts';
import { type TailReplica, TailReplicas } from '../../../shared-memory/tail-replicas.ts';
import { type LogClient, Look, type Position, type Procedure, readPosition } from './log.ts';
import { NO_BYTES, type RecordBatch, readBatch } from './record.ts';
import { RecordReader } from './record-bytes.ts';

/** 'undecided': reading the position will decide it. */
type Loaded = 'records' | 'nothing' | 'foreign' | 'undecided';

/** 'nothing': no entry of objects; 'foreign': one of objects, but of none of the given streams. */
export type LoadedBatch = RecordBatch | 'nothing' | 'foreign';

export interface LoadedEntry {
  readonly position: Position;
  readonly batch: LoadedBatch;
}

/** Records: a seal waits for the flight, and other work of the thread until they are played. */
const LOADED_AT_ONCE = 16;

export class EntryLoader {
  readonly #client: LogClient;
  readonly #look: Look;
  readonly #place: PayloadCopy;
  /** Of the projection under which something was loaded last. */
  #map: ProjectionMap | undefined;
  #tails = new TailReplicas(0, []);

  constructor(client: LogClient) {
    this.#client = client;
    this.#look = new Look(client);
    this.#place = new PayloadCopy(client.memory.sizes.entryBytesMax);
  }

  /**
   * What is at `position`, which is below the tail; undefined: not known yet, and wait() ends that. Without
   * `streams`: those of any stream. Throws ERR_TRIMMED below a prefix trim, ERR_CORRUPT.
   */
  tryLoad(position: Position, streams?: StreamSet): LoadedBatch | undefined {
    const loaded = this.#load(position, streams);
    if (loaded === 'records') return readBatch(new RecordReader(this.#place.keep(), position));
    return loaded === 'undecided' ? undefined : loaded;
  }

  /** Loads the next entries of `streams` below `limit`, in one flight. None: the first one is undecided. */
  tryLoadSome(from: Position, limit: Position, streams: StreamSet): readonly LoadedEntry[] {
    const client = this.#client;
    const { sequencer } = client.memory;
    const loaded: LoadedEntry[] = [];
    let records = 0;
    client.enter();
    try {
      if (client.map !== this.#map) this.#tails = this.#tailsOf(client.map);
      this.#tails.look();
      // AFTER that look: what a prefix trim has begun with is gone, whatever the units know of it.
      const trimmed = sequencer.trimMark();
      for (let position = from; position < limit && records < LOADED_AT_ONCE; ) {
        const replica = position < trimmed ? undefined : this.#tails.find(position);
        const batch =
          replica === undefined
            ? this.tryLoad(position, streams)
            : this.#read(replica, position, streams);
        if (batch === undefined) break;
        loaded.push({ position, batch });
        records += typeof batch === 'string' ? 1 : batch.records.length;
        position = sequencer.nextOf(streams, position + 1, limit);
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
    // A chain without a replica is left to look().
    if (extents.some(({ chain }) => chain.length === 0)) return new TailReplicas(0, []);
    const tails = extents.map(({ chain, start }) => ({ unit: memory.unit(chain.at(-1)!), start }));
    return new TailReplicas(from, tails);
  }

  /** Reads in place what was located. Its payload is copied only if it holds more than flat operations. */
  #read({ unit, bytes, fields }: TailReplica, position: Position, streams: StreamSet): LoadedBatch {
    const { reader } = unit;
    if (reader.kind !== EntryKind.OBJECTS) return 'nothing';
    if (!reader.isOfAny(streams)) return 'foreign';
    const { payloadOffset: start, payloadBytes } = reader;
    const payload = { bytes, fields, start, end: start + payloadBytes };
    const copy = () => {
      if (!this.#place.load(reader)) throw new Error('an entry that is in the log is not too long');
      return this.#place.keep();
    };
    return readBatch(new RecordReader(payload, position, copy));
  }

  /** As tryLoad, but bytes [start, end) of the payload, valid until the next call; empty: not of objects. */
  tryLoadBytes(position: Position, start?: number, end?: number): Uint8Array | undefined {
    const loaded = this.#load(position, undefined, start, end);
    if (loaded === 'undecided') return undefined;
    return loaded === 'records' ? this.#place.payload : NO_BYTES;
  }

  /** Waits for the writer of `position` up to `holeFillMs`, then decides it. */
  *wait(position: Position): Procedure<void> {
    yield* readPosition(this.#client, position);
  }

  /** As tryLoad, but waits where it has to. */
  *load(position: Position, streams?: StreamSet): Procedure<LoadedBatch> {
    for (;;) {
      const loaded = this.tryLoad(position, streams);
      if (loaded !== undefined) return loaded;
      yield* this.wait(position);
    }
  }

  #load(position: Position, streams: StreamSet | undefined, start?: number, end?: number): Loaded {
    const look = this.#look;
    for (;;) {
      const found = look.at(position);
      // AFTER the look: a prefix trim raises the mark BEFORE it gets there. No entry of objects goes alone.
      const isMissing = found === 'trimmed' && position < this.#client.memory.sequencer.trimMark();
      if (isMissing) throw trimmedError(position);
      if (found !== 'entry') return found === 'undecided' ? found : 'nothing';
      const { reader, address } = look;
      const isObjects = reader.kind === EntryKind.OBJECTS;
      const isWanted = isObjects && (streams === undefined || reader.isOfAny(streams));
      const isLoaded = !isWanted || this.#place.load(reader, start, end);
      if (!isLoaded || !reader.confirm(address) || !look.isValid()) continue;
      if (isWanted) return 'records';
      return isObjects ? 'foreign' : 'nothing';
    }
  }
}

/** At least 1. */
export function recordsOf(batch: LoadedBatch): number {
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
