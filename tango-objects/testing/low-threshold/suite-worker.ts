/** A program that runs the test file at the given URL with tables, and fails if no table was restored. */
import { expectTableEvents, setTableThreshold } from './observed-tables.ts';

setTableThreshold(1);
process.once('beforeExit', () => expectTableEvents('restored'));
void import(process.argv.splice(2)[0]);
