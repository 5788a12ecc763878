/**
 * Support for the sandbox of a test runner. Jest and the `vm` pools of Vitest evaluate the library in a `vm`
 * context, which has its own built-in classes and may have a fake clock. Node's modules and the library's
 * dependencies stay in the thread's main context (tools/build/load-bundle.ts).
 */
import { runInThisContext } from 'node:vm';

/** The global object of the thread's main context. Outside a sandbox, it is `globalThis`. */
export const mainGlobal: typeof globalThis = runInThisContext('globalThis');

/** Like `instanceof Error`, but also recognizes the errors of another context. */
export function isError(value: unknown): value is Error {
  return value instanceof Error || value instanceof mainGlobal.Error || Error.isError(value);
}
