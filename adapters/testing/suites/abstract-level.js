/**
 * Runs abstract-level's test suite on a log opened with the options in OPEN. Started by ../suites.test.ts.
 */
import suite from 'abstract-level/test/index.js';
import test from 'tape';
import { TangoLevel } from '../../../dist/adapters/abstract-level.js';
import { open } from '../../../dist/index.js';

const tango = await open(JSON.parse(process.env.OPEN));
let databases = 0;

suite({
  test,
  factory: (options) => new TangoLevel(tango.sortedMap(`level-${databases++}`), options),
});
test.onFinish(() => tango.close());
