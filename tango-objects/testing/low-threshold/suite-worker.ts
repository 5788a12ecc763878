/** A program that runs the test file at the given URL with tables, and fails if no table was read. */
import { expectAnyTable, setTableThreshold } from './observed-tables.ts';

setTableThreshold(1);
process.once('beforeExit', expectAnyTable);
void import(process.argv.splice(2)[0]);
