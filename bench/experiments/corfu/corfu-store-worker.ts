/** A client thread of the `corfu-store` experiment. */
import { workerData } from 'node:worker_threads';
import {
  attach,
  type Position,
  type SharedLog,
  type StreamCursor,
  type TangoHandle,
} from '../../../index.ts';
import { type CallsPlan, callFor, callForSync } from '../../harness/measure.ts';
import { randomNumbers } from '../../harness/random.ts';
import { serveRequests } from '../../harness/threads.ts';

export interface CorfuStoreData {
  readonly handle: TangoHandle;
  readonly keys: number;
  readonly valueBytes: number;
  /** The seed for the random keys. Give each thread a different seed. */
  readonly seed: number;
}

/** A request to run one operation repeatedly. The thread returns the number of calls, or 0 for `play`. */
export interface CorfuStoreRequest extends CallsPlan {
  /** `preload` puts each key once. `play` catches up with the puts of other threads. */
  readonly operation: 'preload' | 'play' | 'multi-get' | 'multi-put';
  readonly keysPerCall: number;
}

/** The number of random keys that are generated in advance. The calls cycle through them. */
const RANDOM_KEY_COUNT = 2 ** 16;

/** The stream of the commit records. */
const COMMIT_STREAM = 1;
const COMMIT_OPTIONS = { streams: [COMMIT_STREAM] };
/** A commit record has two fields per key: the key, and the position of its value. */
const FIELD_BYTES = Float64Array.BYTES_PER_ELEMENT;
const BYTES_PER_KEY = 2 * FIELD_BYTES;

/**
 * CORFU-Store, a key-value store (CORFU, NSDI 2012, section 4.1), built directly on the log, with numeric
 * keys. Each value is a log entry, and a commit record lists the keys of one put with the positions of
 * their values. Each client builds its own index by playing the commit records.
 */
class CorfuStore {
  readonly #log: SharedLog;
  readonly #commits: StreamCursor;
  readonly #index = new Map<number, Position>();

  /** The tail at the last playback. If the tail is unchanged, there is nothing to play. */
  #playedTail: Position = 0;

  /** @param from The first position to play. Keys that were put before it cannot be read. */
  constructor(log: SharedLog, from: Position) {
    this.#log = log;
    this.#commits = log.stream(COMMIT_STREAM, from);
  }

  /** Reads a consistent snapshot of the keys, with one log read per key. Blocks. */
  multiGet(keys: readonly number[]): Uint8Array[] {
    this.play();
    return keys.map((key) => this.#value(key));
  }

  /** Atomically sets all keys to `value`, with one append per key and one for the commit record. */
  async multiPut(keys: readonly number[], value: Uint8Array): Promise<void> {
    const positions = await Promise.all(keys.map(() => this.#log.append(value)));
    const record = new DataView(new ArrayBuffer(keys.length * BYTES_PER_KEY));
    for (const [i, key] of keys.entries()) {
      record.setFloat64(i * BYTES_PER_KEY, key);
      record.setFloat64(i * BYTES_PER_KEY + FIELD_BYTES, positions[i]);
    }
    await this.#log.append(new Uint8Array(record.buffer), COMMIT_OPTIONS);
    // A put is complete once its commit record is in this client's index.
    this.play();
  }

  /** Applies new commit records to the index. */
  play(): void {
    const tail = this.#log.tailSync();
    if (tail === this.#playedTail) return;
    this.#playedTail = tail;
    this.#commits.syncSync();
    this.#commits.playSync(({ payload }) => {
      const record = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
      for (let at = 0; at < record.byteLength; at += BYTES_PER_KEY) {
        this.#index.set(record.getFloat64(at), record.getFloat64(at + FIELD_BYTES));
      }
    });
  }

  #value(key: number): Uint8Array {
    const entry = this.#log.readSync(this.#index.get(key) ?? -1);
    if (entry.kind !== 'data') throw new Error(`the log has no value for the key: key=${key}`);
    return entry.payload;
  }
}

async function open({ handle, keys, valueBytes, seed }: CorfuStoreData) {
  const tango = await attach(handle, { link: 'direct' });
  const store = new CorfuStore(tango.log, tango.log.tailSync());
  const randomKeys = [...randomNumbers(RANDOM_KEY_COUNT, keys, seed)];
  const value = new Uint8Array(valueBytes).fill(1);
  const keysOf = (callIndex: number, count: number): number[] => {
    const from = (callIndex * count) % (RANDOM_KEY_COUNT - count);
    return randomKeys.slice(from, from + count);
  };
  const run = (request: CorfuStoreRequest): number | Promise<number> => {
    const { operation, keysPerCall } = request;
    switch (operation) {
      case 'preload':
        return callFor({ ...request, callsMax: keys }, (key) => store.multiPut([key], value));
      case 'play':
        store.play();
        return 0;
      case 'multi-get':
        return callForSync(request, (callIndex) => store.multiGet(keysOf(callIndex, keysPerCall)));
      default:
        return callFor(request, (callIndex) =>
          store.multiPut(keysOf(callIndex, keysPerCall), value),
        );
    }
  };
  return { run, [Symbol.asyncDispose]: () => tango.close() };
}

void serveRequests<CorfuStoreRequest>(() => open(workerData as CorfuStoreData));
