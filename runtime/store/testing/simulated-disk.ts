/**
 * An in-memory Folder for tests. It simulates power loss, failing calls and damaged files.
 *
 *   const disk = new SimulatedDisk();
 *   disk.calls.fail({ code: 'EIO', call: 3 });  // the third call from now fails
 *   disk.crashed(random);                       // a possible state after a power loss
 *   disk.restarted();                           // the state after the process exits
 *
 * Copies share unchanged sectors, so copying a file of some tens of KiB takes microseconds.
 */
import type { Random } from '../../../actors/simulation/random.ts';
import { assert } from '../../../shared-memory/assert.ts';
import type { Folder, OpenFile } from '../files/file-system.ts';
import { DiskCalls } from './disk-calls.ts';
import { type Choose, FileContents, type SectorBytes } from './file-contents.ts';

type Names = Map<string, FileContents>;

/** A directory operation: create (`created`), rename (`to`), or remove (neither). */
interface NameChange {
  readonly name: string;
  readonly created?: FileContents;
  readonly to?: string;
}

/** The probabilities with which unsynced data survives. 0 and 1 are included to make the extremes common. */
const SHARES = [0, 0.1, 0.5, 0.9, 1];

export class SimulatedDisk implements Folder {
  readonly calls = new DiskCalls();
  readonly #sectorBytes: SectorBytes;
  #synced: Names = new Map();
  /** The directory operations since the folder was last synced. */
  #changes: NameChange[] = [];
  #names: Names = new Map();

  constructor(sectorBytes: SectorBytes = 512) {
    this.#sectorBytes = sectorBytes;
  }

  open(name: string): OpenFile | undefined {
    this.calls.enter('open');
    const contents = this.#names.get(name);
    return contents && new SimulatedFile(contents, this.calls);
  }

  create(name: string): OpenFile {
    // The old file is removed even if creating the new one fails.
    if (this.#names.has(name)) this.#change({ name });
    this.calls.enter('create');
    const created = new FileContents(this.#sectorBytes);
    this.#change({ name, created });
    return new SimulatedFile(created, this.calls);
  }

  rename(from: string, to: string): void {
    this.calls.enter('rename');
    if (!this.#names.has(from)) {
      throw Object.assign(new Error(`ENOENT: simulated, rename ${from}`), { code: 'ENOENT' });
    }
    this.#change({ name: from, to });
  }

  remove(name: string): void {
    this.calls.enter('remove');
    if (this.#names.has(name)) this.#change({ name });
  }

  /** If the sync fails, the directory operations stay unsynced, and a later sync may succeed. */
  sync(): void {
    this.calls.enter('syncFolder');
    this.#settleNames();
  }

  /**
   * Returns a possible state after a power loss. Any subset of the unsynced sectors, sizes and directory
   * operations survives. Only operations on the same name keep their order.
   */
  crashed(random: Random): SimulatedDisk {
    const share = random.pick(SHARES);
    return this.#crashed((count) => {
      if (count === 1 || !random.chance(share)) return 0;
      return count === 2 || random.chance(0.5) ? count - 1 : 1 + random.below(count - 1);
    });
  }

  /** Yields every disk that crashed() can return. There are crashCount() of them, and some may be equal. */
  everyCrash(): Generator<SimulatedDisk> {
    const still = this.restarted();
    return everyChoice((choose) => still.#crashed(choose));
  }

  crashCount(): number {
    let sum = 0;
    for (const names of everyChoice((choose) => this.#crashedNames(choose))) {
      let ways = 1;
      for (const contents of names.values()) ways *= contents.crashCount();
      sum += ways;
    }
    return sum;
  }

  /** Returns the disk after the process exits. Nothing is lost, and unsynced data stays unsynced. */
  restarted(): SimulatedDisk {
    const disk = new SimulatedDisk(this.#sectorBytes);
    for (const [name, contents] of this.#synced) disk.#synced.set(name, contents.copy());
    disk.#names = new Map(disk.#synced);
    for (const change of this.#changes) {
      const { created } = change;
      disk.#change(created === undefined ? change : { ...change, created: created.copy() });
    }
    return disk;
  }

  /** Returns whether the file exists. Not counted as a disk call. */
  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** Returns the bytes that a reader would see. Not counted as a disk call. */
  contents(name: string): Uint8Array {
    const contents = this.#get(name);
    const bytes = new Uint8Array(contents.size);
    contents.read(bytes, 0);
    return bytes;
  }

  /** Creates or replaces a file with these bytes, and syncs the folder. Not counted as a disk call. */
  put(name: string, bytes: Uint8Array): void {
    const created = new FileContents(this.#sectorBytes);
    created.write(bytes, 0);
    created.settle();
    this.#change({ name, created });
    this.#settleNames();
  }

  /** Damages a file by flipping one bit (0 to 7) of the byte at `at`. Also syncs the file. */
  flip(name: string, at: number, bit: number): void {
    this.#get(name).flip(at, bit);
  }

  /** Damages a file by truncating it. Also syncs the file. */
  truncate(name: string, size: number): void {
    this.#get(name).truncate(size);
  }

  #get(name: string): FileContents {
    const contents = this.#names.get(name);
    assert(contents !== undefined, 'the file must exist');
    return contents;
  }

  #change(change: NameChange): void {
    this.#changes.push(change);
    apply(this.#names, change);
  }

  #settleNames(): void {
    this.#changes = [];
    this.#synced = new Map(this.#names);
  }

  #crashed(choose: Choose): SimulatedDisk {
    const disk = new SimulatedDisk(this.#sectorBytes);
    for (const [name, contents] of this.#crashedNames(choose)) {
      disk.#names.set(name, contents.crashed(choose));
    }
    disk.#settleNames();
    return disk;
  }

  #crashedNames(choose: Choose): Names {
    const names = new Map(this.#synced);
    const lost = new Set<string>();
    for (const change of this.#changes) {
      const { name, to = name } = change;
      if (!lost.has(name) && !lost.has(to) && choose(2) === 1) apply(names, change);
      else lost.add(name).add(to);
    }
    return names;
  }
}

class SimulatedFile implements OpenFile {
  readonly #contents: FileContents;
  readonly #calls: DiskCalls;
  #isOpen = true;

  constructor(contents: FileContents, calls: DiskCalls) {
    this.#contents = contents;
    this.#calls = calls;
    calls.openFiles++;
  }

  size(): number {
    this.#assertOpen();
    this.#calls.enter('size');
    return this.#contents.size;
  }

  read(bytes: Uint8Array, at: number): number {
    this.#assertOpen();
    this.#calls.enter('read');
    return this.#contents.read(bytes, at);
  }

  write(bytes: Uint8Array, at: number): number {
    this.#assertOpen();
    this.#calls.enter('write');
    const { shortWrites } = this.#calls;
    const isShort = shortWrites !== undefined && bytes.length > 0;
    const count = isShort ? 1 + shortWrites.below(bytes.length) : bytes.length;
    this.#contents.write(bytes.subarray(0, count), at);
    return count;
  }

  /** After a failed sync, any subset of the writes may be on disk, and later syncs do not retry them. */
  sync(): void {
    this.#assertOpen();
    this.#calls.enter('sync', () => this.#contents.giveUp());
    this.#contents.sync();
  }

  /** Takes effect immediately. A crash that undoes it is equivalent to a crash just before the call. */
  truncate(size: number): void {
    this.#assertOpen();
    this.#calls.enter('truncate');
    this.#contents.cut(size);
  }

  /** Closes the file even if it fails. */
  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.#calls.openFiles--;
    this.#calls.enter('close');
  }

  #assertOpen(): void {
    assert(this.#isOpen, 'the file must be open');
  }
}

function apply(names: Names, { name, created, to }: NameChange): void {
  const contents = to === undefined ? created : names.get(name);
  names.delete(name);
  if (contents !== undefined) names.set(to ?? name, contents);
}

/** Yields the result of `make` for every possible sequence of choices, once each. */
function* everyChoice<T>(make: (choose: Choose) => T): Generator<T> {
  const chosen: number[] = [];
  const counts: number[] = [];
  do {
    let made = 0;
    yield make((count) => {
      counts[made] = count;
      return (chosen[made++] ??= 0);
    });
    while (chosen.length > 0 && chosen[chosen.length - 1] + 1 === counts[chosen.length - 1]) {
      chosen.pop();
    }
    if (chosen.length > 0) chosen[chosen.length - 1]++;
  } while (chosen.length > 0);
}
