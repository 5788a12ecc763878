/**
 * The layout store holds the projection of each epoch in a write-once register (protocol.md#reconfigure).
 * Threads read it directly from shared memory.
 */

import { assert } from '../shared-memory/assert.ts';
import type { WriteOnceRegisters } from '../shared-memory/write-once-registers.ts';
import { allocateRegisters } from '../shared-memory/write-once-registers.ts';
import { checkProjection, type Projection, ProjectionMap } from './projection.ts';

/**
 * The capacity of the layout store. It only reserves virtual memory: each epoch uses a few hundred bytes of
 * physical memory.
 */
const EPOCHS_MAX = 1024 * 1024;
const AREA_BYTES = 256 * 1024 * 1024;
/** The fraction of the capacity that is reserved for repairs, so that `log.reconfigure()` cannot use it. */
const RESERVE = 1 / 64;

export function allocateLayoutStore(): SharedArrayBuffer {
  return allocateRegisters(EPOCHS_MAX, AREA_BYTES);
}

export class LayoutStore {
  readonly #registers: WriteOnceRegisters;

  constructor(registers: WriteOnceRegisters) {
    this.#registers = registers;
  }

  read(epoch: number): Projection | undefined {
    const text = this.#registers.read(epoch);
    if (text === undefined) return undefined;
    const projection = JSON.parse(text) as Projection;
    checkProjection(projection);
    return projection;
  }

  /** Proposes a projection for its epoch. The first proposal wins, and later ones return 'present'. */
  propose(projection: Projection): 'written' | 'present' | 'full' {
    checkProjection(projection);
    return this.#registers.write(projection.epoch, JSON.stringify(projection));
  }

  /** Returns true if the free epochs or the free bytes have fallen below RESERVE. */
  isNearlyFull(): boolean {
    const { count, areaBytes, bytesLeft } = this.#registers;
    const epochsLeft = count - this.newestEpoch();
    return epochsLeft < count * RESERVE || bytesLeft < areaBytes * RESERVE;
  }

  /**
   * Returns the highest epoch that any thread is using, with one load. See WriteOnceRegisters.highestHint.
   */
  newestEpoch(): number {
    return this.#registers.highestHint();
  }

  latest(): Projection | undefined {
    return this.read(this.#registers.highest());
  }
}

/** Caches the latest projection as a ProjectionMap, and rebuilds it when the epoch changes. */
export class LatestProjection {
  readonly #store: LayoutStore;
  #map: ProjectionMap | undefined;

  constructor(store: LayoutStore) {
    this.#store = store;
  }

  map(): ProjectionMap {
    if (this.#map?.epoch === this.#store.newestEpoch()) return this.#map;
    const projection = this.#store.latest();
    assert(projection !== undefined, 'the first projection must be installed');
    this.#map = new ProjectionMap(projection);
    return this.#map;
  }
}
