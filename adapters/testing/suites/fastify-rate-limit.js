/**
 * Runs the tests of @fastify/rate-limit with the adapter as the default store, on a log opened with the
 * options in OPEN. Started by ../suites.test.ts.
 */
import { readdirSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { after, afterEach, describe, mock } from 'node:test';
import { store } from '../../../dist/adapters/fastify-rate-limit.js';
import { open } from '../../../dist/index.js';

const require = createRequire(import.meta.url);
const main = require.resolve('@fastify/rate-limit');
const plugin = require(main);
const tango = await open(JSON.parse(process.env.OPEN));
let maps = 0;

async function withOurStore(app, options) {
  await plugin(app, { store: store(await tango.map(`hits-${maps++}`)), ...options });
}
require.cache[main].exports = Object.assign(withOurStore, plugin);

const folder = join(dirname(main), 'test');
for (const file of readdirSync(folder, { recursive: true })) {
  if (!file.endsWith('.test.js') || file.startsWith('redis')) continue;
  describe(file, () => {
    require(join(folder, file));
    // A test that fails leaves its fake clock behind.
    afterEach(() => mock.timers.reset());
  });
}

after(async () => {
  await tango.close();
  if (maps === 0) throw new Error('the tests have not used our store');
});
