/**
 * The checkpoint layout that most built-in collections share. A state is a sequence of slices: first one
 * slice for each header value (`heads`), then slices that each hold an array of elements.
 */
import { checkStoredArray } from '../../common/unknown-format.ts';
import type { FrozenState, Restoring } from '../../runtime/objects/base/object-state.ts';
import { slicesOf } from '../../runtime/objects/base/sliced-object.ts';

/** Lays out a state as slices. `elements` is read lazily and must not change until all slices are read. */
export function frozenState(heads: readonly unknown[], elements: Iterable<unknown>): FrozenState {
  function* slices(): Iterable<unknown> {
    yield* heads;
    yield* slicesOf(elements);
  }
  return { slices: slices() };
}

/**
 * Returns a reader for the slices that frozenState() wrote. It calls `take` for each element, and then
 * `end` with the `headCount` header values. `type` names the object type in errors.
 */
export function stateRestorer<Element, Heads extends unknown[]>(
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

/** A lazy Array.prototype.map for iterables. */
export function* mapLazily<T, U>(items: Iterable<T>, convert: (item: T) => U): Iterable<U> {
  for (const item of items) yield convert(item);
}
