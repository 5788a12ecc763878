/** `tangolog/abstract-level`: a Level database in a sorted map, for abstract-level 2 and 3. */

import { types } from 'node:util';
import {
  type AbstractDatabaseOptions,
  AbstractLevel,
  type AbstractOpenOptions,
} from 'abstract-level';
import { claimKeys } from './key-claims.ts';
import { checkLevelCalls, checkOpenOptions } from './level-options.ts';
import {
  boundsOf,
  HAS_SNAPSHOTS,
  keyOf,
  type LevelAccess,
  LevelIterator,
  type LevelRange,
  LevelSnapshot,
  type ReadOptions,
} from './level-reading.ts';
import { MapAccess } from './map-access.ts';
import { allChanges, checkSortedMap, checkSurplus, type GivenSortedMap } from './maps.ts';
import { checkOptions, type StoreOptions } from './options.ts';
import { checkVersion, OWN_FOLDER } from './supported-versions.ts';

/** The options of {@link TangoLevel}: the options of abstract-level, and `stale`. */
export type TangoLevelOptions<K, V> = AbstractDatabaseOptions<K, V> & StoreOptions;

type LevelMap = GivenSortedMap<string, Buffer>;
type Readable = Pick<LevelSnapshot, 'get' | 'getMany' | 'has'>;

type Operation =
  | { readonly type: 'put'; readonly key: Buffer; readonly value: Buffer }
  | { readonly type: 'del'; readonly key: Buffer };

interface WriteOptions {
  /** If true, the write waits for the disk regardless of the map's durability, as in classic-level. */
  readonly sync?: boolean;
}

/** The features that the database reports in `db.supports`, which abstract-level calls the manifest. */
const MANIFEST = {
  encodings: { buffer: true },
  has: 'has' in AbstractLevel.prototype,
  getSync: 'getSync' in AbstractLevel.prototype,
  explicitSnapshots: HAS_SNAPSHOTS,
  signals: { iterators: true },
  createIfMissing: false,
  errorIfExists: false,
};

/**
 * A Level database that all threads can have open at once. In the underlying sorted map, a value is a
 * `Buffer` and a key is a string with one character per byte (`latin1`). See docs/guides/adapters.md.
 */
export class TangoLevel<K = string, V = string> extends AbstractLevel<Buffer, K, V> {
  readonly #map: LevelMap | Promise<LevelMap>;
  readonly #stale: boolean;
  /** Set by _open(). abstract-level defers all calls until then. */
  #access!: LevelAccess;

  /**
   * Creates a Level database that is stored in a sorted map. Closing the database leaves the log open.
   *
   * `db.supports.permanence` is true if the log is on disk or in etcd. `db.supports.implicitSnapshots` is
   * true unless the log is in etcd and `stale` is false. If you pass a promise of the map, both flags are
   * always true, because `db.supports` is fixed before the log is known.
   *
   * @param map A sorted map, or a promise of one. If the promise yields anything else, opening fails.
   * @param options The options of abstract-level, and `stale`. `createIfMissing` and `errorIfExists` have
   *   no effect, because the map already exists.
   * @throws `ERR_INVALID_ARGUMENT` if `map` is neither a sorted map nor a promise, or `stale` is not a
   *   boolean.
   * @throws `ERR_UNSUPPORTED` if the installed version of abstract-level is not supported.
   */
  constructor(map: LevelMap | Promise<LevelMap>, options?: TangoLevelOptions<K, V>) {
    // All checks come BEFORE super(), which schedules the opening.
    checkVersion('abstract-level', [OWN_FOLDER]);
    checkSurplus('TangoLevel', ['map', 'options?'], arguments);
    checkOpenOptions(options);
    const { stale } = checkOptions({ stale: options?.stale }, ['stale']);
    // The manifest must not change later, so a promise of a map gets the defaults of abstract-level.
    const capabilities = types.isPromise(map) ? {} : capabilitiesOf(accessTo(map, stale));
    super({ ...MANIFEST, ...capabilities }, options);
    this.#map = map;
    this.#stale = stale;
    checkLevelCalls(this);
  }

  protected async _open(options: AbstractOpenOptions): Promise<void> {
    checkOpenOptions(options);
    this.#access ??= accessTo(await this.#map, this.#stale);
  }

  protected _getSync(key: Buffer, { snapshot }: ReadOptions): Buffer | undefined {
    if (snapshot) return snapshot.get(keyOf(key));
    return this.#access.readSync(() => this.#access.map.get(keyOf(key)));
  }

  protected _get(key: Buffer, options: ReadOptions): Promise<Buffer | undefined> {
    const mapKey = keyOf(key);
    return this.#read(options, (source) => source.get(mapKey));
  }

  protected _getMany(keys: Buffer[], options: ReadOptions): Promise<(Buffer | undefined)[]> {
    const mapKeys = keys.map(keyOf);
    return this.#read(options, (source) => source.getMany(mapKeys));
  }

  protected _has(key: Buffer, options: ReadOptions): Promise<boolean> {
    const mapKey = keyOf(key);
    return this.#read(options, (source) => source.has(mapKey));
  }

  protected async _hasMany(keys: Buffer[], options: ReadOptions): Promise<boolean[]> {
    return (await this._getMany(keys, options)).map((value) => value !== undefined);
  }

  protected async _put(key: Buffer, value: Buffer, options: WriteOptions): Promise<void> {
    const { map } = this.#access;
    await this.#access.track(this.#withSyncOption(options, () => map.set(keyOf(key), value)));
  }

  protected async _del(key: Buffer, options: WriteOptions): Promise<void> {
    const { map } = this.#access;
    await this.#access.track(this.#withSyncOption(options, () => map.delete(keyOf(key))));
  }

  protected async _batch(operations: readonly Operation[], options: WriteOptions): Promise<void> {
    const { map, log } = this.#access;
    const changeAll = (): void => {
      for (const operation of operations) {
        if (operation.type === 'put') map.setSync(keyOf(operation.key), operation.value);
        else map.deleteSync(keyOf(operation.key));
      }
    };
    await this.#access.track(log.transact(() => this.#withSyncOption(options, changeAll)));
  }

  protected async _clear(range: LevelRange & WriteOptions): Promise<void> {
    const { map } = this.#access;
    const { snapshot, limit } = range;
    const bounds = boundsOf(range);
    const clear = async (): Promise<void> => {
      if (!snapshot) return map.clear({ ...bounds, ...(limit >= 0 && { limit }) });
      const entries = snapshot.range(bounds);
      const deletions: Promise<boolean>[] = [];
      while (deletions.length !== limit) {
        const { done, value: entry } = entries.next();
        if (done) break;
        deletions.push(map.delete(entry[0]));
      }
      await allChanges(deletions);
    };
    await this.#access.track(this.#withSyncOption(range, clear));
  }

  protected _iterator(range: LevelRange): LevelIterator<this> {
    return new LevelIterator(this, range, this.#access);
  }

  protected _snapshot(options: object): LevelSnapshot {
    return new LevelSnapshot(this.#access, options);
  }

  #read<T>({ snapshot }: ReadOptions, read: (source: Readable) => T): Promise<T> {
    const access = this.#access;
    return snapshot ? access.readNow(() => read(snapshot)) : access.read(() => read(access.map));
  }

  /** Calls `changes`. With Level's `sync` option, the changes that it starts wait until they are durable. */
  #withSyncOption<T>({ sync }: WriteOptions, changes: () => T): T {
    return sync ? this.#access.log.withDurability('commit', changes) : changes();
  }
}

function accessTo(map: LevelMap, stale: boolean): LevelAccess {
  const checked = checkSortedMap<string, Buffer>(map);
  claimKeys(checked, 'abstract-level', '');
  return new MapAccess(checked, stale);
}

/** Returns the part of the manifest that depends on where the log is stored. */
function capabilitiesOf({ needsSync, isClustered, log }: LevelAccess): object {
  // The manifest may claim implicit snapshots only if they are taken synchronously.
  const implicitSnapshots = !needsSync;
  const permanence = isClustered || log.isOnDisk;
  return { implicitSnapshots, snapshots: implicitSnapshots, permanence };
}
