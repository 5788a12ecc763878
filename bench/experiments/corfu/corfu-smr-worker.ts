/**
 * A replica of the state machine of corfu-smr.bench.ts. Proposes commands at a steady rate, by appending
 * them to the log, and executes the commands of all replicas.
 */
import { setImmediate, setTimeout } from 'node:timers/promises';
import { workerData } from 'node:worker_threads';
import { attach, type StreamCursor, type Tango, type TangoHandle } from '../../../index.ts';
import { serveRequests } from '../../harness/threads.ts';

export interface ReplicaData {
  readonly handle: TangoHandle;
  /** Different for each replica, so that the replicas propose different commands. */
  readonly seed: number;
  readonly commandBytes: number;
  readonly commandsPerEntry: number;
}

export type ReplicaRequest =
  /** Proposes and executes commands for `ms`. Returns the number of commands executed per second. */
  | { readonly operation: 'replicate'; readonly ms: number; readonly commandsPerSecond: number }
  /** Returns the number of commands executed so far. */
  | { readonly operation: 'count' }
  /** Executes all remaining commands. Returns a digest of the state. */
  | { readonly operation: 'catch up' };

const COMMAND_STREAM = 1;
const APPEND_OPTIONS = { streams: [COMMAND_STREAM] };
const KEYS = 1000;
/** The maximum number of entries to propose before executing commands again. */
const BATCH_MAX = 16;
/** After this many appends, the replica waits for all of them to complete. */
const PROPOSALS_MAX = 1000;
const IDLE_MS = 1;

class Replica {
  readonly #tango: Tango;
  readonly #data: ReplicaData;
  readonly #cursor: StreamCursor;
  readonly #entry: DataView;
  /** One value per key, which depends on the order of all commands for that key. */
  readonly #state = new Int32Array(KEYS);
  #proposed = 0;
  #executed = 0;

  constructor(tango: Tango, data: ReplicaData) {
    this.#tango = tango;
    this.#data = data;
    this.#cursor = tango.log.stream(COMMAND_STREAM, tango.log.tailSync());
    this.#entry = new DataView(new ArrayBuffer(data.commandBytes * data.commandsPerEntry));
  }

  run(request: ReplicaRequest): number | Promise<number> {
    if (request.operation === 'replicate')
      return this.#replicate(request.ms, request.commandsPerSecond);
    if (request.operation === 'count') return this.#executed;
    this.#execute();
    return this.#state.reduce((digest, value) => (Math.imul(digest, 31) + value) | 0, 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#tango.close();
  }

  async #replicate(ms: number, commandsPerSecond: number): Promise<number> {
    const executedBefore = this.#executed;
    const startMs = performance.now();
    const entriesPerMs = commandsPerSecond / this.#data.commandsPerEntry / 1000;
    let proposed = 0;
    let proposals: Promise<unknown>[] = [];
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs = performance.now() - startMs) {
      const paced = 1 + Math.floor(elapsedMs * entriesPerMs);
      // A replica that is behind schedule proposes as fast as it can, but still executes between batches.
      const due = Math.min(paced, proposed + BATCH_MAX);
      const isBusy = proposed < due;
      for (; proposed < due; proposed++) proposals.push(this.#propose());
      if (this.#execute() > 0 || isBusy) await setImmediate();
      else await setTimeout(IDLE_MS);
      if (proposals.length < PROPOSALS_MAX) continue;
      await Promise.all(proposals);
      proposals = [];
    }
    await Promise.all(proposals);
    this.#execute();
    return ((this.#executed - executedBefore) * 1000) / (performance.now() - startMs);
  }

  /** Appends one entry that contains several commands. */
  #propose(): Promise<number> {
    const { commandBytes, commandsPerEntry, seed } = this.#data;
    for (let i = 0; i < commandsPerEntry; i++) {
      this.#proposed++;
      this.#entry.setInt32(i * commandBytes, (this.#proposed * seed) % KEYS);
      this.#entry.setInt32(i * commandBytes + Int32Array.BYTES_PER_ELEMENT, this.#proposed);
    }
    return this.#tango.log.append(new Uint8Array(this.#entry.buffer), APPEND_OPTIONS);
  }

  /** Executes all new commands and returns their number. */
  #execute(): number {
    const { commandBytes } = this.#data;
    const before = this.#executed;
    this.#cursor.syncSync();
    this.#cursor.playSync(({ payload }) => {
      const entry = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
      for (let at = 0; at < entry.byteLength; at += commandBytes) {
        const key = entry.getInt32(at);
        const value = entry.getInt32(at + Int32Array.BYTES_PER_ELEMENT);
        this.#state[key] = Math.imul(this.#state[key], 31) + value;
        this.#executed++;
      }
    });
    return this.#executed - before;
  }
}

const data = workerData as ReplicaData;
void serveRequests<ReplicaRequest>(
  async () => new Replica(await attach(data.handle, { link: 'direct' }), data),
);
