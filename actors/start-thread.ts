/**
 * Starts a thread of the log. By default Node runs in each thread what `--import` and `--require` name, in
 * the command line or in NODE_OPTIONS: an application's server would listen at the same port once more.
 */

import { realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { extname } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { TangoError } from '../common/tango-error.ts';

/** Options that load code of the application, and the type of code in the command line. */
const FOREIGN =
  /^(?:-r|--require|--import|--loader|--experimental[-_]loader|--input[-_]type)(?:=|$)/;
/** How Yarn's Plug'n'Play finds modules, also those of these threads. */
const FINDS_MODULES = /\.pnp\.(?:cjs|loader\.mjs)$/;

/** What Node was started with, as far as it concerns these threads. */
let execArgv: string[] | undefined;

/** As `new Worker`. Throws ERR_UNSUPPORTED, with the reason, where Node starts no threads. */
export function startThread(entry: URL, options: WorkerOptions): Worker {
  const { NODE_OPTIONS = '', ...env } = process.env;
  execArgv ??= withoutForeign([...wordsOf(NODE_OPTIONS), ...process.execArgv]);
  try {
    return new Worker(entry, { ...options, env, execArgv: [...execArgv, ...cwdFallback()] });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ERR_ACCESS_DENIED') throw unsupported('may start no threads', error);
    if (code !== 'ERR_WORKER_INVALID_EXEC_ARGV') throw error;
    // A thread has the options of its process, and must not be given them. Node names them.
    const fitting = execArgv.filter((one) => !message.includes(one));
    if (fitting.length === execArgv.length) throw error;
    execArgv = fitting;
    return startThread(entry, options);
  }
}

/** The option that lets a thread start after the working directory was deleted; none while it exists. */
function cwdFallback(): string[] {
  try {
    // process.cwd() may return a cached path, at which there may be a new directory.
    realpathSync.native('.');
    return [];
  } catch {
    return [`--require=${fileURLToPath(commonJsEntry('actors/cwd-fallback'))}`];
  }
}

/** This process cannot have a log; `what` it lacks. */
function unsupported(what: string, cause: unknown): TangoError {
  const text = `a log needs threads of its own, and this process ${what}`;
  return new TangoError('ERR_UNSUPPORTED', `${text}: ${(cause as Error).message}`, { cause });
}

/** The options in NODE_OPTIONS, as Node reads them. */
function wordsOf(text: string): string[] {
  const words = text.match(/(?:[^ "]|"(?:\\.|[^"\\])*")+/g) ?? [];
  const plain = (_: string, quoted: string): string => quoted.replace(/\\(.)/g, '$1');
  return words.map((word) => word.replace(/"((?:\\.|[^"\\])*)"/g, plain));
}

function withoutForeign(words: readonly string[]): string[] {
  return words.filter((word, i) => {
    const before = words[i - 1] ?? '';
    const isOption = FOREIGN.test(word);
    const isValue = FOREIGN.test(before) && !before.includes('=');
    const value = isOption && !word.includes('=') ? words[i + 1] : word;
    return !(isOption || isValue) || FINDS_MODULES.test(value);
  });
}

/** Bundlers leave it undefined where they make CommonJS. */
const HERE: string | undefined = import.meta.url;

/**
 * The file from which a thread starts, such as `runtime/log-worker`. In source, in dist, and where the build
 * has joined it with others, this module is one folder below the root. ERR_UNSUPPORTED in a user's bundle.
 */
export function threadEntry(name: string): URL {
  if (HERE === undefined) throw bundledError();
  return new URL(`../${name}${extname(fileURLToPath(HERE))}`, HERE);
}

/** As threadEntry, for a CommonJS file: `.cts` in source, `.cjs` in dist. */
export function commonJsEntry(name: string): string {
  return threadEntry(name).href.replace(/\.(\w+)$/, '.c$1');
}

/**
 * A CommonJS package. Node would parse all of it before an import, which takes longer than to run it.
 * Bundlers do not see what is loaded here, so they fail on none of it, and the program is told what to do.
 */
export function requirePackage(name: string): unknown {
  if (HERE === undefined) throw bundledError();
  try {
    return createRequire(HERE)(name);
  } catch (cause) {
    throw isMissingModule(cause) ? bundledError(cause) : cause;
  }
}

export function isMissingModule(error: unknown): boolean {
  const { code } = (error ?? {}) as NodeJS.ErrnoException;
  return code === 'MODULE_NOT_FOUND' || code === 'ERR_MODULE_NOT_FOUND';
}

export function bundledError(cause?: unknown): TangoError {
  const text =
    'tangolog starts threads from files of its own, which are not here: leave the package out of the ' +
    'bundle (esbuild: --external:tangolog; Next.js: serverExternalPackages, and for a standalone ' +
    'server outputFileTracingIncludes) and install it beside, see docs/start/install.md';
  return new TangoError('ERR_UNSUPPORTED', text, { cause });
}
