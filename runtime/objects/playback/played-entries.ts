/** Collects the entries that a playback plays, so that reads can be validated without reading the log. */
import type { Position } from '../records/log.ts';
import { ChangedKeys } from '../records/read-set.ts';
import { isRelocation, RecordKind } from '../records/record.ts';
import type { JudgedEntry } from './recent-entries.ts';

/** Beyond this size, the entries are discarded, and the changes count as unknown. */
const BYTES_MAX = 4 * 2 ** 20;

export class PlayedEntries {
  #entries: [Position, JudgedEntry][] = [];
  #bytes = 0;

  add(position: Position, entry: JudgedEntry): void {
    this.#bytes += entry.bytes;
    if (this.#bytes <= BYTES_MAX) this.#entries.push([position, entry]);
  }

  /** Records that playback has restored a checkpoint instead of playing entries. */
  onJump(): void {
    this.#bytes = Number.POSITIVE_INFINITY;
  }

  /**
   * Returns what the entries since the last call have changed, apart from the entries at `ignored`. Returns
   * undefined if that is unknown.
   */
  takeChanges(ignored: readonly Position[]): ChangedKeys | undefined {
    const [entries, bytes] = [this.#entries, this.#bytes];
    [this.#entries, this.#bytes] = [[], 0];
    if (bytes > BYTES_MAX) return undefined;
    const changed = new ChangedKeys();
    for (const [position, { records, aborted }] of entries) {
      if (ignored.includes(position)) continue;
      for (const [index, record] of records.entries()) {
        if (aborted.has(index)) continue;
        if (record.kind === RecordKind.COMMIT) changed.addAll(record.updates);
        else if (record.kind === RecordKind.UPDATE && !isRelocation(record))
          changed.addAll([record]);
      }
    }
    return changed;
  }
}
