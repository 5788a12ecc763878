/** The part of a map that belongs to one session store or rate-limit store: the keys with its prefix. */
import { GroupCommit } from './group-commit.ts';
import { MapAccess } from './map-access.ts';
import type { AnyMap } from './maps.ts';

export class PrefixedKeys<V> extends MapAccess<string, V> {
  readonly prefix: string;
  readonly #commits: GroupCommit;

  constructor(map: AnyMap<string, V>, { prefix, stale }: { prefix: string; stale: boolean }) {
    super(map, stale);
    this.prefix = prefix;
    this.#commits = new GroupCommit(this.log);
  }

  /** Returns this store's keys in the local view, including their prefix. */
  keys(): string[] {
    const keys = Array.from(this.map.keys());
    return keys.filter((key) => typeof key === 'string' && key.startsWith(this.prefix));
  }

  /** Starts a change that does not depend on a read. */
  write<T>(change: () => Promise<T>): Promise<T> {
    this.#commits.closeGroup();
    return this.track(change());
  }

  /** Runs `callback` atomically, in order with the other changes. `callback` must change only `key`. */
  update<T>(key: string, callback: () => T): Promise<T> {
    return this.track(this.#commits.run(key, callback));
  }

  /** Deletes every key with the prefix. */
  clear(): Promise<void> {
    if (this.prefix === '') return this.write(() => this.map.clear());
    const deleteAll = () => Promise.all(this.keys().map((key) => this.map.delete(key)));
    return this.write(() => this.readLatest(deleteAll)).then(() => {});
  }
}
