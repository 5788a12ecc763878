/** `require('tangolog/keyv')`. */
import type * as esm from '../keyv.ts' with { 'resolution-mode': 'import' };

export type * from '../keyv.ts' with { 'resolution-mode': 'import' };

export declare const store: typeof esm.store;

module.exports = require('./load.cjs')(require.resolve('../keyv.js'));
