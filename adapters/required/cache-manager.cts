/**
 * The types of `require('tangolog/cache-manager')`. TypeScript treats the Keyv from `require` and the Keyv
 * from `import` as different classes. The build writes the code (tools/build/join.ts).
 */
import type { Cache } from 'cache-manager';
import type * as esm from '../cache-manager.ts';

export type * from '../cache-manager.ts';

export declare const store: typeof esm.store;
export declare function createKeyv(
  ...args: Parameters<typeof esm.createKeyv>
): Cache['stores'][number];
