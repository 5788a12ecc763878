/**
 * Intercepts the async calls on the directory of an incremental backup. A test can delay them, or make them
 * fail. The successful calls are repeated on a simulated disk, which gives the states after a power failure.
 */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { basename, dirname, join, relative } from 'node:path';
import type { Random } from '../../../actors/simulation/random.ts';
import type { OpenFile } from '../../../runtime/store/files/file-system.ts';
import { SimulatedDisk } from '../../../runtime/store/testing/simulated-disk.ts';
import { temporaryDirectory } from '../../../shared-memory/testing/fixtures.ts';

type Calls = Record<string, (...args: unknown[]) => unknown>;
/** The contents of the files, by their path below the backup's directory. */
export type Image = Map<string, Uint8Array>;

const PATH_CALLS = ['mkdir', 'open', 'readdir', 'rename', 'stat', 'unlink'];
const HANDLE_CALLS = ['chmod', 'chown', 'close', 'datasync', 'read', 'stat', 'sync', 'writeFile'];

export class WatchedTarget implements Disposable {
  readonly #root = temporaryDirectory();
  /** The directory for `backup()`. Neither it nor its parent has been synced at first. */
  readonly path = join(this.#root, 'backups', 'shop');
  /** Runs before each async call, which fails if this throws. */
  before: (call: string) => unknown = () => {};
  /** The blocking calls on the target that were made while `isWatchingBlockingCalls` was set. */
  readonly blockingCalls: string[] = [];
  isWatchingBlockingCalls = false;
  readonly #disk = new SimulatedDisk();
  readonly #paths = new Set<string>();
  /** The folders whose parent has not been synced since their creation. */
  readonly #unsynced = new Set<string>();
  readonly #descriptors = new Set<unknown>();
  readonly #undo: (() => void)[] = [];

  constructor() {
    fs.mkdirSync(this.path, { recursive: true });
    for (const path of [this.path, dirname(this.path)]) this.#unsynced.add(path);
    for (const name of PATH_CALLS)
      this.#replace(fs.promises, name, async (call, args) => {
        if (!this.#isTarget(args[0])) return call();
        await this.before(name);
        return this.#repeat(name, args as string[], await call());
      });
    for (const name of Object.keys(fs).filter((one) => one.endsWith('Sync')))
      this.#replace(fs, name, (call, [first]) => {
        const isTarget = this.#isTarget(first) || this.#descriptors.has(first);
        if (isTarget && this.isWatchingBlockingCalls) this.blockingCalls.push(name);
        return call();
      });
    syncBuiltinESMExports();
  }

  /** Stalls the next call of this name. Resolves once it has begun, to a function that lets it continue. */
  stall(name: string): Promise<() => void> {
    return new Promise((onStall) => {
      this.before = (call) =>
        call === name &&
        new Promise<void>((resume) => {
          this.before = () => {};
          onStall(resume);
        });
    });
  }

  /** Returns a state after a power failure. Without `random`, nothing that is unsynced survives. */
  crashed(random?: Random): Image {
    const disk = random ? this.#disk.crashed(random) : this.#disk.everyCrash().next().value;
    const paths = this.#unsynced.size > 0 ? [] : [...this.#paths].filter((path) => disk.has(path));
    return new Map(paths.sort().map((path) => [relative(this.path, path), disk.contents(path)]));
  }

  [Symbol.dispose](): void {
    for (const undo of this.#undo) undo();
    syncBuiltinESMExports();
  }

  #isTarget(path: unknown): boolean {
    return typeof path === 'string' && path.startsWith(this.#root);
  }

  #replace(object: object, name: string, by: (call: () => unknown, args: unknown[]) => unknown) {
    const calls = object as Calls;
    const original = calls[name];
    if (typeof original !== 'function') return;
    const replacement = (...args: unknown[]) => by(() => original.apply(object, args), args);
    calls[name] = Object.assign(replacement, original);
    this.#undo.push(() => (calls[name] = original));
  }

  #repeat(name: string, [path, second]: string[], result: unknown): unknown {
    if (name === 'mkdir') this.#unsynced.add(path);
    if (name === 'unlink') this.#disk.remove(path);
    if (name === 'rename') this.#disk.rename(path, second);
    if (name === 'rename' || second === 'wx') this.#paths.add(name === 'rename' ? second : path);
    if (name === 'open') {
      const file = second === 'wx' ? this.#disk.create(path) : undefined;
      this.#watchHandle(result as fs.promises.FileHandle, path, file);
    }
    return result;
  }

  #watchHandle(handle: fs.promises.FileHandle, path: string, file: OpenFile | undefined): void {
    const { fd } = handle;
    this.#descriptors.add(fd);
    for (const name of HANDLE_CALLS)
      this.#replace(handle, name, async (call, [bytes]) => {
        if (handle.fd < 0) return call();
        try {
          await this.before(name);
        } finally {
          // The system closes a descriptor even if the call fails.
          if (name === 'close' && this.#descriptors.delete(fd)) await call();
        }
        const result = await call();
        if (name === 'writeFile') file?.write(bytes as Uint8Array, file.size());
        if (name === 'datasync') file?.sync();
        if (name === 'sync') this.#synced(path);
        return result;
      });
  }

  #synced(folder: string): void {
    for (const path of this.#unsynced) if (dirname(path) === folder) this.#unsynced.delete(path);
    if (basename(folder).startsWith('log-')) this.#disk.sync();
  }
}

/** Writes an image to a new directory, and returns its path. */
export function writeImage(image: Image): string {
  const directory = temporaryDirectory();
  for (const [path, bytes] of image) {
    fs.mkdirSync(dirname(join(directory, path)), { recursive: true });
    fs.writeFileSync(join(directory, path), bytes);
  }
  return directory;
}

export function systemError(code: string): Error {
  return Object.assign(new Error(`${code}: simulated`), { code });
}
