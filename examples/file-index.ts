/**
 * An index of a directory tree: the path, size and hash of every file. A pool of threads hashes the files,
 * and a secondary index finds the duplicates. Once the map is large, all threads share one copy of it.
 *
 *     node file-index.js STORE ROOT            updates the index of ROOT, and lists the duplicates
 *     node file-index.js STORE ROOT FROM TO    renames a folder below ROOT, on disk and in the index
 *     node file-index.js                       does both with a small temporary tree
 *
 * You can kill the program at any time. The next run hashes only the files that are new or have changed.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { lstat, mkdir, mkdtemp, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, posix } from 'node:path';
import { isMainThread } from 'node:worker_threads';
import { open, type Tango } from '../index.ts';

interface FileRecord {
  readonly size: number;
  readonly modifiedMs: number;
  readonly hash: string;
}

const FILES_PER_TASK = 100;
const WAITING_TASKS_MAX = 16;
const FILES_PER_PROGRESS_LINE = 1000;

/** The task of the pool. Updates the records of some files, and returns how many files it had to hash. */
export async function indexFiles(tango: Tango, { root, paths }: { root: string; paths: string[] }) {
  const files = await openFiles(tango);
  const changed: [path: string, record: FileRecord | undefined][] = [];
  for (const path of paths) {
    const known = files.get(path);
    const record = await readRecord(join(root, path), known).catch((error) => skip(path, error));
    if (record !== known) changed.push([path, record]);
  }
  // Changes that start together share one flush of the disk.
  await Promise.all(
    changed.map(([path, record]) => (record ? files.set(path, record) : files.delete(path))),
  );
  return changed.filter(([, record]) => record).length;
}

/** Returns `known` if the file is unchanged, and undefined if it is no longer a regular file. */
async function readRecord(file: string, known?: FileRecord): Promise<FileRecord | undefined> {
  // Read the time BEFORE the content, so that the next run notices a change made during hashing.
  const stats = await lstat(file);
  if (!stats.isFile()) return undefined;
  if (known?.size === stats.size && known.modifiedMs === stats.mtimeMs) return known;
  const hash = createHash('sha256');
  for await (const chunk of createReadStream(file)) hash.update(chunk);
  return { size: stats.size, modifiedMs: stats.mtimeMs, hash: hash.digest('hex') };
}

/** Reports a file or folder that is unreadable, or has vanished since it was listed. */
function skip(path: string, error: NodeJS.ErrnoException): undefined {
  console.error(`skipped ${JSON.stringify(path)}: ${error.code}`);
  return undefined;
}

/** Yields the paths of the regular files, relative to `root`. Does not follow symbolic links. */
async function* walk(root: string, folder = ''): AsyncGenerator<string> {
  const entries = await readdir(join(root, folder), { withFileTypes: true }).catch((error) => {
    // A mistyped root must not empty the index.
    if (folder === '') throw error;
    return skip(folder, error);
  });
  for (const entry of entries ?? []) {
    if (entry.isDirectory()) yield* walk(root, `${folder}${entry.name}/`);
    else if (entry.isFile()) yield folder + entry.name;
  }
}

/** Brings the index up to date with the tree. */
async function scan(tango: Tango, root: string): Promise<void> {
  await using pool = tango.pool<{ indexFiles: typeof indexFiles }>({ module: import.meta.url });
  const found = new Set<string>();
  const tasks: Promise<void>[] = [];
  const batch: string[] = [];
  let [checked, hashed] = [0, 0];
  const runTask = async (paths: string[]) => {
    const count = await pool.run('indexFiles', { root, paths });
    hashed += count;
    checked += paths.length;
    if (checked % FILES_PER_PROGRESS_LINE < paths.length) console.log(`${checked} files checked`);
  };
  for await (const path of walk(root)) {
    found.add(path);
    if (batch.push(path) < FILES_PER_TASK) continue;
    await pool.onceBelow(WAITING_TASKS_MAX);
    tasks.push(runTask(batch.splice(0)));
  }
  await Promise.all([...tasks, runTask(batch)]);

  const files = await openFiles(tango);
  const gone = [...files.keys()].filter((path) => !found.has(path));
  await Promise.all(gone.map((path) => files.delete(path)));
  console.log(`${files.size} files in the index, ${hashed} hashed, ${gone.length} removed`);
}

function openFiles(tango: Tango) {
  return tango.sortedMap<string, FileRecord, 'hash'>('files', { indexes: { hash: 'hash' } });
}

async function listDuplicates(tango: Tango): Promise<void> {
  const files = await openFiles(tango);
  let previous: string | undefined;
  // In the order of the index, files with the same content are adjacent.
  for (const [, { hash, size }] of files.range({ index: 'hash' })) {
    if (hash === previous || size === 0) continue;
    previous = hash;
    const paths = files.find('hash', hash).map(([path]) => path);
    if (paths.length > 1) console.log(`duplicates: ${JSON.stringify(paths)}`);
  }
}

/**
 * Renames a folder. Readers of the index see all its files under the old name or all under the new name. If
 * the program dies after renaming on disk, or the transaction exceeds 16 MiB, the next scan repairs the
 * index.
 */
async function renameFolder(tango: Tango, root: string, from: string, to: string): Promise<void> {
  // The final slash makes the prefix `photos/` exclude the folder `photos-2024`.
  const [prefix, newPrefix] = [posix.join(from, '/'), posix.join(to, '/')];
  if ([prefix, newPrefix].some((folder) => /^\.{0,2}\//.test(folder)))
    throw new Error(`both folders must be relative paths below the root: from=${from}, to=${to}`);
  const files = await openFiles(tango);
  await rename(join(root, prefix), join(root, newPrefix));
  const moved = await tango.transact(() => {
    const entries = [...files.range({ prefix })];
    files.clearSync({ prefix });
    for (const [path, file] of entries) files.setSync(newPrefix + path.slice(prefix.length), file);
    return entries.length;
  });
  console.log(`${moved} files moved from ${prefix} to ${newPrefix}`);
}

async function main(directory: string, root: string, from?: string, to?: string): Promise<void> {
  await using tango = await open({ directory });
  if (from !== undefined && to !== undefined) return await renameFolder(tango, root, from, to);
  await scan(tango, root);
  await listDuplicates(tango);
}

async function demonstrate(): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'file-index-'));
  const [store, root] = [join(folder, 'store'), join(folder, 'tree')];
  await mkdir(join(root, 'drafts'), { recursive: true });
  const texts = { 'letter.txt': 'Dear Ann', 'drafts/1.txt': 'Dear', 'drafts/2.txt': 'Dear Ann' };
  for (const [path, text] of Object.entries(texts)) await writeFile(join(root, path), text);
  await main(store, root);
  await main(store, root, 'drafts', 'archive');
  await main(store, root);
  await rm(folder, { recursive: true });
}

// The threads of the pool load this file too, for its task.
if (isMainThread) {
  const args = process.argv.slice(2);
  if (args.length === 0) void demonstrate();
  else if (args.length === 2 || args.length === 4) void main(args[0], args[1], args[2], args[3]);
  else throw new Error('usage: file-index [STORE ROOT [FROM TO]]');
}
