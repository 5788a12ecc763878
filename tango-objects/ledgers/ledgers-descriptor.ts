/** The descriptor of TangoLedgers. Its elements are the ledgers, not their entries. */
import { defineType } from '../base/type-descriptor.ts';
import { ledgerLines } from './ledger-lines.ts';
import { LEDGER_COUNT, TangoLedgers } from './tango-ledgers.ts';

export const ledgersDescriptor = defineType<TangoLedgers>({
  type: TangoLedgers,
  countElements: (ledgers) => ledgers[LEDGER_COUNT],
  lines: ledgerLines,
});
