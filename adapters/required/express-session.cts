/** `require('tangolog/express-session')`. */
import type * as esm from '../express-session.ts' with { 'resolution-mode': 'import' };

export type * from '../express-session.ts' with { 'resolution-mode': 'import' };

export declare const store: typeof esm.store;

module.exports = require('./load.cjs')(require.resolve('../express-session.js'));
