/**
 * A bit set of the placed operations, with a short string key. Operations are numbered in call order, so
 * the low words are full and the high words are empty. The key lists only the words in between.
 */
export class PlacedSet {
  readonly #words: Int32Array;
  /** Invariant: all words below this index are full, and the word at this index is not. */
  #low = 0;
  /** Invariant: all words from this index onwards are empty. */
  #end = 0;

  constructor(size: number) {
    this.#words = new Int32Array((size >>> 5) + 1);
  }

  has(index: number): boolean {
    return (this.#words[index >>> 5] & (1 << (index & 31))) !== 0;
  }

  add(index: number): void {
    const word = index >>> 5;
    this.#words[word] |= 1 << (index & 31);
    if (word >= this.#end) this.#end = word + 1;
    while (this.#words[this.#low] === -1) this.#low++;
  }

  remove(index: number): void {
    const word = index >>> 5;
    this.#words[word] &= ~(1 << (index & 31));
    if (word < this.#low) this.#low = word;
    while (this.#end > 0 && this.#words[this.#end - 1] === 0) this.#end--;
  }

  /** Returns a string that is equal for two sets of the same capacity exactly if the sets are equal. */
  key(): string {
    let key = `${this.#low}`;
    for (let word = this.#low; word < this.#end; word++) key += `,${this.#words[word]}`;
    return key;
  }
}
