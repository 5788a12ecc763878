/**
 * Copies the small payloads of adjacent staged entries into shared memory together. One long copy per replica
 * is several times faster than one copy per entry. The bytes between the payloads are headers, which are
 * written afterwards.
 */
import type { UnitId } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';

const RUN_BYTES_MAX = 32 * 1024;

export class PayloadRun {
  readonly #memory: LogMemory;
  #image: Uint8Array | undefined;
  #chain: readonly UnitId[] = [];
  /** The offset of the run's first entry in each replica. */
  #starts: number[] = [];
  #bytes = 0;

  constructor(memory: LogMemory) {
    this.#memory = memory;
  }

  /**
   * Adds an entry of `bytes` at `offsets` in the replicas of `chain`. All entries up to the next flush() must
   * have the same chain. The caller must call flush() in this flight, BEFORE it writes a header.
   */
  add(
    chain: readonly UnitId[],
    offsets: readonly number[],
    bytes: number,
    payloadAt: number,
    payload: Uint8Array,
  ): void {
    let isAdjacent = this.#bytes > 0 && this.#bytes + bytes <= RUN_BYTES_MAX;
    for (let i = 0; i < chain.length; i++)
      isAdjacent &&= offsets[i] === this.#starts[i] + this.#bytes;
    if (!isAdjacent) {
      this.flush();
      this.#chain = chain;
      this.#starts = offsets.slice(0, chain.length);
    }
    (this.#image ??= new Uint8Array(RUN_BYTES_MAX)).set(payload, this.#bytes + payloadAt);
    this.#bytes += bytes;
  }

  flush(): void {
    if (this.#image === undefined || this.#bytes === 0) return;
    const image = this.#image.subarray(0, this.#bytes);
    this.#bytes = 0;
    for (const [i, unit] of this.#chain.entries())
      this.#memory.unit(unit).bytes.set(image, this.#starts[i]);
  }
}
