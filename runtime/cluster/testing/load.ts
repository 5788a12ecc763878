/** Appends continuously from several processes while a test injects faults, and checks the results. */
import * as assert from 'uvu/assert';
import type { Opened } from './cluster-contract.ts';
import { Recorder } from './recorder.ts';

type Outcome = number | 'absent' | 'unknown';

export class Load {
  readonly #all: readonly Opened[];
  readonly #outcomes = new Map<string, Outcome>();
  readonly #writers: Promise<void>[] = [];
  #isOver = false;
  readonly errors = new Set<string>();

  constructor(all: readonly Opened[], width = 4) {
    this.#all = all;
    for (const [i, one] of all.entries()) {
      for (let j = 0; j < width; j++) this.#writers.push(this.#write(one, `${i}.${j}`));
    }
  }

  /** How many appends have succeeded. */
  get appended(): number {
    return [...this.#outcomes.values()].filter((outcome) => typeof outcome === 'number').length;
  }

  /** Stops appending and waits for the appends in progress. */
  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#writers);
  }

  /** Checks that the only errors were timeouts, which a busy machine can cause. */
  checkErrors(): void {
    assert.equal(
      [...this.errors].filter((code) => code !== 'ERR_TIMEOUT'),
      [],
    );
  }

  /** Checks that all processes saw the same log, and that it matches the result of each append. */
  async check(): Promise<void> {
    await Promise.all(this.#all.map(({ log }) => log.sync()));
    for (const { seen } of this.#all) {
      assert.equal(seen.violations, []);
      assert.equal(...Recorder.common(this.#all[0].seen, seen));
      const places = new Map<string, number>();
      for (const { text, position } of seen.batches) {
        assert.not.ok(places.has(text), `${text} is there twice`);
        places.set(text, position);
      }
      for (const [text, outcome] of this.#outcomes) {
        if (outcome === 'absent') assert.not.ok(places.has(text), `${text} was rejected`);
        const mustBePresent = typeof outcome === 'number' && seen.passes === 0;
        if (mustBePresent)
          assert.is(places.get(text), outcome, `${text} is at its acknowledged position`);
      }
    }
  }

  async #write({ log }: Opened, name: string): Promise<void> {
    for (let i = 0; !this.#isOver; i++) {
      const text = `${name}.${i}`;
      try {
        this.#outcomes.set(text, await log.append(1 + (i % 3), Buffer.from(text), {}));
      } catch (error) {
        const { code } = error as { code: string };
        // A failed test closes the log without calling end().
        if (code === 'ERR_CLOSED') return;
        this.errors.add(code);
        this.#outcomes.set(text, code === 'ERR_TIMEOUT' ? 'unknown' : 'absent');
      }
    }
  }
}
