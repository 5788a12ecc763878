/** Repairs the built-in objects whose values stay in the log, if the entry with a value is lost. */
import type { LogReference } from '../../../runtime/objects/records/log-reference.ts';
import { RecordKind, type Update } from '../../../runtime/objects/records/record.ts';
import { encodeKey } from '../../../runtime/objects/values/object-key.ts';
import type { ValueLocation } from '../../../tango-objects/map/location-entries.ts';
import { DELETE, RELOCATE } from '../../../tango-objects/map/map-operation.ts';
import { clipped } from './ranges.ts';
import { madeUpdate } from './rebuild-directory.ts';
import type { RebuiltObject } from './rebuilt-object.ts';
import type { SurvivingChanges } from './surviving-changes.ts';
import type { SurvivingLog } from './surviving-log.ts';

/** The stored code of the operation that moves an entry of a ledger. */
const RELOCATE_IN_LEDGER = 4;

export interface LedgerEntry {
  readonly ledger: number;
  readonly entry: number;
}

/**
 * Deletes the keys of a map with `values: 'log'` whose values are lost, and returns them. If only a relocated
 * copy is lost, the key refers to the change that has set it instead.
 */
export function removeLostValues(
  { id, player }: RebuiltObject,
  log: SurvivingLog,
  changes: SurvivingChanges,
): unknown[] {
  const removed: unknown[] = [];
  for (const at of lostReferences(player.references?.(), log) as ValueLocation<unknown>[]) {
    const { key, version, position, index, update } = at;
    const entry = log.entryAt(version);
    const originals = [...(entry ? changes.of(entry) : [])].filter(
      (change) => change.update.object === id && change.update.keys.includes(encodeKey(key)),
    );
    // Among several changes of the key in one entry, it is unknown which has set the value.
    if (originals.length === 1) {
      const relocation = [RELOCATE, key, undefined, position, index, update];
      player.apply(madeUpdate(id, relocation), originals[0].at);
      continue;
    }
    player.apply(madeUpdate(id, [DELETE, key]), at);
    removed.push(key);
  }
  return removed;
}

/**
 * Makes the lost entries of ledgers empty, so that the later entries retain their numbers, and returns them.
 * @param position Where the new store has an entry with emptyLedgerEntry().
 */
export function clearLostEntries(
  { id, player }: RebuiltObject,
  log: SurvivingLog,
  position: number,
): LedgerEntry[] {
  const lost = lostReferences(player.references?.(), log) as (LogReference & LedgerEntry)[];
  return lost.map(({ ledger, entry }) => {
    const at = { position, index: 0, update: 0, from: position };
    player.apply(madeUpdate(id, [RELOCATE_IN_LEDGER, ledger, entry, new Uint8Array(0)]), at);
    return { ledger, entry };
  });
}

/** Returns an update that holds an empty ledger entry. No object has its id, so it changes nothing. */
export function emptyLedgerEntry(): Update {
  return madeUpdate(0, [RELOCATE_IN_LEDGER, 0, 0, new Uint8Array(0)]);
}

function lostReferences(
  references: Iterable<LogReference> | undefined,
  log: SurvivingLog,
): LogReference[] {
  const lost: LogReference[] = [];
  for (const at of references ?? []) {
    if (clipped(log.lost, at.from, at.position + 1).length === 0) continue;
    const record = log.entryAt(at.position)?.records[at.index];
    const isWhole = record?.kind === RecordKind.LARGE ? log.reassemble(record) : record;
    if (!isWhole) lost.push(at);
  }
  return lost;
}
