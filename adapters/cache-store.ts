/** What the stores for keyv 5 and keyv 6 have in common. A namespace is a range of a sorted map. */
import { EventEmitter } from 'node:events';
import type { TangoSortedMap } from '../index.ts';
import { checkSortedMap, type GivenSortedMap, ttlOf } from './maps.ts';

type CacheKey = [namespace: string, key: string];
export type CacheMap = GivenSortedMap<CacheKey, unknown>;

/** Keyv wants an emitter. Nothing is emitted: a call that fails rejects, and Keyv reports that. */
export abstract class CacheStore extends EventEmitter {
  /** Absent until Keyv sets it. */
  declare namespace?: string | undefined;
  readonly #map: TangoSortedMap<CacheKey, unknown>;

  constructor(map: CacheMap) {
    super();
    this.#map = checkSortedMap<CacheKey, unknown>(map);
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    return this.#map.get(this.#keyOf(key)) as Value | undefined;
  }

  async getMany<Value>(keys: string[]): Promise<(Value | undefined)[]> {
    return this.#map.getMany(keys.map((key) => this.#keyOf(key))) as (Value | undefined)[];
  }

  async has(key: string): Promise<boolean> {
    return this.#map.has(this.#keyOf(key));
  }

  async hasMany(keys: string[]): Promise<boolean[]> {
    return keys.map((key) => this.#map.has(this.#keyOf(key)));
  }

  async delete(key: string): Promise<boolean> {
    return this.#map.delete(this.#keyOf(key));
  }

  async clear(): Promise<void> {
    await this.#map.clear(this.#range());
  }

  async *iterator<Value>(): AsyncGenerator<[string, Awaited<Value>], void> {
    for (const [[, key], value] of this.#map.range(this.#range())) {
      yield [key, value as Awaited<Value>];
    }
  }

  /** The log belongs to the program, and stays open. */
  async disconnect(): Promise<void> {}

  /** `leftMs` undefined: for ever. A value that has already expired still replaces the one before. */
  protected async keep(key: string, value: unknown, leftMs: number | undefined): Promise<boolean> {
    const own = this.#keyOf(key);
    if (leftMs === undefined) await this.#map.set(own, value);
    else if (leftMs <= 0) await this.#map.delete(own);
    else await this.#map.set(own, value, { ttlMs: ttlOf(leftMs) });
    return true;
  }

  #keyOf(key: string): CacheKey {
    return [this.namespace ?? '', key];
  }

  #range(): { prefix: [string] } {
    return { prefix: [this.namespace ?? ''] };
  }
}
