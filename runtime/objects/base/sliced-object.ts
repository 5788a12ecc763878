/** The base class of collections whose state is encoded and restored in slices. */
import { TangoError } from '../../../common/tango-error.ts';
import { Role } from '../values/value-encoder.ts';
import type { ObjectBinding } from './object-binding.ts';
import type { FrozenState, Restoring } from './object-state.ts';
import { ReplicatedObject } from './replicated-object.ts';

/**
 * Elements per slice. A slice takes a fraction of a millisecond to encode, unless its elements are large.
 * docs/internals/life-cycles.md promises that states are encoded and restored in slices.
 */
const SLICE_ELEMENTS = 64;

export abstract class SlicedObject<Operation> extends ReplicatedObject<Operation> {
  /** @internal Use `tango.object`. */
  constructor(binding: ObjectBinding) {
    super(binding);
    const { checkpoint, restore } = SlicedObject.prototype;
    if (this.checkpoint === checkpoint && this.restore === restore) return;
    // Checkpoints use freeze() and restoring(), so state that is added by overriding checkpoint() or
    // restore() would be lost.
    const text =
      'a subclass of this type must override freeze() and restoring(), not checkpoint() or restore()';
    throw new TangoError('ERR_UNSUPPORTED', text, { object: this.name });
  }

  /** @internal */
  protected override get sliceRole(): Role {
    return Role.SLICE;
  }

  protected abstract override freeze(): FrozenState;
  protected abstract override restoring(version?: number): Restoring;

  protected checkpoint(): unknown {
    const frozen = this.freeze();
    const all = [...frozen.slices];
    for (const _step of frozen.thaw?.() ?? []);
    return all;
  }

  protected restore(state: unknown, version?: number): void {
    const restoring = this.restoring(version);
    for (const slice of state as unknown[]) restoring.take(slice);
    restoring.end();
  }
}

/** Groups elements into arrays of at most SLICE_ELEMENTS. */
export function* slicesOf<T>(elements: Iterable<T>): Iterable<T[]> {
  let slice: T[] = [];
  for (const element of elements) {
    slice.push(element);
    if (slice.length < SLICE_ELEMENTS) continue;
    yield slice;
    slice = [];
  }
  if (slice.length > 0) yield slice;
}
