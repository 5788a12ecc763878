/**
 * The test log for exhaustive exploration. It has no actors, because its clients (paced-client.ts) serve
 * their own requests, and it can restore an earlier memory state.
 *
 * The memory consists of parts (one buffer each). Every distinct content of a part gets a number, and a
 * memory state is a tuple of these numbers, so a restore copies only the parts that differ.
 */
import { LatestProjection } from '../../../actors/layout-store.ts';
import {
  FLIGHTS_OFFSET,
  THREAD_RECORD_BYTES,
  THREAD_TABLE_HEADER_BYTES,
} from '../../../shared-memory/thread-table-layout.ts';
import { WORD_BYTES } from '../../../shared-memory/words.ts';
import { TestLog, type TestLogOptions } from '../../simulation/test-log.ts';

export type MemoryId = number;
/** The content of each part, by number. */
export type Contents = readonly number[];

export class ExploredLog extends TestLog {
  /** The part numbers that follow the storage units, which are parts 0, 1, ... */
  readonly sequencer: number;
  readonly layoutStore: number;
  readonly threads: number;
  readonly homes: number;
  readonly #views: readonly Buffer[];
  readonly #flights: Int32Array;
  readonly #numbers: readonly Map<string, number>[];
  readonly #contents: readonly Buffer[][];
  /** The current content number of each buffer, or undefined if it is unknown. */
  readonly #current: (number | undefined)[];
  readonly #memories: Contents[] = [];
  readonly #ids = new Map<string, MemoryId>();

  /** With the `verdicts` option the log supports objects, and the memory that views share is restored too. */
  constructor(options: TestLogOptions) {
    super({ repairs: true, ...options });
    for (let i = 0; i < this.memory.threads.count; i++) this.memory.threads.claim(i, i + 1);
    const { units, sequencer, layoutStore, threads, homes, views, verdicts, counters } =
      this.buffers;
    const all = [...units, sequencer, layoutStore, threads, homes];
    if (options.verdicts !== undefined) all.push(views, verdicts, counters);
    this.sequencer = units.length;
    this.layoutStore = units.length + 1;
    this.threads = units.length + 2;
    this.homes = units.length + 3;
    this.#views = all.map((buffer) => Buffer.from(buffer));
    this.#flights = new Int32Array(threads);
    this.#numbers = all.map(() => new Map());
    this.#contents = all.map(() => []);
    this.#current = all.map(() => undefined);
  }

  /** A bit mask that selects all parts. */
  get allParts(): number {
    return (1 << this.#views.length) - 1;
  }

  /** Sets a thread's flight counter. The counter only has to distinguish that thread's own flights. */
  setFlights(thread: number, count: number): void {
    const record = THREAD_TABLE_HEADER_BYTES + thread * THREAD_RECORD_BYTES;
    this.#flights[(record + FLIGHTS_OFFSET) / WORD_BYTES] = 2 * count;
  }

  /** Restores a memory state into the buffers. */
  load(contents: Contents): void {
    this.latest = new LatestProjection(this.memory.layoutStore);
    for (let part = 0; part < contents.length; part++) {
      if (this.#current[part] === contents[part]) continue;
      const [content, view] = [this.#contents[part][contents[part]], this.#views[part]];
      // Most steps only read a part, and comparing is much faster than copying into shared memory.
      if (!content.equals(view)) content.copy(view);
      this.#current[part] = contents[part];
    }
  }

  /** Records the current state of all buffers. */
  snapshot(): Contents {
    return this.#views.map((_, part) => this.#store(part));
  }

  /** Returns the content number of a part's buffer, assigning a new number if necessary. */
  #store(part: number): number {
    const view = this.#views[part];
    const held = this.#current[part];
    if (held !== undefined && view.equals(this.#contents[part][held])) return held;
    const text = view.toString('latin1');
    let number = this.#numbers[part].get(text);
    if (number === undefined) {
      number = this.#contents[part].push(Buffer.from(view)) - 1;
      this.#numbers[part].set(text, number);
    }
    this.#current[part] = number;
    return number;
  }

  /** Returns a copy of `contents` in which the parts in the mask `touched` match the current buffers. */
  storeAll(contents: Contents, touched: number): Contents {
    return contents.map((number, part) => ((touched >> part) & 1 ? this.#store(part) : number));
  }

  /** Marks the parts in the mask `touched` as modified. Their content is unknown until they are stored. */
  changed(touched: number): void {
    for (let part = 0; part < this.#current.length; part++) {
      if ((touched >> part) & 1) this.#current[part] = undefined;
    }
  }

  idOf(contents: Contents): MemoryId {
    const key = contents.join();
    const known = this.#ids.get(key);
    if (known !== undefined) return known;
    this.#ids.set(key, this.#memories.length);
    return this.#memories.push(contents) - 1;
  }

  contents(memory: MemoryId): Contents {
    return this.#memories[memory];
  }

  /** Returns the bytes of each part of `contents`, or of the current buffers if `contents` is omitted. */
  bytes(contents?: Contents): Buffer[] {
    if (contents === undefined) return this.#views.map((view) => Buffer.from(view));
    return contents.map((number, part) => this.#contents[part][number]);
  }
}
