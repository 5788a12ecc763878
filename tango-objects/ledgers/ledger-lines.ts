/**
 * The export format of ledgers. The first line has the number of ledgers ever created, and lists the
 * ledgers that still exist. Their entries and seals follow.
 *
 *     {"created":9,"ledgers":[0,3]}
 *     {"ledger":3,"entry":{"$Uint8Array":"…"}}
 *     {"ledger":3,"sealed":true}
 */

import {
  checkFields,
  countOf,
  type Fields,
  LineError,
  type ObjectImporter,
  type ViewLines,
} from '../export/class-lines.ts';
import { TangoLedgers } from './tango-ledgers.ts';

/**
 * The subclass that an import opens. It preserves ledger numbers, so that the number of a deleted ledger is
 * never reused.
 */
class ImportedLedgers extends TangoLedgers {
  /**
   * Creates empty ledgers with this thread as their writer. It changes the view without appending an
   * operation, so the ledgers are stored only by the next checkpoint.
   */
  begin(created: number, ledgers: readonly number[]): void {
    this.restore([created, ledgers.map((ledger) => [ledger, this.writer])]);
  }
}

export const ledgerLines: ViewLines<TangoLedgers> = {
  timeFields: [],
  importType: ImportedLedgers,
  lines,
  createImporter: (ledgers) => importerOf(ledgers as ImportedLedgers),
};

async function* lines(collection: TangoLedgers): AsyncGenerator<Fields> {
  const ledgers = collection.list();
  yield { created: collection.created, ledgers };
  for (const ledger of ledgers) {
    for await (const entry of collection.entries(ledger)) yield { ledger, entry };
    if (collection.isSealed(ledger)) yield { ledger, sealed: true };
  }
}

function importerOf(collection: ImportedLedgers): ObjectImporter {
  let hasBegun = false;
  return {
    importLine(fields) {
      if ('created' in fields) {
        if (hasBegun) throw new LineError('only one line may have "created"');
        hasBegun = true;
        return begin(collection, fields);
      }
      if (!hasBegun) throw new LineError('the line with "created" and "ledgers" must come first');
      const ledger = countOf(fields, 'ledger');
      if (!('sealed' in fields)) {
        checkFields(fields, ['ledger', 'entry']);
        return collection.append(ledger, fields.entry as Uint8Array);
      }
      checkFields(fields, ['ledger', 'sealed']);
      if (fields.sealed !== true) throw new LineError('"sealed" must be true');
      return collection.seal(ledger);
    },
  };
}

function begin(collection: ImportedLedgers, fields: Fields): void {
  checkFields(fields, ['created', 'ledgers']);
  const created = countOf(fields, 'created');
  const ledgers = fields.ledgers as readonly number[];
  const isOrdered =
    Array.isArray(ledgers) &&
    ledgers.every((ledger, i) => Number.isSafeInteger(ledger) && ledger > (ledgers[i - 1] ?? -1));
  if (!isOrdered || (ledgers.at(-1) ?? -1) >= created) {
    throw new LineError('"ledgers" must be numbers below "created", in ascending order');
  }
  collection.begin(created, ledgers);
}
