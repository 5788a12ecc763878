/**
 * The test log whose steps are taken in every order: it has no actors, its clients (paced-client.ts) serve
 * their own requests, and it can go back to an earlier memory. Each content that a part of the memory ever
 * had has a number, and a memory is a tuple of such numbers, so going back copies only what differs.
 */
import { LatestProjection } from '../../../actors/layout-store.ts';
import {
  FLIGHTS_OFFSET,
  THREAD_RECORD_BYTES,
  THREAD_TABLE_HEADER_BYTES,
} from '../../../shared-memory/thread-table-layout.ts';
import { WORD_BYTES } from '../../../shared-memory/words.ts';
import { TestLog, type TestLogOptions } from '../simulation/test-log.ts';

export type MemoryId = number;
/** The content of each part, by number. */
export type Contents = readonly number[];

export class ExploredLog extends TestLog {
  /** Numbers of the parts behind the units, whose numbers are 0, 1, ... */
  readonly sequencer: number;
  readonly layoutStore: number;
  readonly threads: number;
  readonly homes: number;
  readonly #views: readonly Buffer[];
  readonly #flights: Int32Array;
  readonly #numbers: readonly Map<string, number>[];
  readonly #contents: readonly Buffer[][];
  /** What the buffers hold now; undefined: unknown. */
  readonly #held: (number | undefined)[];
  readonly #memories: Contents[] = [];
  readonly #ids = new Map<string, MemoryId>();

  /** Objects can be used if `verdicts` is given: what their views share is then put back, too. */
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
    this.#held = all.map(() => undefined);
  }

  /** As many bits as there are parts. */
  get everything(): number {
    return (1 << this.#views.length) - 1;
  }

  /** Announcements of a thread so far: its flights are told apart by itself alone. */
  setFlights(thread: number, count: number): void {
    const record = THREAD_TABLE_HEADER_BYTES + thread * THREAD_RECORD_BYTES;
    this.#flights[(record + FLIGHTS_OFFSET) / WORD_BYTES] = 2 * count;
  }

  /** Puts the contents of a memory into the buffers. */
  load(contents: Contents): void {
    this.latest = new LatestProjection(this.memory.layoutStore);
    for (let part = 0; part < contents.length; part++) {
      if (this.#held[part] === contents[part]) continue;
      const [content, view] = [this.#contents[part][contents[part]], this.#views[part]];
      // Most steps only read a part, and comparing is much faster than copying into shared memory.
      if (!content.equals(view)) content.copy(view);
      this.#held[part] = contents[part];
    }
  }

  /** What the buffers hold now. */
  snapshot(): Contents {
    return this.#views.map((_, part) => this.#store(part));
  }

  /** Number of what a part's buffer holds now. */
  #store(part: number): number {
    const view = this.#views[part];
    const held = this.#held[part];
    if (held !== undefined && view.equals(this.#contents[part][held])) return held;
    const text = view.toString('latin1');
    let number = this.#numbers[part].get(text);
    if (number === undefined) {
      number = this.#contents[part].push(Buffer.from(view)) - 1;
      this.#numbers[part].set(text, number);
    }
    this.#held[part] = number;
    return number;
  }

  /** `contents` with the parts in `touched` as the buffers have them now. */
  storeAll(contents: Contents, touched: number): Contents {
    return contents.map((number, part) => ((touched >> part) & 1 ? this.#store(part) : number));
  }

  /** The explorer changes the buffers of these parts: what they hold is not known until they are stored. */
  changed(touched: number): void {
    for (let part = 0; part < this.#held.length; part++) {
      if ((touched >> part) & 1) this.#held[part] = undefined;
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

  /** What a memory holds, part by part; without `contents` what the buffers hold. */
  bytes(contents?: Contents): Buffer[] {
    if (contents === undefined) return this.#views.map((view) => Buffer.from(view));
    return contents.map((number, part) => this.#contents[part][number]);
  }
}
