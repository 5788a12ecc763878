/**
 * One simulated file: its synced sectors, overlaid by the unsynced sectors in the page cache. Sectors are
 * immutable, so copies of a file can share them.
 */
import { assert } from '../../../shared-memory/assert.ts';

/** Chooses which of `count` states survives a crash. 0 is the synced state, and higher numbers are newer. */
export type Choose = (count: number) => number;

/** The unit of atomic writes: a sector, or a page on a disk that writes whole pages. */
export type SectorBytes = 512 | 4096;

/** Shared buffers for the sectors that were never written. */
const ZEROS = { 512: new Uint8Array(512), 4096: new Uint8Array(4096) };

interface Unsynced {
  /** The sector's versions since its last sync, oldest first. The kernel may write back any of them. */
  readonly versions: Uint8Array[];
  /** True after a failed sync. Later syncs skip the sector. */
  isGivenUp: boolean;
}

export class FileContents {
  readonly #sectorBytes: SectorBytes;
  /** The durable sectors. */
  #synced: Uint8Array[] = [];
  #unsynced = new Map<number, Unsynced>();
  /** The size at the last sync, followed by every later size. */
  #sizes = [0];

  constructor(sectorBytes: SectorBytes) {
    this.#sectorBytes = sectorBytes;
  }

  get size(): number {
    return this.#sizes[this.#sizes.length - 1];
  }

  read(bytes: Uint8Array, at: number): number {
    assertOffset(at);
    const length = Math.max(0, Math.min(bytes.length, this.size - at));
    for (let done = 0; done < length;) {
      const from = (at + done) % this.#sectorBytes;
      const count = Math.min(this.#sectorBytes - from, length - done);
      const sector = this.#newest((at + done - from) / this.#sectorBytes);
      bytes.set(count === this.#sectorBytes ? sector : sector.subarray(from, from + count), done);
      done += count;
    }
    return length;
  }

  /** Writes one sector at a time, so a crash can leave the file at any intermediate size. */
  write(bytes: Uint8Array, at: number): void {
    assertOffset(at);
    for (let done = 0; done < bytes.length;) {
      const from = (at + done) % this.#sectorBytes;
      const count = Math.min(this.#sectorBytes - from, bytes.length - done);
      const index = (at + done - from) / this.#sectorBytes;
      const sector = new Uint8Array(this.#newest(index));
      sector.set(bytes.subarray(done, done + count), from);
      const unsynced = this.#unsynced.get(index);
      if (unsynced === undefined) {
        this.#unsynced.set(index, { versions: [sector], isGivenUp: false });
      } else {
        unsynced.versions.push(sector);
        unsynced.isGivenUp = false;
      }
      done += count;
      if (at + done > this.size) this.#sizes.push(at + done);
    }
  }

  sync(): void {
    for (const [index, { versions, isGivenUp }] of this.#unsynced) {
      if (isGivenUp) continue;
      this.#store(index, versions[versions.length - 1]);
      this.#unsynced.delete(index);
    }
    this.#sizes = [this.size];
  }

  /** Simulates a failed sync. Linux marks the sectors as clean, so only rewriting them makes them durable. */
  giveUp(): void {
    for (const unsynced of this.#unsynced.values()) unsynced.isGivenUp = true;
  }

  copy(): FileContents {
    const copy = new FileContents(this.#sectorBytes);
    copy.#synced = this.#synced.slice();
    copy.#sizes = this.#sizes.slice();
    for (const [index, { versions, isGivenUp }] of this.#unsynced) {
      copy.#unsynced.set(index, { versions: versions.slice(), isGivenUp });
    }
    return copy;
  }

  /** Returns a possible state after a crash, fully synced. */
  crashed(choose: Choose): FileContents {
    const image = new FileContents(this.#sectorBytes);
    image.#synced = this.#synced.slice();
    const size = this.#sizes[choose(this.#sizes.length)];
    for (const [index, { versions }] of this.#unsynced) {
      if (index * this.#sectorBytes >= size) continue;
      const chosen = choose(versions.length + 1);
      if (chosen > 0) image.#store(index, versions[chosen - 1]);
    }
    image.#sizes = [size];
    if (size < this.size) image.#clearEnd();
    return image;
  }

  /** Returns the number of different choices that crashed() can make. */
  crashCount(): number {
    let sum = 0;
    for (const size of this.#sizes) {
      let ways = 1;
      for (const [index, { versions }] of this.#unsynced) {
        if (index * this.#sectorBytes < size) ways *= versions.length + 1;
      }
      sum += ways;
    }
    return sum;
  }

  /** Flips one bit, both on disk and in the cache. */
  flip(at: number, bit: number): void {
    assert(at < this.size, 'the byte to damage must exist');
    const byte = new Uint8Array(1);
    this.read(byte, at);
    byte[0] ^= 1 << bit;
    this.write(byte, at);
    this.settle();
  }

  /** Truncates the file, both on disk and in the cache. */
  truncate(size: number): void {
    assert(size <= this.size, 'there must be bytes to cut off');
    this.settle();
    this.#sizes = [size];
    this.#synced.length = Math.min(this.#synced.length, Math.ceil(size / this.#sectorBytes));
    this.#clearEnd();
  }

  /** Like truncate(), but whole unsynced sectors below `size` stay unsynced. */
  cut(size: number): void {
    const retained = [...this.#unsynced].filter(
      ([index]) => (index + 1) * this.#sectorBytes <= size,
    );
    for (const [index] of retained) this.#unsynced.delete(index);
    this.truncate(size);
    this.#unsynced = new Map(retained);
  }

  /** Makes all cached sectors durable, including the sectors that a failed sync did not write. */
  settle(): void {
    for (const unsynced of this.#unsynced.values()) unsynced.isGivenUp = false;
    this.sync();
  }

  #newest(index: number): Uint8Array {
    const versions = this.#unsynced.get(index)?.versions;
    return versions?.[versions.length - 1] ?? this.#synced[index] ?? ZEROS[this.#sectorBytes];
  }

  #store(index: number, sector: Uint8Array): void {
    while (this.#synced.length < index) this.#synced.push(ZEROS[this.#sectorBytes]);
    this.#synced[index] = sector;
  }

  /** Zeroes the rest of the last sector, because a file that grows again must read as zeros there. */
  #clearEnd(): void {
    const used = this.size % this.#sectorBytes;
    const index = (this.size - used) / this.#sectorBytes;
    if (used > 0 && index < this.#synced.length) {
      this.#synced[index] = new Uint8Array(this.#synced[index]).fill(0, used);
    }
  }
}

function assertOffset(at: number): void {
  assert(Number.isSafeInteger(at) && at >= 0, 'a file offset must be a non-negative safe integer');
}
