/**
 * YCSB's keys and request distributions. Records are numbered from 0, and the inserted records follow the
 * loaded records.
 */
import { closeSync, openSync, readSync, writeSync } from 'node:fs';
import { ZIPF_EXPONENT, zipfOf } from '../../harness/random.ts';
import { type CoreProperties, hotRecordsOf } from './core-properties.ts';

/** Maps a uniform number in [0, 1) to the number of a record. */
export type Chooser = (uniform: number) => number;

/** A scrambled choice hashes one of this many ranks. `RANKS_ZETA` is the sum of their weights. */
const RANKS = 1e10;
const RANKS_ZETA = 26.469_028_2;
const WORD = 2 ** 32;
/** The 64-bit FNV offset basis in two words. The FNV prime is 2 ** 40 + FNV_PRIME_LOW. */
const FNV_BASIS = { high: 0xcbf2_9ce4, low: 0x8422_2325 };
const FNV_PRIME_LOW = 0x1b3;
const READ_NUMBERS_MAX = 1024;

/** Returns the key of a record: `user` and the hash of its number. */
export function keyOf(number: number): string {
  const { high, low } = hashOf(number);
  return `user${BigInt(high) * BigInt(WORD) + BigInt(low)}`;
}

/**
 * Follows `requestdistribution`. As in YCSB, only `zipfian` and `latest` choose inserted records. `random`
 * supplies further uniform numbers, which `zipfian` needs after the first insert.
 */
export function chooserOf(
  properties: CoreProperties,
  acknowledged: AcknowledgedRecords,
  random: () => number,
): Chooser {
  const { recordcount: records, requestdistribution } = properties;
  switch (requestdistribution) {
    case 'uniform':
      return (uniform) => Math.floor(uniform * records);
    case 'zipfian':
      return zipfianOf(records, acknowledged.numbers, random);
    case 'latest':
      return (uniform) => acknowledged.latest(uniform);
    case 'hotspot':
      return hotspotOf(records, hotRecordsOf(properties), properties.hotspotopnfraction);
  }
}

/** The first `hot` records get the fraction `share` of the operations. Each set is chosen uniformly. */
function hotspotOf(records: number, hot: number, share: number): Chooser {
  return (uniform) =>
    uniform < share
      ? Math.floor((uniform / share) * hot)
      : hot + Math.floor(((uniform - share) / (1 - share)) * (records - hot));
}

/**
 * A scrambled Zipfian choice among `numbers`, which grows as inserts are acknowledged.
 *
 * YCSB reserves space for the inserts that it expects from `operationcount`, and draws again if a record does
 * not exist yet, so inserts do not change the relative popularity of older records. A trial has no operation
 * count, so the space doubles whenever the records exceed it. Each added half has its own scrambled choice
 * and gets half of the draws. The lower half is always full, so a choice averages at most two draws.
 */
function zipfianOf(loaded: number, numbers: readonly number[], random: () => number): Chooser {
  let space = loaded;
  let draw = scrambledOf(loaded);
  return (uniform) => {
    for (; space < numbers.length; space *= 2) {
      const [half, lower, upper] = [space, draw, scrambledOf(space)];
      draw = (next) => (random() < 0.5 ? lower(next) : half + upper(next));
    }
    let index = draw(uniform);
    while (index >= numbers.length) index = draw(random());
    return numbers[index];
  };
}

/** A Zipfian choice whose popular records are scattered over all numbers. */
export function scrambledOf(records: number): Chooser {
  const rankOf = zipfOf(RANKS, RANKS_ZETA);
  return (uniform) => {
    const { high, low } = hashOf(rankOf(uniform));
    return ((high % records) * (WORD % records) + low) % records;
  };
}

/**
 * The records that a client may read, oldest first. Every client appends the number of each acknowledged
 * insert to one file, so threads and processes agree on the order, and a slow client delays no other.
 */
export class AcknowledgedRecords implements Disposable {
  readonly numbers: number[] = [];
  readonly #file: number;
  readonly #buffer = new Uint32Array(READ_NUMBERS_MAX);
  #bytesRead = 0;
  #zeta = 0;
  #rankOf: (uniform: number) => number;

  constructor(path: string, loaded: number) {
    this.#file = openSync(path, 'a+');
    for (let number = 0; number < loaded; number++) this.#push(number);
    this.#rankOf = zipfOf(loaded, this.#zeta);
  }

  /** Publishes an insert AFTER the store has acknowledged it, and reads the inserts of the other clients. */
  add(number: number): void {
    this.#buffer[0] = number;
    writeSync(this.#file, this.#buffer, 0, Uint32Array.BYTES_PER_ELEMENT);
    const bytes = readSync(this.#file, this.#buffer, 0, this.#buffer.byteLength, this.#bytesRead);
    this.#bytesRead += bytes;
    for (let i = 0; i < bytes / Uint32Array.BYTES_PER_ELEMENT; i++) this.#push(this.#buffer[i]);
    this.#rankOf = zipfOf(this.numbers.length, this.#zeta);
  }

  /** Maps a uniform number in [0, 1) to a record. The latest record is the most popular. */
  latest(uniform: number): number {
    return this.numbers[this.numbers.length - 1 - this.#rankOf(uniform)];
  }

  [Symbol.dispose](): void {
    closeSync(this.#file);
  }

  #push(number: number): void {
    this.#zeta += this.numbers.push(number) ** -ZIPF_EXPONENT;
  }
}

/** Returns the absolute value of the signed FNV-1a hash of 8 bytes. A BigInt would cost more than a read. */
function hashOf(number: number): { readonly high: number; readonly low: number } {
  let { high, low } = FNV_BASIS;
  for (let byte = 0, rest = number; byte < 8; byte++, rest = Math.floor(rest / 256)) {
    const mixed = (low ^ (rest & 0xff)) >>> 0;
    const product = mixed * FNV_PRIME_LOW;
    high = (Math.imul(high, FNV_PRIME_LOW) + (mixed << 8) + Math.floor(product / WORD)) | 0;
    low = product >>> 0;
  }
  return high < 0 ? { high: ~high, low: WORD - low } : { high, low };
}
