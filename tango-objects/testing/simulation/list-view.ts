/**
 * A minimal view of append-only lists by key, which is the model that the strict serializability checker
 * uses. Its digest is a running checksum of every append and its location in the log.
 */

import { crc32 } from 'node:zlib';
import {
  concatPieces,
  encodeFrozen,
  type FrozenBytes,
  type Restoring,
  restoreState,
} from '../../../runtime/objects/base/object-state.ts';
import type { ApplyContext, Player } from '../../../runtime/objects/base/player.ts';
import {
  SpeculativeContext,
  type SpeculativePlayer,
  type Undo,
} from '../../../runtime/objects/base/undo-scopes.ts';
import type { ObjectId, Update } from '../../../runtime/objects/records/record.ts';
import { updateWith } from '../../../runtime/objects/records/record-writer.ts';
import { encodeKey } from '../../../runtime/objects/values/object-key.ts';
import { decodeValue, encodeValue } from '../../../runtime/objects/values/value-codec.ts';

/** A value to append to a key's list. No value is appended twice. */
export type Appended = readonly [key: string, value: number];

const NOTHING: readonly number[] = [];

/** Is notified when a view applies a change or restores a state. */
export interface ListWatcher {
  applied(view: ListView, at: ApplyContext): void;
  restored(view: ListView): void;
}

export class ListView implements Player, SpeculativePlayer {
  readonly object: ObjectId;
  readonly #watcher: ListWatcher;
  #lists = new Map<string, number[]>();
  #digest = 0;

  constructor(object: ObjectId, watcher: ListWatcher) {
    this.object = object;
    this.#watcher = watcher;
  }

  /** Views that have applied the same changes have the same digest. */
  get digest(): number {
    return this.#digest;
  }

  listOf(key: string): readonly number[] {
    return this.#lists.get(key) ?? NOTHING;
  }

  apply({ bytes, start, end }: Update, at: ApplyContext): void {
    this.#append(bytes.subarray(start, end), at);
    this.#watcher.applied(this, at);
  }

  get id(): ObjectId {
    return this.object;
  }

  /** Every third object behaves like an application's class, which a round cannot read after a change. */
  get hidesPositions(): boolean {
    return this.object % 3 > 0;
  }

  begin(): Undo {
    const [lists, digest] = [this.#lists, this.#digest];
    this.#lists = new Map(Array.from(lists, ([key, list]) => [key, [...list]]));
    return () => {
      [this.#lists, this.#digest] = [lists, digest];
    };
  }

  make(update: Update): void {
    this.#append(update.bytes.subarray(update.start, update.end), new SpeculativeContext(update));
  }

  hasEffect(): boolean {
    return true;
  }

  state(): Uint8Array {
    return concatPieces(this.freeze().pieces);
  }

  /** Encodes one slice per list. */
  freeze(): FrozenBytes {
    const lists = Array.from(this.#lists, ([key, list]) => [key, [...list]]);
    return { pieces: encodeFrozen({ slices: [this.#digest, ...lists] }, 'the lists') };
  }

  restoring(): { take(slice: Uint8Array): void; end(): void } {
    const { take, end } = this.#restoring();
    return {
      take: (slice) => take(decodeValue(slice)),
      end: () => {
        end();
        this.#watcher.restored(this);
      },
    };
  }

  restore(state: Uint8Array): void {
    const reset = (): void => {
      this.#digest = 0;
      this.#lists = new Map();
    };
    const restoring = (): Restoring => this.#restoring();
    const restoreTable = (): never => {
      throw new Error('a list is never stored as a table');
    };
    restoreState(state, {
      reset,
      restoring,
      restoreTable,
      apply: (bytes, at) => this.#append(bytes, at),
    });
    this.#watcher.restored(this);
  }

  #restoring(): Restoring {
    let digest: number | undefined;
    const lists = new Map<string, number[]>();
    return {
      take: (slice) => {
        if (digest === undefined) digest = slice as number;
        else lists.set(...(slice as [string, number[]]));
      },
      end: () => {
        this.#digest = digest ?? 0;
        this.#lists = lists;
      },
    };
  }

  #append(bytes: Uint8Array, { position, index }: ApplyContext): void {
    const [appended] = decodeValue(bytes) as [Appended[], string];
    for (const [key, value] of appended) {
      const list = this.#lists.get(key);
      if (list === undefined) this.#lists.set(key, [value]);
      else list.push(value);
      this.#digest = crc32(`${position} ${index} ${key} ${value}`, this.#digest);
    }
  }
}

/** Returns an update that appends the values, enlarged by `padding` characters. */
export function appendTo(object: ObjectId, appended: readonly Appended[], padding: number): Update {
  const bytes = encodeValue([appended, 'x'.repeat(padding)], 'a change of lists');
  const keys = appended.map(([key]) => encodeKey(key));
  return updateWith(object, keys, bytes);
}
