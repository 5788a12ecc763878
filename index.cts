/**
 * The entry point for `require`. It exports the same values and types as index.ts.
 * The build replaces its code (tools/build/join.ts).
 */
import type * as esm from './index.ts' with { 'resolution-mode': 'import' };

export type * from './index.ts' with { 'resolution-mode': 'import' };

export declare const attach: typeof esm.attach;
export declare const mergeMetrics: typeof esm.mergeMetrics;
export declare const open: typeof esm.open;

export declare const Tango: typeof esm.Tango;
export type Tango = esm.Tango;
export declare const TangoCounter: typeof esm.TangoCounter;
export type TangoCounter = esm.TangoCounter;
export declare const TangoError: typeof esm.TangoError;
export type TangoError = esm.TangoError;
export declare const TangoJobs: typeof esm.TangoJobs;
export type TangoJobs<T = unknown> = esm.TangoJobs<T>;
export declare const TangoLedgers: typeof esm.TangoLedgers;
export type TangoLedgers = esm.TangoLedgers;
export declare const TangoList: typeof esm.TangoList;
export type TangoList<T = unknown> = esm.TangoList<T>;
export declare const TangoLock: typeof esm.TangoLock;
export type TangoLock = esm.TangoLock;
export declare const TangoLogMap: typeof esm.TangoLogMap;
export type TangoLogMap<K = unknown, V = unknown, I extends string = string> = esm.TangoLogMap<
  K,
  V,
  I
>;
export declare const TangoMap: typeof esm.TangoMap;
export type TangoMap<K = unknown, V = unknown, I extends string = string> = esm.TangoMap<K, V, I>;
export declare const TangoNamespace: typeof esm.TangoNamespace;
export type TangoNamespace<T = unknown> = esm.TangoNamespace<T>;
export declare const TangoObject: typeof esm.TangoObject;
export type TangoObject<Operation = unknown> = esm.TangoObject<Operation>;
export declare const TangoQueue: typeof esm.TangoQueue;
export type TangoQueue<T = unknown> = esm.TangoQueue<T>;
export declare const TangoRegister: typeof esm.TangoRegister;
export type TangoRegister<T = unknown> = esm.TangoRegister<T>;
export declare const TangoSet: typeof esm.TangoSet;
export type TangoSet<T = unknown> = esm.TangoSet<T>;
export declare const TangoSnapshot: typeof esm.TangoSnapshot;
export type TangoSnapshot = esm.TangoSnapshot;
export declare const TangoSortedMap: typeof esm.TangoSortedMap;
export type TangoSortedMap<
  K = unknown,
  V = unknown,
  I extends string = string,
> = esm.TangoSortedMap<K, V, I>;

module.exports = require('./index.js');
