/**
 * Evaluates the bundle, with V8's code cache where that is possible. join.ts turns this module into the
 * CommonJS file `load.js` next to the bundle. All entry points require it, so a thread has one instance.
 */
import { isMainThread } from 'node:worker_threads';
import { mainGlobal } from '../../common/sandbox.ts';
import type { setTimeout } from '../../shared-memory/real-time.ts';
import { CachedScript, COMPLETE } from './code-cache.ts';

export interface Bundle {
  readonly index: typeof import('../../index.ts');
  readonly imported: ReadonlySet<object>;
  readonly setTimeout: typeof setTimeout;
}

type Evaluate = (load: NodeJS.Require, filename: string) => Bundle;

/** When a process that keeps running saves its cache. A process that is killed emits no `exit` event. */
const SAVE_AFTER_MS = 10_000;

const filename = require.resolve('./library.js');
const isSandbox = mainGlobal.Object !== Object;

export const cached = canUseCache() ? new CachedScript(filename) : undefined;

const evaluate: Evaluate = cached?.script.runInThisContext() ?? require('./library.js').evaluate;

export const bundle = isSandbox ? evaluateInSandbox() : evaluate(require, filename);

if (cached !== undefined && cached.score !== COMPLETE && isMainThread) {
  // A process that has used more of the library than the cache's writer adds its functions to the cache.
  const save = (): void => cached.save(bundle.imported.size);
  process.once('exit', save);
  bundle.setTimeout(save, SAVE_AFTER_MS).unref();
}

/**
 * Evaluates the library with Node's own require(), so that a test's mocks and fake timers do not reach Node's
 * modules or the dependencies. The instance survives `jest.resetModules()`, like its open logs.
 */
function evaluateInSandbox(): Bundle {
  const instances = globalThis as unknown as Record<symbol, Bundle | undefined>;
  const key = Symbol.for(filename);
  const load = mainGlobal.process.getBuiltinModule('node:module').createRequire(filename);
  instances[key] ??= evaluate(load, filename);
  return instances[key];
}

function canUseCache(): boolean {
  const { versions, env } = process;
  if (versions.bun !== undefined || versions.deno !== undefined) return false;
  // Node applies source maps only to the files that it has loaded itself.
  if (env.NODE_DISABLE_COMPILE_CACHE || process.sourceMapsEnabled) return false;
  // In a test runner's sandbox, the library must use the sandbox's Object, Error and Date.
  return !isSandbox;
}
