/**
 * What the disk has of one file, and what the system's memory has over it. A sector is replaced and never
 * changed, so that copies of a file share all their sectors.
 */
import { assert } from '../../../shared-memory/assert.ts';

/** Which of `count` states is found after a crash: 0 is the one last synced, the others are later ones. */
export type Choose = (count: number) => number;

/** What a crash leaves whole: a sector, or a page of a disk that writes pages. */
export type SectorBytes = 512 | 4096;

/** Stand for the sectors that were never written. */
const ZEROS = { 512: new Uint8Array(512), 4096: new Uint8Array(4096) };

interface Unsynced {
  /** What the sector has been since it was last synced, oldest first: the system writes when it likes. */
  readonly versions: Uint8Array[];
  /** A sync has failed, and none will try again. */
  isGivenUp: boolean;
}

export class FileContents {
  readonly #sectorBytes: SectorBytes;
  /** The sectors that a crash leaves as they are. */
  #synced: Uint8Array[] = [];
  #unsynced = new Map<number, Unsynced>();
  /** Of the file when it was last synced, and all that it has had since. */
  #sizes = [0];

  constructor(sectorBytes: SectorBytes) {
    this.#sectorBytes = sectorBytes;
  }

  get size(): number {
    return this.#sizes[this.#sizes.length - 1];
  }

  read(bytes: Uint8Array, at: number): number {
    assertPlace(at);
    const length = Math.max(0, Math.min(bytes.length, this.size - at));
    for (let done = 0; done < length; ) {
      const from = (at + done) % this.#sectorBytes;
      const count = Math.min(this.#sectorBytes - from, length - done);
      const sector = this.#newest((at + done - from) / this.#sectorBytes);
      bytes.set(count === this.#sectorBytes ? sector : sector.subarray(from, from + count), done);
      done += count;
    }
    return length;
  }

  /** Sector by sector, as the system does: after a crash the file may have any size on the way. */
  write(bytes: Uint8Array, at: number): void {
    assertPlace(at);
    for (let done = 0; done < bytes.length; ) {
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

  /** A sync that fails. Linux takes such sectors for written: only writing them again helps. */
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

  /** As a crash may leave it, all of it synced. */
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

  /** In how many ways crashed() may choose. */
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

  /** Turns one bit over, on the disk and in memory. */
  flip(at: number, bit: number): void {
    assert(at < this.size, 'there is a byte to damage');
    const byte = new Uint8Array(1);
    this.read(byte, at);
    byte[0] ^= 1 << bit;
    this.write(byte, at);
    this.settle();
  }

  /** Cuts the file, on the disk and in memory. */
  truncate(size: number): void {
    assert(size <= this.size, 'there is something to cut off');
    this.settle();
    this.#sizes = [size];
    this.#synced.length = Math.min(this.#synced.length, Math.ceil(size / this.#sectorBytes));
    this.#clearEnd();
  }

  /** As truncate(), but the whole sectors before `size` that are unsynced stay so. */
  cut(size: number): void {
    const kept = [...this.#unsynced].filter(([index]) => (index + 1) * this.#sectorBytes <= size);
    for (const [index] of kept) this.#unsynced.delete(index);
    this.truncate(size);
    this.#unsynced = new Map(kept);
  }

  /** Puts on the disk what is in memory, given up or not. */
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

  /** A file that grows has zeros behind its old end, whatever the last sector held there. */
  #clearEnd(): void {
    const used = this.size % this.#sectorBytes;
    const index = (this.size - used) / this.#sectorBytes;
    if (used > 0 && index < this.#synced.length) {
      this.#synced[index] = new Uint8Array(this.#synced[index]).fill(0, used);
    }
  }
}

function assertPlace(at: number): void {
  assert(Number.isSafeInteger(at) && at >= 0, 'a place in a file is a safe integer, not negative');
}
