/** The tasks of thrown-values.test.ts. */
import type * as errors from '../../../common/tango-error.ts';
import type { Tango } from '../../tango.ts';

// See pool-tasks.ts.
const packageEntry = new URL('../../../index.js', import.meta.url).href;
const { TangoError } = (await import(packageEntry)) as typeof errors;

/** Deeper than the main thread can deserialize. */
const DEPTH = 4000;

const nested = (wrap: (inner: unknown) => unknown, innermost: unknown): unknown =>
  Array.from({ length: DEPTH }).reduce(wrap, innermost);

const VALUES = {
  event: () => new Event('lost'),
  symbol: () => Symbol('lost'),
  null: () => null,
  undefined: () => undefined,
  timeout: () => new DOMException('lost', 'TimeoutError'),
  'without a prototype': () => Object.create(null),
  'without toString': () => Object.assign(new Error('lost'), { toString: 1, stack: undefined }),
  'with a symbol as its message': () => Object.assign(new Error(), { message: Symbol('lost') }),
  'with a failing getter': () =>
    Object.defineProperty(new Error('lost'), 'field', {
      enumerable: true,
      get: () => BigInt('') / 0n,
    }),
  'linked list': () => nested((next) => ({ next }), undefined),
  'getter of a linked list': () => ({
    get list() {
      return nested((next) => ({ next }), undefined);
    },
  }),
  'error with nested maps': () =>
    Object.assign(new Error('lost'), { maps: nested((inner) => new Map([[1, inner]]), 0) }),
  suppressed: () =>
    nested(
      (inner) => new SuppressedError(new RangeError('rollback'), inner),
      new TangoError('ERR_NO_NODE', 'lost'),
    ),
};

export type Kind = keyof typeof VALUES;

export const kinds = (): Kind[] => Object.keys(VALUES) as Kind[];

export function reject(_tango: Tango, kind: Kind): never {
  throw VALUES[kind]();
}

/** Throws an uncaught value during the task. */
export function crash(tango: Tango, kind: Kind): Promise<never> {
  return new Promise(() => setImmediate(reject, tango, kind));
}

/** Throws an uncaught value once the channel `name` receives a message. */
export function crashLater(tango: Tango, [name, kind]: [string, Kind]): void {
  new BroadcastChannel(name).onmessage = () => reject(tango, kind);
}
