/** The input of an import: a file or standard input, optionally compressed. */
import { type FileHandle, open } from 'node:fs/promises';
import { pipeline, type Readable } from 'node:stream';
import { constants, createGunzip } from 'node:zlib';
import { TangoError } from '../../common/tango-error.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { reasonOf } from './export-target.ts';

/** The first bytes of every gzip stream. */
const GZIP = [0x1f, 0x8b];

/**
 * Opens the file, or returns standard input if `file` is undefined. Throws UsageError if the file cannot be
 * read.
 */
export async function openInput(file: string | undefined): Promise<Readable> {
  if (file === undefined) return process.stdin;
  let opened: FileHandle | undefined;
  try {
    opened = await open(file);
    if ((await opened.stat()).isDirectory()) throw new Error('it is a directory');
    return opened.createReadStream();
  } catch (error) {
    await opened?.close();
    throw new UsageError(`the file cannot be read: file=${file}: ${reasonOf(error)}`);
  }
}

/**
 * Decompresses the source if it is gzipped, and otherwise passes it through.
 *
 * @param isPartial Whether to tolerate a truncated gzip stream. Undefined if `--partial` does not apply.
 */
export async function* unzipped(
  source: AsyncIterable<Uint8Array>,
  isPartial?: boolean,
): AsyncGenerator<Uint8Array> {
  const { first, all } = await peek(source, GZIP.length);
  if (!GZIP.every((byte, i) => first[i] === byte)) return yield* all;
  const gunzip = createGunzip(isPartial ? { finishFlush: constants.Z_SYNC_FLUSH } : {});
  // Pipeline errors surface through the iteration below.
  pipeline(all, gunzip, () => {});
  try {
    yield* gunzip;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    if (!code?.startsWith('Z_')) throw error;
    const text = `the compressed input is damaged or truncated: ${message}`;
    const remedy = isPartial === undefined ? '' : '; --partial imports what is there';
    throw new TangoError('ERR_INVALID_ARGUMENT', text + remedy);
  }
}

/**
 * Reads ahead at least `count` bytes, if available. Returns them as `first`, and the complete input,
 * including `first`, as `all`.
 */
export async function peek(
  source: AsyncIterable<Uint8Array>,
  count: number,
): Promise<{ readonly first: Uint8Array; readonly all: AsyncIterable<Uint8Array> }> {
  const pieces = source[Symbol.asyncIterator]();
  let first: Uint8Array = new Uint8Array(0);
  for (let next = await pieces.next(); !next.done; next = await pieces.next()) {
    first = first.length === 0 ? next.value : Buffer.concat([first, next.value]);
    if (first.length >= count) break;
  }
  const all = async function* (): AsyncGenerator<Uint8Array> {
    yield first;
    for (let next = await pieces.next(); !next.done; next = await pieces.next()) yield next.value;
  };
  return { first, all: all() };
}
