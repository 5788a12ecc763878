/** The output of an export: an inherited descriptor, or a file that appears atomically once complete. */
import { once } from 'node:events';
import { existsSync, fstatSync, fsyncSync, renameSync, rmSync, statSync } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import { descriptorAt, writeTo } from '../../common/descriptors.ts';
import { SIGNALS } from '../../common/interrupts.ts';
import { randomHex } from '../../common/random.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { retryWhileBusy } from '../../runtime/store/files/busy-files.ts';
import { DiskFolder } from '../../runtime/store/files/disk-folder.ts';
import {
  copyOwnership,
  type Ownership,
  ownershipOfCopy,
  ownershipOfReplaced,
  PRIVATE_MODE,
} from '../../runtime/store/files/file-ownership.ts';
import { STORE_NAME } from '../../runtime/store/files/file-system.ts';
import { isStoreFile } from '../../runtime/store/read-only-store.ts';
import { isWithin, realPathOf } from './folder-paths.ts';

type Write = (piece: string | Uint8Array) => Promise<void>;
type Producer<T> = (write: Write) => Promise<T>;

/** Calls `produce` with a write function. A regular file appears only if `produce` succeeds. */
type Target = <T>(produce: Producer<T>) => Promise<T>;

/** Matches a named pipe or the null device of Windows. Even stat() would connect to a pipe. */
const WINDOWS_DEVICE = /^\\\\\.\\(?:pipe\\|nul$)/i;

/**
 * Returns the target of an export. Throws UsageError if the file is inside the store's directory.
 *
 * @param directory The store's directory.
 * @param file The output file, or undefined for standard output.
 * @param isZipped Whether to compress even if the file name does not end in .gz.
 */
export function exportTarget(directory: string, file?: string, isZipped = false): Target {
  if (file === undefined && isStoreFile('/dev/stdout')) file = '/dev/stdout';
  if (file === undefined)
    return (produce) => toDescriptor(1, '-', (write) => withGzip(isZipped, produce, write));
  const descriptor = descriptorAt(file);
  const isDevice = WINDOWS_DEVICE.test(file);
  const isNameless = descriptor !== undefined && fstatSync(descriptor).nlink === 0;
  const path = isDevice || isNameless ? file : realPathOf(file);
  if (!isDevice && isWithin(dirname(path), directory))
    throw new UsageError(`the file must be outside the store's directory: file=${file}`);
  // A pipe or a device cannot be replaced by renaming, so it is written directly.
  const isSpecial = isDevice || (existsSync(path) && !statSync(path).isFile());
  const toPath = isSpecial ? toFile : replaceAtomically;
  const log = join(directory, STORE_NAME);
  if (!isSpecial && (path === realPathOf(log) || isStoreFile(path)))
    throw new UsageError(`the file holds a store: file=${file}; choose another name`);
  const ownership = isSpecial ? undefined : ownershipOfExport(path, log);
  const isGzip = isZipped || /\.gz$/i.test(path);
  return descriptor === undefined
    ? (produce) => toPath(path, file, (write) => withGzip(isGzip, produce, write), ownership)
    : (produce) => toDescriptor(descriptor, file, (write) => withGzip(isGzip, produce, write));
}

/** A file that is replaced passes on its owner. No export is more readable than the store's file. */
function ownershipOfExport(path: string, log: string): Ownership | undefined {
  const copy = ownershipOfCopy(log, path);
  return existsSync(path) ? ownershipOfReplaced(statSync(path), copy) : copy;
}

/** Returns the message of a system error without the system call and path. */
export function reasonOf(error: unknown): string {
  return (error as Error).message.replace(/, \w+(?: '.*')?$/s, '');
}

async function toDescriptor<T>(descriptor: number, name: string, produce: Producer<T>): Promise<T> {
  const result = await produce((piece) => writeTo(descriptor, piece).catch(failure(name)));
  // A network file system may report a full disk only now.
  if (process.platform !== 'win32' && fstatSync(descriptor).isFile()) fsyncSync(descriptor);
  return result;
}

/** If `isGzip`, compresses what `produce` writes before it reaches `write`. */
async function withGzip<T>(isGzip: boolean, produce: Producer<T>, write: Write): Promise<T> {
  if (!isGzip) return await produce(write);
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
async function replaceAtomically<T>(
  path: string,
  name: string,
  produce: Producer<T>,
  ownership?: Ownership,
): Promise<T> {
  // A pid is not unique among containers.
  const unfinished = join(dirname(path), `.export.${randomHex(8)}.unfinished`);
  const onSignal = (signal: NodeJS.Signals): void => {
    rmSync(unfinished, { force: true });
    // Resend the signal, which now has its default effect. Windows cannot send SIGHUP.
    process.kill(process.pid, process.platform === 'win32' ? 'SIGTERM' : signal);
    // Process 1 of a container ignores that signal.
    process.exit(1);
  };
  for (const signal of SIGNALS) process.once(signal, onSignal);
  try {
    const result = await toFile(unfinished, name, produce, ownership);
    install(unfinished, path, name);
    return result;
  } finally {
    for (const signal of SIGNALS) process.off(signal, onSignal);
    await rm(unfinished).catch(() => {});
  }
}

/** Renames the finished file, and makes its new name durable. */
function install(unfinished: string, path: string, name: string): void {
  try {
    retryWhileBusy(() => renameSync(unfinished, path));
    new DiskFolder(dirname(path)).sync();
  } catch (error) {
    // A folder that may be written but not read cannot be opened for syncing.
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (code !== 'EACCES' || syscall !== 'open') failure(name)(error);
  }
}

/** Returns a function that throws a system error again, with the name of the file. */
function failure(name: string, Class: new (text: string) => Error = Error) {
  return (error: unknown): never => {
    // A file that is mounted by itself, or is in a read-only folder, may still be writable.
    const isFixed = /^E(?:BUSY|ROFS|ACCES|PERM):/.test(reasonOf(error)) && existsSync(name);
    const remedy = isFixed ? '; if it cannot be replaced, export to - and redirect the output' : '';
    throw new Class(`the file cannot be written: file=${name}: ${reasonOf(error)}${remedy}`);
  };
}

async function toFile<T>(
  path: string,
  name: string,
  produce: Producer<T>,
  ownership?: Ownership,
): Promise<T> {
  const file = await open(path, 'w', PRIVATE_MODE).catch(failure(name, UsageError));
  try {
    if (ownership !== undefined) copyOwnership(file.fd, ownership);
    const result = await produce((piece) => file.appendFile(piece).catch(failure(name)));
    // Sync BEFORE the file replaces an older export.
    if ((await file.stat()).isFile()) await file.sync();
    return result;
  } finally {
    await file.close();
  }
}
