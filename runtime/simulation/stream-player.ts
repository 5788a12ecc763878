/**
 * Plays one stream for a test and records the delivered entries. It continues past trimmed history, as an
 * application with a checkpoint would.
 */
import { TangoError } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position, StreamId } from '../log/log-entry.ts';
import type { Procedure } from '../log/procedure.ts';
import { StreamReader } from '../log/stream-reader.ts';

const decoder = new TextDecoder();

export class StreamPlayer {
  readonly client: LogClient;
  readonly stream: StreamId;
  /** The positions delivered since the player last restarted after a trim, in ascending order. */
  positions: Position[] = [];
  /** Every position of the stream below this position was delivered, or is junk or trimmed. */
  playedTo: Position = 0;
  /** The caller sets this while play() is in progress. */
  playing = false;
  onEntry: (position: Position, text: string) => void = () => {};
  #reader: StreamReader;

  constructor(client: LogClient, stream: StreamId) {
    this.client = client;
    this.stream = stream;
    this.#reader = new StreamReader(client, stream);
  }

  /** Syncs and reads all available entries, with the reader's next() or play(). */
  *play(byNext: boolean): Procedure<void> {
    // The sync finds every position that was granted before it began.
    const tail = this.client.memory.sequencer.tail();
    const synced = yield* this.#sync();
    if (synced) {
      while (!(yield* this.#advance(byNext)));
      this.playedTo = Math.max(this.playedTo, tail);
    }
  }

  /** Syncs the reader. If unread history was trimmed, restarts the player and returns false. */
  *#sync(): Procedure<boolean> {
    try {
      yield* this.#reader.sync();
      return true;
    } catch (error) {
      if (!(error instanceof TangoError) || error.code !== 'ERR_TRIMMED') throw error;
      this.#reader = new StreamReader(this.client, this.stream);
      this.positions = [];
      this.playedTo = 0;
      return false;
    }
  }

  /** Reads entries and returns true at the end. At a trimmed position, skips it and returns false. */
  *#advance(byNext: boolean): Procedure<boolean> {
    try {
      if (byNext) {
        for (;;) {
          const entry = yield* this.#reader.next();
          if (entry === undefined) return true;
          assert(
            entry.streams.includes(this.stream),
            'the entry must belong to the stream being read',
          );
          this.#deliver(entry.position, entry.payload);
        }
      }
      yield* this.#reader.play(({ position, payload }) => this.#deliver(position, payload));
      return true;
    } catch (error) {
      if (!(error instanceof TangoError) || error.code !== 'ERR_TRIMMED') throw error;
      assert(error.position !== undefined, 'the error must name the trimmed position');
      this.#reader.skipTo(error.position + 1);
      return false;
    }
  }

  #deliver(position: Position, payload: Uint8Array): void {
    const last = this.positions[this.positions.length - 1] ?? -1;
    assert(position > last, `a stream is played in order: position=${position}, last=${last}`);
    this.positions.push(position);
    this.onEntry(position, decoder.decode(payload));
  }
}
