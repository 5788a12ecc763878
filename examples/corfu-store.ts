/**
 * CORFU-Store (CORFU, NSDI 2012, section 4.1) on the raw log: a key-value store with atomic multi-put,
 * multi-get, test-and-multi-put and snapshots. Each value is a log entry, and a commit record lists the
 * values of one put. Every client builds its own index by playing the commit records.
 *
 *   multi-put of k keys:   k appends for the values, then one for the commit record
 *   multi-get of k keys:   play the new commit records, then k reads
 */
import { decode, encode } from 'msgpackr/pack';
import { open, type Position, type SharedLog } from '../index.ts';

/** The stream of the commit records. */
const COMMITS = 1;

interface CommitRecord {
  /** The log position of each key's new value. */
  readonly puts: Record<string, Position>;
  /** The put takes effect only if these keys have these versions. -1 means that the key is absent. */
  readonly tests: Record<string, Position>;
}

export class CorfuStore {
  readonly #log: SharedLog;
  readonly #until: Position;
  /** The position of each key's current value. */
  readonly #index = new Map<string, Position>();
  /** The positions of the commit records that have taken effect. */
  readonly #committed = new Set<Position>();
  /** The commit records below this position have been played. */
  #played: Position = 0;

  /** If `until` is given, the store is a snapshot of the entries before that position. */
  constructor(log: SharedLog, until: Position = Number.POSITIVE_INFINITY) {
    this.#log = log;
    this.#until = until;
  }

  /** Resolves to each key's version, which is the position of its value, or -1 if the key is absent. */
  async versions(keys: readonly string[]): Promise<Record<string, Position>> {
    await this.#play();
    return Object.fromEntries(keys.map((key) => [key, this.#index.get(key) ?? -1]));
  }

  /** Reads all keys from one snapshot. */
  async multiGet(keys: readonly string[]): Promise<unknown[]> {
    const versions = await this.versions(keys);
    return Promise.all(keys.map((key) => this.#value(versions[key])));
  }

  /**
   * Writes all keys atomically, provided that each key in `tests` still has the given version. Resolves to
   * the commit record's position, or to undefined if a version differs.
   */
  async multiPut(
    values: Record<string, unknown>,
    tests: Record<string, Position> = {},
  ): Promise<Position | undefined> {
    const puts: Record<string, Position> = {};
    const put = async ([key, value]: [string, unknown]): Promise<void> => {
      puts[key] = await this.#log.append(encode(value));
    };
    await Promise.all(Object.entries(values).map(put));
    const record: CommitRecord = { puts, tests };
    const position = await this.#log.append(encode(record), { streams: [COMMITS] });
    await this.#play();
    return this.#committed.has(position) ? position : undefined;
  }

  /** Returns the store as it was just before the entry at `position`. */
  snapshot(position: Position): CorfuStore {
    return new CorfuStore(this.#log, position);
  }

  async #play(): Promise<void> {
    const to = Math.min(await this.#log.tail(), this.#until);
    const from = this.#played;
    if (to <= from) return;
    for await (const entry of this.#log.entries({ streams: [COMMITS], from, to })) {
      // A concurrent call may already have played this entry.
      if (entry.position < this.#played) continue;
      this.#played = entry.position + 1;
      const { puts, tests } = decode(entry.payload) as CommitRecord;
      const passes = ([key, version]: [string, Position]): boolean =>
        (this.#index.get(key) ?? -1) === version;
      if (!Object.entries(tests).every(passes)) continue;
      for (const [key, position] of Object.entries(puts)) this.#index.set(key, position);
      this.#committed.add(entry.position);
    }
    this.#played = Math.max(this.#played, to);
  }

  async #value(position: Position): Promise<unknown> {
    if (position < 0) return undefined;
    const entry = await this.#log.read(position);
    return entry.kind === 'data' ? decode(entry.payload) : undefined;
  }
}

async function main(): Promise<void> {
  await using tango = await open({ compaction: false });
  const ours = new CorfuStore(tango.log);
  const theirs = new CorfuStore(tango.log);

  const first = await ours.multiPut({ x: 1, y: { name: 'why' } });
  console.log(`the other client: ${JSON.stringify(await theirs.multiGet(['x', 'y', 'z']))}`);

  // Both clients try to increment x. The version test lets only one succeed.
  const seen = await Promise.all([ours, theirs].map((store) => store.versions(['x'])));
  const puts = [ours, theirs].map((store, i) => store.multiPut({ x: 2, by: i }, seen[i]));
  const done = (await Promise.all(puts)).filter((position) => position !== undefined);
  console.log(`${done.length} of 2 puts with the same test took effect`);
  const [x, by] = await ours.multiGet(['x', 'by']);
  console.log(`x=${x}, and both clients agree: ${by === (await theirs.multiGet(['by']))[0]}`);

  const past = ours.snapshot((first ?? 0) + 1);
  console.log(`snapshot after the first put: ${JSON.stringify(await past.multiGet(['x', 'by']))}`);
}

void main();
