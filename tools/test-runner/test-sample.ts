/**
 * Chooses the tests of one file that a sampled run executes. A sample is never empty, so it depends on all
 * names in the file. The file's calls to uvu therefore wait until it has loaded.
 */
import { sampleOf } from '../../shared-memory/testing/amounts.ts';

export class TestSample {
  readonly #parts: number;
  readonly #names: string[] = [];
  readonly #calls: (() => void)[] = [];
  /** Undefined until the sample is chosen. */
  #excluded: ReadonlySet<string> | undefined;

  /** @param parts The number of consecutive seeds that reach every test. With 1, no call waits. */
  constructor(parts: number) {
    this.#parts = parts;
    if (parts === 1) this.#excluded = new Set();
  }

  /** Adds a test. Calls `define` if the sample includes it, and otherwise `skip`. */
  add(name: string, define: () => void, skip: () => void): void {
    this.#names.push(name);
    this.whenChosen(() => (this.#excluded?.has(name) ? skip() : define()));
  }

  whenChosen(call: () => void): void {
    if (this.#excluded === undefined) this.#calls.push(call);
    else call();
  }

  /** Chooses among the added tests, and makes the waiting calls in order. */
  choose(): void {
    // A name that changed with the seed would not be selected in rotation.
    const chosen = new Set(
      sampleOf(this.#names, this.#parts, (name) => name.replace(/SEED=\d+/, '')),
    );
    this.#excluded = new Set(this.#names.filter((name) => !chosen.has(name)));
    for (const call of this.#calls.splice(0)) call();
  }
}
