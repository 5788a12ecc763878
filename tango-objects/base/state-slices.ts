/** How the built-in objects lay out their states: a slice for each head, then slices of elements. */
import { checkStoredArray } from '../../common/unknown-format.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { slicesOf } from '../../runtime/objects/base/sliced-object.ts';

/** `elements` must not change until the slices have been read. */
export function frozenState(heads: readonly unknown[], elements: Iterable<unknown>): FrozenState {
  function* slices(): Iterable<unknown> {
    yield* heads;
    yield* slicesOf(elements);
  }
  return { slices: slices() };
}

/** Reads the slices of frozenState(): `take` gets each element, and then `end` gets the heads. */
export function restoringState<Element, Heads extends unknown[]>(
  type: string,
  headCount: Heads['length'],
  take: (element: Element) => void,
  end: (...heads: Heads) => void,
): Restoring {
  const heads: unknown[] = [];
  return {
    take(slice) {
      if (heads.length < headCount) return void heads.push(slice);
      checkStoredArray('state', type, slice);
      for (const element of slice as Element[]) take(element);
    },
    end: () => end(...(heads as Heads)),
  };
}

/** Like Array.map, but one element at a time. */
export function* mapped<T, U>(all: Iterable<T>, convert: (one: T) => U): Iterable<U> {
  for (const one of all) yield convert(one);
}
