/**
 * Pre-faults the memory that writers will use next. The operating system maps a page on first use, which
 * costs a writer as much time as several appends. In each unit, the warmer touches as many chunks ahead as
 * writers have used so far, up to AHEAD_BYTES_MAX. It has nothing left to do once the whole unit has been
 * used.
 *
 *   ├── used by writers ──┼── touched by the warmer ──┼── not mapped yet ──┤
 */
import type { UnitId } from '../../actors/actor-ids.ts';
import type { LogAccess } from '../log/log-access.ts';
import { type Procedure, pause } from '../log/procedure.ts';

const AHEAD_BYTES_MAX = 8 * 2 ** 20;
/** The bytes touched in one flight. A reconfiguration may wait for the flight, which takes about 1 ms. */
const STEP_BYTES = 128 * 1024;

export class ChunkWarmer {
  readonly #client: LogAccess;
  /** For each unit, the index of the first chunk that the warmer has not touched yet. */
  readonly #touched = new Map<UnitId, number>();
  /** For each unit, the index of the first chunk that the warmer has never seen in use. */
  readonly #used = new Map<UnitId, number>();

  constructor(client: LogAccess) {
    this.#client = client;
  }

  *round(): Procedure<void> {
    const { map, memory } = this.#client;
    // A log on disk holds only its newest entries in memory, and reuses the same few chunks.
    if (memory.sizes.hasWindow) return;
    for (const unit of map.units()) {
      const { chunks } = memory.unit(unit);
      let used = this.#used.get(unit) ?? 0;
      while (used < chunks.allocated() && !chunks.isFree(used)) used++;
      this.#used.set(unit, used);
      const ahead = Math.min(used, AHEAD_BYTES_MAX / chunks.chunkBytes);
      const end = Math.min(chunks.allocated(), used + ahead);
      for (let chunk = Math.max(used, this.#touched.get(unit) ?? 0); chunk < end; chunk++) {
        this.#touched.set(unit, chunk + 1);
        for (let start = 0; start < chunks.chunkBytes; start += STEP_BYTES) {
          memory.unit(unit).prefault(chunk, start, start + STEP_BYTES);
          yield* pause(0);
        }
      }
    }
  }
}
