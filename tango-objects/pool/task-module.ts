/** Loads a pool's task module and finds its tasks. It accepts the same kinds of module as piscina. */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { types } from 'node:util';
import { nearestWord, show } from '../../common/arguments.ts';
import { TangoError } from '../../common/tango-error.ts';

type Exports = Readonly<Record<string, unknown>>;
type Task = (tango: unknown, input: unknown) => unknown;

/** The errors of import() for a module that needs the path resolution or the hooks of require(). */
const NEEDS_REQUIRE: ReadonlySet<unknown> = new Set([
  'ERR_MODULE_NOT_FOUND',
  'ERR_UNKNOWN_FILE_EXTENSION',
  'ERR_UNSUPPORTED_DIR_IMPORT',
  'ERR_UNSUPPORTED_NODE_MODULES_TYPE_STRIPPING',
]);

export class LoadedTasks {
  readonly #url: string;
  /** The objects whose own properties are the module's exports, in the order of precedence. */
  readonly #sources: readonly Exports[];

  private constructor(url: string, namespace: Exports) {
    this.#url = url;
    // The default export of a CommonJS module is `module.exports`. Node finds only some of its names.
    this.#sources = [namespace, Object(namespace.default)];
    // A rejected export must fail its task, and not kill the thread.
    for (const [, value] of this.#exports()) if (types.isPromise(value)) value.catch(() => {});
  }

  /** Waits for `imported`, the result of import(url), and falls back to require(). */
  static async load(url: string, imported: Promise<Exports>): Promise<LoadedTasks> {
    return new LoadedTasks(url, await imported.catch((cause) => requireInstead(url, cause)));
  }

  /** Resolves to the function that is exported as `name`, directly or through a promise. */
  async find(name: string): Promise<Task> {
    try {
      for (const source of this.#sources) {
        const found = Object.hasOwn(source, name) ? await source[name] : undefined;
        if (typeof found === 'function') return found as Task;
      }
    } catch (cause) {
      throw loadError(this.#url, cause);
    }
    const tasks = this.#exports().filter(
      ([key, value]) => typeof value === 'function' || (key !== name && types.isPromise(value)),
    );
    const known = [...new Set(tasks.map(([key]) => key))];
    const nearest = nearestWord(name, known);
    const hint = nearest === undefined ? '' : ` (did you mean ${nearest}?)`;
    const text = `task must be a function that the module exports (${known.join(', ')})`;
    throw new TangoError('ERR_INVALID_ARGUMENT', `${text}: task=${show(name)}${hint}`);
  }

  /** Lists the exports without calling getters. */
  #exports(): [name: string, value: unknown][] {
    return this.#sources
      .flatMap((source) => Object.entries(Object.getOwnPropertyDescriptors(source)))
      .filter(([name]) => name !== 'module.exports')
      .map(([name, { value }]) => [name, value]);
  }
}

/** Loads a module whose import has failed with `cause`. Does not rerun a module that has simply thrown. */
function requireInstead(url: string, cause: unknown): Exports {
  const mayHelp = cause instanceof SyntaxError || NEEDS_REQUIRE.has(Object(cause).code);
  if (!mayHelp || !url.startsWith('file:') || url.endsWith('.mjs')) throw loadError(url, cause);
  try {
    return { default: createRequire(url)(fileURLToPath(url)) };
  } catch (error) {
    const [reason] = String(error).split('\n');
    throw loadError(url, cause, reason === String(cause) ? '' : `; with require(): ${reason}`);
  }
}

function loadError(url: string, cause: unknown, detail = ''): TangoError {
  const isSource = Object(cause).code === 'ERR_UNKNOWN_FILE_EXTENSION';
  const advice = isSource ? ' (pass the compiled JavaScript file)' : '';
  const text = `the task module failed to load: module=${show(url)}${advice}: ${cause}${detail}`;
  return new TangoError('ERR_INVALID_ARGUMENT', text, { cause });
}
