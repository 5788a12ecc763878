/** The output of an export: standard output, or a file that appears atomically when it is complete. */
import { once } from 'node:events';
import { existsSync, realpathSync, rmSync, statSync } from 'node:fs';
import { type FileHandle, open, rename, rm } from 'node:fs/promises';
import { basename, dirname, join, resolve, sep } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { SIGNALS } from '../interrupts.ts';
import { UsageError } from '../text/option-values.ts';

type Write = (piece: string | Uint8Array) => Promise<void>;
type Producer<T> = (write: Write) => Promise<T>;

/** Calls `produce` with a write function. A regular file appears only if `produce` succeeds. */
type Target = <T>(produce: Producer<T>) => Promise<T>;

/**
 * Returns the target of an export. Throws UsageError if the file is inside the store's directory.
 *
 * @param directory The store's directory.
 * @param file The output file, or undefined for standard output.
 * @param isZipped Whether to compress even if the file name does not end in .gz.
 */
export function exportTarget(directory: string, file?: string, isZipped = false): Target {
  if (file === undefined)
    return (produce) => (isZipped ? withGzip(writeToStdout, produce) : produce(writeToStdout));
  const path = existsSync(file) ? realpathSync(file) : resolve(file);
  const storePath = existsSync(directory) ? realpathSync(directory) : resolve(directory);
  const folder = existsSync(dirname(path)) ? realpathSync(dirname(path)) : dirname(path);
  if (`${folder}${sep}`.startsWith(`${storePath}${sep}`)) {
    throw new UsageError(`the file must be outside the store's directory: file=${file}`);
  }
  // A pipe or a device cannot be replaced by renaming, so it is written directly.
  const isSpecial = existsSync(path) && !statSync(path).isFile();
  const toPath = isSpecial ? toFile : replaceAtomically;
  const isGzip = isZipped || /\.gz$/i.test(path);
  return (produce) =>
    toPath(path, file, (write) => (isGzip ? withGzip(write, produce) : produce(write)));
}

/** Returns the message of a system error without the system call and path. */
export function reasonOf(error: unknown): string {
  return (error as Error).message.replace(/, \w+(?: '.*')?$/s, '');
}

async function writeToStdout(piece: string | Uint8Array): Promise<void> {
  if (!process.stdout.write(piece)) await once(process.stdout, 'drain');
}

/** Calls `produce` with a write function that compresses its input and passes the result to `write`. */
async function withGzip<T>(write: Write, produce: Producer<T>): Promise<T> {
  const gzip = createGzip();
  const written = pipeline(gzip, async (pieces: AsyncIterable<Uint8Array>) => {
    for await (const piece of pieces) await write(piece);
  });
  // Prevents an unhandled rejection if `produce` fails before the promise is awaited below.
  written.catch(() => {});
  try {
    const result = await produce(async (piece) => {
      // After a failed write, 'drain' never fires.
      if (!gzip.write(piece)) await Promise.race([once(gzip, 'drain'), written]);
    });
    gzip.end();
    await written;
    return result;
  } finally {
    gzip.destroy();
  }
}

/** Writes a temporary file and renames it to `path`. `name` is the file name for error messages. */
async function replaceAtomically<T>(path: string, name: string, produce: Producer<T>): Promise<T> {
  const unfinished = join(dirname(path), `.${basename(path)}.${process.pid}.unfinished`);
  const onSignal = (signal: NodeJS.Signals): void => {
    rmSync(unfinished, { force: true });
    // Resend the signal, which now has its default effect.
    process.kill(process.pid, signal);
  };
  for (const signal of SIGNALS) process.once(signal, onSignal);
  try {
    const result = await toFile(unfinished, name, produce);
    await rename(unfinished, path);
    return result;
  } finally {
    for (const signal of SIGNALS) process.off(signal, onSignal);
    await rm(unfinished, { force: true });
  }
}

async function toFile<T>(path: string, name: string, produce: Producer<T>): Promise<T> {
  const describeFailure = (error: unknown): string =>
    `the file cannot be written: file=${name}: ${reasonOf(error)}`;
  const file: FileHandle = await open(path, 'w').catch((error) => {
    throw new UsageError(describeFailure(error));
  });
  try {
    const result = await produce((piece) =>
      file.appendFile(piece).catch((error) => {
        throw new Error(describeFailure(error));
      }),
    );
    // Sync BEFORE the file replaces an older export.
    if ((await file.stat()).isFile()) await file.sync();
    return result;
  } finally {
    await file.close();
  }
}
