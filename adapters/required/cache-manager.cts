/** `require('tangolog/cache-manager')`. */
import type { Cache } from 'cache-manager';
import type * as esm from '../cache-manager.ts' with { 'resolution-mode': 'import' };

export type * from '../cache-manager.ts' with { 'resolution-mode': 'import' };

export declare const store: typeof esm.store;
// To TypeScript, the Keyv of `require` is another class than that of `import`.
export declare function createKeyv(
  ...args: Parameters<typeof esm.createKeyv>
): Cache['stores'][number];

module.exports = require('./load.cjs')('../cache-manager.js');
