/**
 * A `TangoMap` that also records every value of each key with its position. Each key thus becomes an
 * append-only list, which is the model of the strict serializability checker.
 */

import type { FrozenState, Restoring } from '../../../runtime/objects/base/object-state.ts';
import type { ApplyContext } from '../../../runtime/objects/base/player.ts';
import { SPECULATIVE_POSITION } from '../../../runtime/objects/records/log-reference.ts';
import { TangoMap } from '../../map/tango-map.ts';

export interface ValueAtPosition {
  readonly value: string;
  /** The position of the entry that set the value. */
  readonly position: number;
}

const NOTHING: readonly ValueAtPosition[] = [];

export class RecordedMap extends TangoMap<string, string> {
  #lists = new Map<string, ValueAtPosition[]>();

  /** Returns the key's values up to this view's position, without speculative changes. */
  listOf(key: string): readonly ValueAtPosition[] {
    return this.#lists.get(key) ?? NOTHING;
  }

  /** Returns the whole view as text. It is equal in all threads at the same position. */
  digest(): string {
    return JSON.stringify(this.checkpoint());
  }

  /** Reads inside `apply()` are not added to a transaction's read set. */
  protected override apply(operation: never, at: ApplyContext): boolean | undefined {
    const before = this.#versions();
    const result = super.apply(operation, at);
    const { position } = at;
    if (position === SPECULATIVE_POSITION) return result;
    for (const [key, { value, version }] of this.#versions()) {
      const was = before.get(key);
      if (was?.value === value && was.version === version) continue;
      const list = this.#lists.get(key) ?? [];
      this.#lists.set(key, list);
      list.push({ value, position });
    }
    return result;
  }

  #versions(): Map<string, { value: string; version: number | undefined }> {
    const entries = Array.from(this.entries());
    return new Map(entries.map(([key, value]) => [key, { value, version: this.versionOf(key) }]));
  }

  /** Emits the lists first, then the map's slices. */
  protected override freeze(): FrozenState {
    const lists = Array.from(this.#lists, ([key, list]) => [key, [...list]]);
    const { slices, ...frozen } = super.freeze();
    const all = function* (): Iterable<unknown> {
      yield lists;
      yield* slices;
    };
    return { ...frozen, slices: all() };
  }

  protected override restoring(): Restoring {
    const map = super.restoring();
    let lists: [string, ValueAtPosition[]][] | undefined;
    return {
      take: (slice) => {
        if (lists === undefined) lists = slice as [string, ValueAtPosition[]][];
        else map.take(slice);
      },
      end: () => {
        map.end();
        this.#lists = new Map(lists);
      },
    };
  }
}
