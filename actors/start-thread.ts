/**
 * Starts the log's worker threads, and locates their entry modules.
 *
 * By default, Node runs the modules named by `--import` and `--require` (on the command line or in
 * NODE_OPTIONS) in every worker. This module removes those options. Otherwise a preloaded application
 * server, for example, would try to listen on its port a second time.
 */

import { closeSync, openSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { devNull } from 'node:os';
import { extname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker, type WorkerOptions } from 'node:worker_threads';
import { TangoError } from '../common/tango-error.ts';

/** Matches the options that load application code, and `--input-type`, which is invalid for an entry file. */
const APPLICATION_OPTION =
  /^(?:-r|--require|--import|--loader|--experimental[-_]loader|--input[-_]type)(?:=|$)/;
/** Matches the loaders of Yarn Plug'n'Play, which the log's threads need in order to resolve modules. */
const PNP_LOADER = /\.pnp\.(?:cjs|loader\.mjs)$/;

/** The cached Node options for the log's threads. */
let execArgv: string[] | undefined;

let isStartedByLibrary = false;

/** Called by the entry modules of actor threads and pool threads, BEFORE they open a file. */
export function markLibraryThread(): void {
  isStartedByLibrary = true;
}

/** Returns true if tangolog has started the calling thread, and so has chosen its Worker options. */
export function isLibraryThread(): boolean {
  return isStartedByLibrary;
}

/** Like `new Worker()`, with filtered options. Throws ERR_UNSUPPORTED if Node forbids threads. */
export function startThread(entry: URL, options: WorkerOptions): Worker {
  const { NODE_OPTIONS = '', ...env } = process.env;
  execArgv ??= withoutApplicationOptions([...splitOptions(NODE_OPTIONS), ...process.execArgv]);
  try {
    return new Worker(entry, { ...options, env, execArgv: [...execArgv, ...cwdFallback()] });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (code === 'ERR_ACCESS_DENIED') throw unsupported('is not permitted to start them', error);
    if (code !== 'ERR_WORKER_INVALID_EXEC_ARGV') throw error;
    // Workers inherit process-wide options and reject them in execArgv. Drop those that the error lists.
    const accepted = execArgv.filter((one) => !message.includes(one));
    if (accepted.length === execArgv.length) throw error;
    execArgv = accepted;
    return startThread(entry, options);
  }
}

/** Returns the option that lets a thread start if the working directory was deleted, or [] if it exists. */
function cwdFallback(): string[] {
  try {
    // Do not use process.cwd(): it may return the cached path of a directory that has been deleted, and
    // perhaps recreated.
    realpathSync.native('.');
    return [];
  } catch {
    return [`--require=${fileURLToPath(commonJsEntry('actors/cwd-fallback'))}`];
  }
}

/** Creates the error for a process that cannot run a log. `what` describes the restriction. */
function unsupported(what: string, cause: unknown): TangoError {
  const text = `a log needs worker threads, but this process ${what}`;
  return new TangoError('ERR_UNSUPPORTED', `${text}: ${(cause as Error).message}`, { cause });
}

/** Splits NODE_OPTIONS into arguments, following Node's quoting rules. */
function splitOptions(text: string): string[] {
  const words = text.match(/(?:[^ "]|"(?:\\.|[^"\\])*")+/g) ?? [];
  const unescaped = (_: string, quoted: string): string => quoted.replace(/\\(.)/g, '$1');
  return words.map((word) => word.replace(/"((?:\\.|[^"\\])*)"/g, unescaped));
}

function withoutApplicationOptions(words: readonly string[]): string[] {
  return words.filter((word, i) => {
    const before = words[i - 1] ?? '';
    const isOption = APPLICATION_OPTION.test(word);
    const isValue = APPLICATION_OPTION.test(before) && !before.includes('=');
    const value = isOption && !word.includes('=') ? words[i + 1] : word;
    return !(isOption || isValue) || PNP_LOADER.test(value);
  });
}

/** This module's URL. It is undefined if a bundler has converted the module to CommonJS. */
const MODULE_URL: string | undefined = import.meta.url;

/** The hash of the bundle that contains this module (tools/build/join.ts), or '' outside the bundle. */
export const BUILD = /\/joined\/(\w+)\/bundle\/[^/]+$/.exec(MODULE_URL ?? '')?.[1] ?? '';

/**
 * Returns the URL of a thread's entry module, such as `runtime/log-worker`. It relies on this module being
 * one folder below the root in the sources, in dist and in the package's own bundle. Throws ERR_UNSUPPORTED
 * in an application's CommonJS bundle. For file tracers, the module must be listed in traced-files.cts.
 */
export function threadEntry(name: string): URL {
  if (MODULE_URL === undefined) throw bundledError();
  return new URL(`../${name}${extname(fileURLToPath(MODULE_URL))}`, MODULE_URL);
}

/** Like threadEntry(), for a CommonJS file: `.cts` in the sources and `.cjs` in dist. */
function commonJsEntry(name: string): string {
  return threadEntry(name).href.replace(/\.(\w+)$/, '.c$1');
}

const packages = new Map<string, unknown>();

/**
 * Loads a CommonJS package with require(). An import would first parse the whole package, which takes
 * longer than running it. Bundlers also cannot see this call, so bundling succeeds and the application gets
 * bundledError() at run time. For file tracers, every `name` must also be listed in traced-files.cts.
 * It throws descriptorShortage() while the process has no file descriptor, and works again afterwards.
 * @param main The package's main file, if `name` is not a file.
 */
export function requirePackage(name: string, main?: string): unknown {
  if (MODULE_URL === undefined) throw bundledError();
  if (packages.has(name)) return packages.get(name);
  // If Node once fails to read a package.json, it treats the file as missing until the thread exits.
  const shortage = descriptorShortage();
  if (shortage !== undefined) throw shortage;
  try {
    packages.set(name, createRequire(MODULE_URL)(name));
  } catch (cause) {
    if (!isMissingModule(cause)) throw descriptorShortage(cause) ?? cause;
    if (main === undefined) throw bundledError(cause);
    // Another thread may have used the last descriptor after the check.
    packages.set(name, requirePackage(`${name}/${main}`));
  }
  return packages.get(name);
}

/** Returns the path of a file that its package does not export, relative to a module that it does export. */
export function pathBeside(name: string, path: string): string {
  return join(createRequire(MODULE_URL!).resolve(name), '..', path);
}

// Never called. File tracers follow this import, which webpack is told to skip. As a property of a function
// that is in use, it survives the removal of unused code.
requirePackage.tracedFiles = (): Promise<unknown> =>
  import(/* webpackIgnore: true */ /* turbopackIgnore: false */ '../actors/traced-files.cts');

/** Returns ERR_UNSUPPORTED if a shortage of file descriptors has caused `cause`, or `needed` are not free. */
export function descriptorShortage(cause?: unknown, needed = 1): TangoError | undefined {
  const opened: number[] = [];
  const isShortage = (error: unknown) => ['EMFILE', 'ENFILE'].includes(Object(error).code);
  try {
    if (isShortage(cause)) throw cause;
    while (opened.length < needed) opened.push(openSync(devNull, 'r'));
    return undefined;
  } catch (error) {
    if (!isShortage(error)) return undefined;
    const text = `the process has no free file descriptor: ${Object(error).code}, too many open files`;
    return new TangoError('ERR_UNSUPPORTED', `${text}; retry, or raise ulimit -n`, {
      cause: error,
    });
  } finally {
    for (const descriptor of opened) closeSync(descriptor);
  }
}

export function isMissingModule(error: unknown): boolean {
  const { code } = (error ?? {}) as NodeJS.ErrnoException;
  return code === 'MODULE_NOT_FOUND' || code === 'ERR_MODULE_NOT_FOUND';
}

export function bundledError(cause?: unknown): TangoError {
  const text =
    'tangolog cannot find the files from which it starts its threads. Exclude the package from the ' +
    'bundle (esbuild: --external:tangolog; Next.js: serverExternalPackages) and install it next to ' +
    'the bundle. If the package was upgraded, restart the process; see docs/start/install.md';
  return new TangoError('ERR_UNSUPPORTED', text, { cause });
}
