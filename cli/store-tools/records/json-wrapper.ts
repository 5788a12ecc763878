/** Follows the tokens of the JSON around the records, as in `{"data":{"items":[…]}}`. It stores no values. */
import type { Token } from 'stream-json/core/parser.js';
import { pathOf } from '../../../tango-objects/indexes/field-paths.ts';
import { inputError, showFlag } from './record.ts';

/** The most paths that a message lists. */
const LISTED_PATHS_MAX = 20;

export class JsonWrapper {
  readonly #wanted: readonly string[] | undefined;
  /** The property name in each open object, and the index in each open array. */
  readonly #path: (string | number)[] = [];
  /** The paths of the arrays that contain an object, unless they are inside another array. */
  readonly #arrays = new Set<string>();
  #isFound = false;

  /** @param wanted The names of the path in `--records`, which every top-level value must have. */
  constructor(wanted: readonly string[] | undefined) {
    this.#wanted = wanted;
  }

  /** Whether a top-level value has started but not ended. */
  get isOpen(): boolean {
    return this.#path.length > 0;
  }

  /** Names the flags for the arrays of objects seen so far. Undefined if there are none. */
  get remedy(): string | undefined {
    const flags = Array.from(this.#arrays, (path) => showFlag('--records', path));
    return flags.length === 0 ? undefined : `use ${flags.join(' or ')}`;
  }

  /** Returns true if the token starts the wanted array. The caller consumes the rest of that array. */
  consume(token: Token): boolean {
    const path = this.#path;
    if (token.name === 'keyValue') path[path.length - 1] = token.value;
    else if (token.name === 'endObject' || token.name === 'endArray') path.pop();
    else if (this.#startValue(token)) return true;
    if (this.isOpen || this.#wanted === undefined) return false;
    if (!this.#isFound) {
      const text = `the JSON has no array at ${showFlag('--records', pathOf(this.#wanted))}`;
      throw inputError(
        `${text}; ${this.remedy ?? 'if the input is a list of records, omit the flag'}`,
      );
    }
    this.#isFound = false;
    return false;
  }

  #startValue({ name }: Token): boolean {
    const [path, wanted] = [this.#path, this.#wanted];
    const last = path.at(-1);
    if (typeof last === 'number') path[path.length - 1] = last + 1;
    if (typeof last === 'number' && name === 'startObject') this.#addArray();
    if (path.length === wanted?.length && wanted.every((step, i) => step === String(path[i]))) {
      if (this.#isFound) throw inputError(`the path ${pathOf(wanted)} occurs twice`);
      this.#isFound = name === 'startArray';
      if (this.#isFound) return true;
    }
    if (name === 'startObject') path.push('');
    else if (name === 'startArray') path.push(-1);
    return false;
  }

  #addArray(): void {
    const firstIndex = this.#path.findIndex((step) => typeof step === 'number');
    if (
      firstIndex > 0 &&
      firstIndex === this.#path.length - 1 &&
      this.#arrays.size < LISTED_PATHS_MAX
    )
      this.#arrays.add(pathOf(this.#path.slice(0, -1) as string[]));
  }
}
