/** `require('tangolog/fastify-session')`. */
import type * as esm from '../fastify-session.ts' with { 'resolution-mode': 'import' };

export type * from '../fastify-session.ts' with { 'resolution-mode': 'import' };

export declare const store: typeof esm.store;

module.exports = require('./load.cjs')(require.resolve('../fastify-session.js'));
