/** `require('tangolog/express-rate-limit')`. */
import type * as esm from '../express-rate-limit.ts' with { 'resolution-mode': 'import' };

export type * from '../express-rate-limit.ts' with { 'resolution-mode': 'import' };

export declare const store: typeof esm.store;

module.exports = require('./load.cjs')(require.resolve('../express-rate-limit.js'));
