/** `require('tangolog/abstract-level')`. */
import type * as esm from '../abstract-level.ts' with { 'resolution-mode': 'import' };

export type * from '../abstract-level.ts' with { 'resolution-mode': 'import' };

export declare const TangoLevel: typeof esm.TangoLevel;
export type TangoLevel<K = string, V = string> = esm.TangoLevel<K, V>;

module.exports = require('./load.cjs')(require.resolve('../abstract-level.js'));
