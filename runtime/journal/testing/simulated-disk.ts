/**
 * A folder in memory for tests of the journal: what a loss of power may leave of it, calls that fail, damage.
 *
 *   const disk = new SimulatedDisk();
 *   disk.calls.fail({ code: 'EIO', call: 3 });  // the third call from now on
 *   disk.crashed(random);                       // a disk as the power may leave it
 *   disk.restarted();                           // a disk as the end of the process leaves it
 *
 * Copies share what they have in common: one of a file of some tens of KiB takes microseconds.
 */
import type { Random } from '../../../actors/testing/simulation/random.ts';
import { assert } from '../../../shared-memory/assert.ts';
import type { JournalFile, JournalFolder } from '../journal-folder.ts';
import { DiskCalls } from './disk-calls.ts';
import { type Choose, FileContents, type SectorBytes } from './file-contents.ts';

type Names = Map<string, FileContents>;

/** A file gets the name, the file that has it goes to another, or nothing has it any more. */
interface NameChange {
  readonly name: string;
  readonly created?: FileContents;
  readonly to?: string;
}

/** How much of what is unsynced reaches the disk; all or nothing is likelier than chance would have it. */
const SHARES = [0, 0.1, 0.5, 0.9, 1];

export class SimulatedDisk implements JournalFolder {
  readonly calls = new DiskCalls();
  readonly #sectorBytes: SectorBytes;
  #synced: Names = new Map();
  /** Since the folder was last synced. */
  #changes: NameChange[] = [];
  #names: Names = new Map();

  constructor(sectorBytes: SectorBytes = 512) {
    this.#sectorBytes = sectorBytes;
  }

  open(name: string): JournalFile | undefined {
    this.calls.enter('open');
    const contents = this.#names.get(name);
    return contents && new OpenFile(contents, this.calls);
  }

  create(name: string): JournalFile {
    // The old file is gone even if there is no room for the new one.
    if (this.#names.has(name)) this.#change({ name });
    this.calls.enter('create');
    const created = new FileContents(this.#sectorBytes);
    this.#change({ name, created });
    return new OpenFile(created, this.calls);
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

  /** One that fails leaves the names unsynced, and a later one may succeed. */
  sync(): void {
    this.calls.enter('syncFolder');
    this.#settleNames();
  }

  /**
   * The disk as a loss of power may leave it: of what was not synced, any sectors, sizes and names. Only the
   * changes of one name keep their order.
   */
  crashed(random: Random): SimulatedDisk {
    const share = random.pick(SHARES);
    return this.#crashed((count) => {
      if (count === 1 || !random.chance(share)) return 0;
      return count === 2 || random.chance(0.5) ? count - 1 : 1 + random.below(count - 1);
    });
  }

  /** Every disk that crashed() may return. There are crashCount() of them, some of them alike. */
  everyCrash(): Generator<SimulatedDisk> {
    const still = this.restarted();
    return everyWay((choose) => still.#crashed(choose));
  }

  crashCount(): number {
    let sum = 0;
    for (const names of everyWay((choose) => this.#crashedNames(choose))) {
      let ways = 1;
      for (const contents of names.values()) ways *= contents.crashCount();
      sum += ways;
    }
    return sum;
  }

  /** The disk after the end of the process, which loses nothing. What was unsynced still is. */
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

  /** Without a call. */
  has(name: string): boolean {
    return this.#names.has(name);
  }

  /** Without a call: the bytes that a reader would find. */
  contents(name: string): Uint8Array {
    const contents = this.#get(name);
    const bytes = new Uint8Array(contents.size);
    contents.read(bytes, 0);
    return bytes;
  }

  /** Without a call: a file with these bytes, in the place of whatever had the name. All names are synced. */
  put(name: string, bytes: Uint8Array): void {
    const created = new FileContents(this.#sectorBytes);
    created.write(bytes, 0);
    created.settle();
    this.#change({ name, created });
    this.#settleNames();
  }

  /** Damage: turns over bit 0 to 7 of the byte at `at`. All else in the file is synced. */
  flip(name: string, at: number, bit: number): void {
    this.#get(name).flip(at, bit);
  }

  /** Damage: cuts the file. What is left of it is synced. */
  truncate(name: string, size: number): void {
    this.#get(name).truncate(size);
  }

  #get(name: string): FileContents {
    const contents = this.#names.get(name);
    assert(contents !== undefined, 'there is a file of that name');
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

class OpenFile implements JournalFile {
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

  /** One that fails leaves any of it on the disk, and later ones do not make up for it. */
  sync(): void {
    this.#assertOpen();
    this.#calls.enter('sync', () => this.#contents.giveUp());
    this.#contents.sync();
  }

  /** Takes effect at once. A crash that undoes it leaves the file as a crash just before the call does. */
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
    assert(this.#isOpen, 'a file that is used is open');
  }
}

function apply(names: Names, { name, created, to }: NameChange): void {
  const contents = to === undefined ? created : names.get(name);
  names.delete(name);
  if (contents !== undefined) names.set(to ?? name, contents);
}

/** What `make` returns for every way to choose, each once. */
function* everyWay<T>(make: (choose: Choose) => T): Generator<T> {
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
