/** `require('tangolog/fastify-rate-limit')`. */
import type * as esm from '../fastify-rate-limit.ts' with { 'resolution-mode': 'import' };

export type * from '../fastify-rate-limit.ts' with { 'resolution-mode': 'import' };

export declare const store: typeof esm.store;

module.exports = require('./load.cjs')(require.resolve('../fastify-rate-limit.js'));
