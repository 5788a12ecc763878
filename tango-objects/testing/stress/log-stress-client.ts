import type { Position } from '../../../runtime/log/log-entry.ts';
import { ENTRY_BYTES_MIN, Payloads } from '../../../runtime/simulation/payloads.ts';
import type { StreamCursor } from '../../../runtime/stream-cursor.ts';
import { SequencerMemory } from '../../../shared-memory/sequencer-memory.ts';
import { sleep } from '../../../shared-memory/testing/within.ts';
import { type Found, foundIn, type LogCall, type Played, STREAMS, valueIn } from './log-history.ts';
import { isTangoError, StressClient, type StressClientOptions } from './object-client.ts';

const ENTRY_BYTES_MAX = 400;
const SYNC_CHANCE = 0.2;
/** Most reads target this many positions below the tail, where entries are being written. */
const NEAR = 32;
/** Lanes sometimes sleep between operations, so that new threads start quickly even with few cores. */
const NO_SLEEP_CHANCE = 0.5;
const SLEEP_MS = 1;
const SLEEP_MS_SPREAD = 6;
/** A new cursor starts at most this many positions below the tail. */
const RECENT = 200;
/** The maximum number of entries per playback. The next playback delivers the rest. */
const PLAYED_MAX = { awaited: 8, blocking: 64 };
/** Thrown to stop a playback. The cursor then delivers the same entry again. */
const ENOUGH = Symbol('enough entries');

export class LogStressClient extends StressClient {
  readonly #cursors = new Map<number, StreamCursor>();
  /** The first position of the batch. */
  #base: Position = 0;

  static async open(options: StressClientOptions): Promise<LogStressClient> {
    return new LogStressClient(options);
  }

  override start(): void {
    this.#base = new SequencerMemory(this.options.tango.handle.buffers.sequencer).trimMark();
    this.#cursors.clear();
    super.start();
  }

  protected async step(): Promise<void> {
    const { tango, random } = this.options;
    const drawn = random.next();
    const isSync = random.chance(SYNC_CHANCE);
    if (drawn < 0.5) await this.#append(isSync);
    else if (drawn < 0.7) await this.#read(isSync ? 'readSync' : 'read');
    else if (drawn < 0.75) await this.#read(isSync ? 'fillSync' : 'fill');
    else if (drawn < 0.95) await this.#play(random.pick(STREAMS), isSync);
    else await this.perform({ kind: 'tail' } satisfies LogCall, () => tango.log.tailSync());
    if (!random.chance(NO_SLEEP_CHANCE)) await sleep(SLEEP_MS + random.below(SLEEP_MS_SPREAD));
  }

  protected state(): unknown {
    return this.options.tango.log.tailSync();
  }

  #append(isSync: boolean): Promise<unknown> {
    const { tango, random } = this.options;
    const value = this.nextValue();
    const bytes = ENTRY_BYTES_MIN + random.below(ENTRY_BYTES_MAX - ENTRY_BYTES_MIN + 1);
    const streams = STREAMS.filter(() => random.chance(0.3));
    return this.perform({ kind: 'append', value } satisfies LogCall, () =>
      tango.log[isSync ? 'appendSync' : 'append'](new Payloads(bytes).make(0, value), { streams }),
    );
  }

  #read(call: 'read' | 'readSync' | 'fill' | 'fillSync'): Promise<unknown> {
    const position = this.#anyPosition();
    return this.perform({ kind: 'read', position } satisfies LogCall, async (): Promise<Found> => {
      try {
        return foundIn(await this.options.tango.log[call](position));
      } catch (error) {
        if (isTangoError(error) && error.code === 'ERR_UNWRITTEN') return 'unwritten';
        throw error;
      }
    });
  }

  /** Returns a random position: near the tail, anywhere in the batch, below the batch, or beyond the tail. */
  #anyPosition(): Position {
    const { tango, random } = this.options;
    const tail = tango.log.tailSync();
    const drawn = random.next();
    if (drawn < 0.6) return Math.max(0, tail - 1 - random.below(NEAR));
    if (drawn < 0.9) return this.#base + random.below(tail - this.#base + 1);
    return drawn < 0.95 ? Math.max(0, this.#base - 1 - random.below(NEAR)) : tail + random.below(4);
  }

  #play(stream: number, isSync: boolean): Promise<unknown> {
    const { log } = this.options.tango;
    const cursor =
      this.#cursors.get(stream) ??
      log.stream(stream, Math.max(this.#base, log.tailSync() - RECENT));
    this.#cursors.set(stream, cursor);
    return this.perform({ kind: 'play', stream } satisfies LogCall, () =>
      isSync ? playSync(cursor) : play(cursor),
    );
  }
}

async function play(cursor: StreamCursor): Promise<Played> {
  const played: Played = [];
  await cursor.sync();
  while (played.length < PLAYED_MAX.awaited) {
    const entry = await cursor.readnext();
    if (entry === undefined) break;
    played.push([entry.position, valueIn(entry.payload)]);
  }
  return played;
}

function playSync(cursor: StreamCursor): Played {
  const played: Played = [];
  cursor.syncSync();
  try {
    cursor.playSync(({ position, payload }) => {
      if (played.length === PLAYED_MAX.blocking) throw ENOUGH;
      played.push([position, valueIn(payload)]);
    });
  } catch (error) {
    if (error !== ENOUGH) throw error;
  }
  return played;
}
