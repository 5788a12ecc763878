/** `require('tangolog/cache-manager')`. */
import type { Cache } from 'cache-manager';
import type * as esm from '../cache-manager.ts' with { 'resolution-mode': 'import' };

export type * from '../cache-manager.ts' with { 'resolution-mode': 'import' };

export declare const store: typeof esm.store;
// TypeScript treats the Keyv from `require` and the Keyv from `import` as different classes.
export declare function createKeyv(
  ...args: Parameters<typeof esm.createKeyv>
): Cache['stores'][number];

module.exports = require('./load.cjs')(require.resolve('../cache-manager.js'));
