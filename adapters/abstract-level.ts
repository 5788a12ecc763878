/** `tangolog/abstract-level`: a Level database in a sorted map. */
import { types } from 'node:util';
import { type AbstractDatabaseOptions, AbstractLevel } from 'abstract-level';
import {
  boundsOf,
  keyOf,
  LevelIterator,
  type LevelMap,
  type LevelRange,
  LevelSnapshot,
  type ReadOptions,
} from './level-reading.ts';
import { checkSortedMap, type GivenSortedMap, transact } from './maps.ts';

type Given = GivenSortedMap<string, Buffer>;

type Operation =
  | { readonly type: 'put'; readonly key: Buffer; readonly value: Buffer }
  | { readonly type: 'del'; readonly key: Buffer };

const MANIFEST = {
  encodings: { buffer: true },
  has: true,
  getSync: true,
  implicitSnapshots: true,
  explicitSnapshots: true,
  createIfMissing: false,
  errorIfExists: false,
};

export class TangoLevel<K = string, V = string> extends AbstractLevel<Buffer, K, V> {
  readonly #given: Given | Promise<Given>;
  /** Set by _open(), before which abstract-level defers all calls. */
  #map!: LevelMap;

  /**
   * Throws ERR_INVALID_ARGUMENT if `map` is neither a sorted map nor a promise. If a promise yields no
   * sorted map, the database fails to open. Closing the database leaves the log open.
   */
  constructor(map: Given | Promise<Given>, options?: AbstractDatabaseOptions<K, V>) {
    // BEFORE super(), which schedules the opening.
    if (!types.isPromise(map)) checkSortedMap<string, Buffer>(map);
    super(MANIFEST, options);
    this.#given = map;
  }

  protected async _open(): Promise<void> {
    this.#map = checkSortedMap<string, Buffer>(await this.#given);
  }

  protected _getSync(key: Buffer, { snapshot }: ReadOptions): Buffer | undefined {
    return (snapshot ?? this.#map).get(keyOf(key));
  }

  protected async _get(key: Buffer, options: ReadOptions): Promise<Buffer | undefined> {
    return this._getSync(key, options);
  }

  protected async _getMany(
    keys: Buffer[],
    { snapshot }: ReadOptions,
  ): Promise<(Buffer | undefined)[]> {
    return (snapshot ?? this.#map).getMany(keys.map(keyOf));
  }

  protected async _has(key: Buffer, { snapshot }: ReadOptions): Promise<boolean> {
    return (snapshot ?? this.#map).has(keyOf(key));
  }

  protected async _hasMany(keys: Buffer[], options: ReadOptions): Promise<boolean[]> {
    return (await this._getMany(keys, options)).map((value) => value !== undefined);
  }

  protected async _put(key: Buffer, value: Buffer): Promise<void> {
    await this.#map.set(keyOf(key), value);
  }

  protected async _del(key: Buffer): Promise<void> {
    await this.#map.delete(keyOf(key));
  }

  protected async _batch(operations: readonly Operation[]): Promise<void> {
    await transact(this.#map, () => {
      for (const operation of operations) {
        if (operation.type === 'put') this.#map.setSync(keyOf(operation.key), operation.value);
        else this.#map.deleteSync(keyOf(operation.key));
      }
    });
  }

  protected async _clear(range: LevelRange): Promise<void> {
    const { snapshot, limit } = range;
    if (!snapshot) return this.#map.clear({ ...boundsOf(range), ...(limit >= 0 && { limit }) });
    const entries = snapshot.range(boundsOf(range));
    const deletions: Promise<boolean>[] = [];
    for (
      let step = entries.next();
      !step.done && deletions.length !== limit;
      step = entries.next()
    ) {
      deletions.push(this.#map.delete(step.value[0]));
    }
    await Promise.all(deletions);
  }

  protected _iterator(range: LevelRange): LevelIterator<this> {
    return new LevelIterator(this, range, this.#map);
  }

  protected _snapshot(options: object): LevelSnapshot {
    return new LevelSnapshot(this.#map, options);
  }
}
