/** Lists with blind appends: a transaction can append to a list without reading it. */
import { TangoObject } from '../../../runtime/objects/base/tango-object.ts';
import { KeyedMap } from '../../collections/keyed-map.ts';
import { mapCursor } from '../../map/versioned-entries.ts';

interface Append {
  readonly key: string;
  readonly value: number;
}

export class AppendLists extends TangoObject<Append> {
  static readonly typeName = 'append-lists';
  /** The arrays are never mutated. */
  readonly #lists = new KeyedMap<string, readonly number[]>();

  read(key: string): readonly number[] {
    return this.query(() => this.#lists.get(key) ?? [], key);
  }

  entries(): [string, readonly number[]][] {
    return this.query(() => this.checkpoint());
  }

  appendSync(key: string, value: number): void {
    this.writeSync({ key, value }, [key]);
  }

  protected apply({ key, value }: Append): void {
    this.#lists.set(key, [...(this.#lists.get(key) ?? []), value]);
  }

  protected checkpoint(): [string, readonly number[]][] {
    return [
      ...mapCursor(this.#lists.cursor(), ({ key, value }): [string, readonly number[]] => [
        key,
        value,
      ]),
    ];
  }

  protected restore(state: unknown): void {
    this.#lists.clear();
    for (const [key, list] of state as [string, number[]][]) this.#lists.set(key, list);
  }

  /** Returns only an undo function, without `keep()`, as an application's class would. */
  protected override tryOut(): () => void {
    const undo = this.#lists.tryOut();
    return () => undo();
  }
}
