/**
 * One thread's load in `tangolog run --workload log`. The thread appends entries to its own stream and to
 * shared streams, and plays streams back while other threads write.
 *
 * An entry's bytes and streams are derived from (thread, sequence), so any reader can verify them.
 */
import { setImmediate, setTimeout } from 'node:timers/promises';
import type { StreamCursor, TangoError } from '../../../index.ts';
import { identityOf, mix, Payloads } from '../../../runtime/simulation/payloads.ts';
import { Load, type LoadContext, type RunThreadControl } from '../serve-load.ts';

/** The parameters shared by all threads. Must be structured-cloneable. */
export interface LogWorkload {
  readonly threads: number;
  readonly entryBytes: number;
  /** The number of appends that each thread keeps in flight. */
  readonly window: number;
  readonly sharedStreams: number;
}

export const COUNTER_NAMES = ['appended', 'played'] as const;
type CounterName = (typeof COUNTER_NAMES)[number];
type LogLoadContext = LoadContext<LogWorkload, CounterName>;

/** The ids of the shared streams start here, above the id of any thread's own stream. */
const FIRST_SHARED_STREAM = 1000;
/** How many entries a player reads before it yields to the thread's appends. */
const PLAY_BATCH = 64;
/** How long playback sleeps if there are no new entries. */
const PLAY_PAUSE_MS = 1;

/** One thread's appends in one round. */
export interface Appended {
  /** The sequence number of the round's first append. A thread's sequence numbers start at 1. */
  readonly first: number;
  /** The position of each append, or NOT_APPENDED if the append was rejected because the log was full. */
  readonly positions: Float64Array;
  /** How many of the thread's appends have been rejected, in all rounds. */
  readonly rejected?: number;
}

export const NOT_APPENDED = -1;

/** A summary of one thread's playback of one stream in one round. */
export interface Played {
  readonly stream: number;
  readonly count: number;
  /** A digest of the positions in playback order. See `digestOf`. */
  readonly digest: number;
}

/** Returns all stream ids: one per thread, equal to the thread's number, followed by the shared streams. */
export function streamsOfRun({ threads, sharedStreams }: LogWorkload): number[] {
  const own = Array.from({ length: threads }, (_, thread) => thread);
  const shared = Array.from({ length: sharedStreams }, (_, i) => FIRST_SHARED_STREAM + i);
  return [...own, ...shared];
}

/** Returns the streams of an entry: none, the thread's own stream, a shared stream, or several. */
export function streamsOf(workload: LogWorkload, thread: number, sequence: number): number[] {
  const { sharedStreams } = workload;
  const kind = sequence % 8;
  const pick = (mix(thread, sequence) >>> 0) % sharedStreams;
  const shared = FIRST_SHARED_STREAM + pick;
  if (kind === 0) return [];
  if (kind < 4) return [thread];
  if (kind === 4) return [shared];
  if (kind < 7) return [thread, shared];
  const next = FIRST_SHARED_STREAM + ((pick + 1) % sharedStreams);
  return next === shared ? [shared, thread] : [next, thread, shared];
}

/** Extends a digest by one position. The result depends on the order of the positions. */
export function digestOf(digest: number, position: number): number {
  return (Math.imul(digest, 31) + position) | 0;
}

/** The methods that the main thread can call. */
export type LogLoadControl = RunThreadControl & Pick<LogLoad, 'load' | 'catchUp'>;

/** One thread's load. In each round, the main thread calls `load`, `pause` and `catchUp`. */
export class LogLoad extends Load<LogWorkload, CounterName> {
  readonly #payloads: Payloads;
  readonly #players: readonly StreamPlayer[];
  #sequence = 1;
  #rejected = 0;
  #positions: number[] = [];

  constructor(context: LogLoadContext) {
    super(context);
    this.#payloads = new Payloads(context.workload.entryBytes);
    const { workload, thread } = context;
    // Each stream is played by exactly one thread. A thread's own stream is played by the next thread.
    const played = streamsOfRun(workload).filter((stream, i) => {
      const player = stream < FIRST_SHARED_STREAM ? stream + 1 : i;
      return player % workload.threads === thread;
    });
    this.#players = played.map((stream) => new StreamPlayer(stream, context));
  }

  /**
   * Appends and plays until pause() is called or the log is full. No append is in flight when it resolves.
   */
  async load(): Promise<Appended> {
    const first = this.#sequence;
    this.#positions = [];
    const { window } = this.context.workload;
    await this.loadUntilPause(() => [
      ...Array.from({ length: window }, () => this.#appendLoop(first)),
      this.#playLoop(),
    ]);
    return { first, positions: Float64Array.from(this.#positions), rejected: this.#rejected };
  }

  /** Plays this thread's streams to the tail, and ends their round. No thread may be appending. */
  async catchUp(): Promise<Played[]> {
    const played: Played[] = [];
    for (const player of this.#players) {
      await player.sync();
      while ((await player.playSome(PLAY_BATCH)) > 0) await setImmediate();
      played.push(player.endRound());
    }
    this.context.counters.publish();
    return played;
  }

  /** Appends sequentially. `window` of these loops run concurrently. */
  async #appendLoop(first: number): Promise<void> {
    const { tango, workload, thread, counters } = this.context;
    const appended = counters.index('appended');
    while (this.isLoading) {
      const sequence = this.#sequence++;
      this.#positions[sequence - first] = NOT_APPENDED;
      const streams = streamsOf(workload, thread, sequence);
      const startMs = performance.now();
      try {
        const payload = this.#payloads.make(thread, sequence);
        this.#positions[sequence - first] = await tango.log.append(payload, { streams });
      } catch (error) {
        // If the log is full, end the round so that the main thread can trim it.
        if ((error as TangoError).code !== 'ERR_LOG_FULL') throw error;
        this.#rejected++;
        return this.pause();
      }
      this.acknowledged(startMs);
      counters.add(appended, 1);
    }
  }

  async #playLoop(): Promise<void> {
    while (this.isLoading) {
      let played = 0;
      for (const player of this.#players) {
        await player.sync();
        for (let batch = 1; this.isLoading && batch > 0;) {
          batch = await player.playSome(PLAY_BATCH);
          played += batch;
          await setImmediate();
        }
      }
      this.context.counters.publish();
      if (played === 0) await setTimeout(PLAY_PAUSE_MS);
    }
  }
}

/** Plays one stream and checks each entry's bytes. verify.ts checks that the set of entries is correct. */
class StreamPlayer {
  readonly #stream: number;
  readonly #cursor: StreamCursor;
  readonly #payloads: Payloads;
  readonly #counters: LogLoadContext['counters'];
  readonly #counter: number;
  #count = 0;
  #digest = 0;

  constructor(stream: number, { tango, workload, counters }: LogLoadContext) {
    this.#stream = stream;
    this.#cursor = tango.log.stream(stream);
    this.#payloads = new Payloads(workload.entryBytes);
    this.#counters = counters;
    this.#counter = counters.index('played');
  }

  async sync(): Promise<void> {
    await this.#cursor.sync();
  }

  /** Plays up to `count` of the entries that the last sync() found, and resolves to the number played. */
  async playSome(count: number): Promise<number> {
    for (let played = 0; played < count; played++) {
      // Unlike a blocking read, this lets the thread append while the next entry is still being written.
      const entry = await this.#cursor.readnext();
      if (entry?.kind !== 'data') return played;
      const { position, payload } = entry;
      const { thread, sequence } = identityOf(payload);
      if (Buffer.compare(payload, this.#payloads.make(thread, sequence)) !== 0) {
        const entry = `position=${position}, stream=${this.#stream}, thread=${thread}, sequence=${sequence}`;
        throw new Error(`a played entry does not have the bytes that were appended: ${entry}`);
      }
      this.#count++;
      this.#digest = digestOf(this.#digest, position);
      this.#counters.add(this.#counter, 1);
    }
    return count;
  }

  endRound(): Played {
    const played = { stream: this.#stream, count: this.#count, digest: this.#digest };
    this.#count = this.#digest = 0;
    return played;
  }
}
