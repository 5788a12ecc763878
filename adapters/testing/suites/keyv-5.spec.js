/** Runs keyv 5's test suite on a log opened with the options in OPEN. Started by ../suites.test.ts. */
import { createRequire } from 'node:module';
import suite, { keyvIteratorTests } from '@keyv/test-suite';
import Keyv from 'keyv';
import * as vitest from 'vitest';

// Vitest would transform files that are imported from outside node_modules.
const require = createRequire(import.meta.url);
const { open } = require('../../../dist/index.js');
const adapters = ['cache-manager', 'keyv'].map((name) =>
  require(`../../../dist/adapters/${name}.js`),
);

const tango = await open(JSON.parse(process.env.OPEN));
const map = await tango.sortedMap('cache');

for (const { store } of adapters) {
  suite(vitest, Keyv, () => store(map));
  keyvIteratorTests(vitest, Keyv, () => store(map));
}
vitest.afterAll(() => tango.close());
