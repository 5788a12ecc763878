/** Follows the tokens of the JSON around the records, as in `{"data":{"items":[…]}}`. */
import type { Token } from 'stream-json/core/parser.js';
import { pathOf } from '../../../tango-objects/indexes/field-paths.ts';
import { type Fields, inputError, type RecordOptions, showFlag } from './record.ts';
import { isObject } from './record-fields.ts';

/** The most paths that a message lists. */
const LISTED_PATHS_MAX = 20;
/** The fewest objects in a map: alone, beside other values, and if they share no field. */
const [SIMILAR_MIN, SIMILAR_MIXED_MIN, DISSIMILAR_MIN] = [2, 3, 20];
const MAP_DEPTH_MAX = 4;

export class JsonWrapper {
  /** The path of the records, which every top-level value must have. */
  readonly #wanted: readonly string[] | undefined;
  /** Whether a flag says where the records are. */
  readonly hasPath: boolean;
  readonly #wantsObject: boolean;
  /** The property name in each open object, and the index in each open array. */
  readonly #path: (string | number)[] = [];
  /** The flags for each array or map of objects seen so far, unless it is inside an array. */
  #flags = new Set<string>();
  #isFound = false;
  #hasObjectAtPath = false;

  constructor({ records, entries = false }: RecordOptions) {
    this.#wanted = records ?? (entries ? [] : undefined);
    this.hasPath = this.#wanted !== undefined;
    this.#wantsObject = entries;
  }

  /** Whether a top-level value has started but not ended. */
  get isOpen(): boolean {
    return this.#path.length > 0;
  }

  /** Names the flags that would import the objects seen so far. Undefined if there are none. */
  get remedy(): string | undefined {
    return this.#flags.size === 0 ? undefined : `use ${[...this.#flags].join(' or ')}`;
  }

  /** Extends the remedy if the top-level object may map ids to records, or contains an object that may. */
  findMap(value: Fields, path: readonly string[] = []): void {
    const names = Object.keys(value).filter((name) => isObject(value[name]));
    const objects = names.map((name) => value[name] as Fields);
    // A deleted record may be null.
    const isMixed = Object.values(value).some((one) => one !== null && !isObject(one));
    const isShared = (field: string): boolean => objects.every((one) => Object.hasOwn(one, field));
    const areSimilar = Object.keys(objects[0] ?? {}).some(isShared);
    const similarMin = isMixed ? SIMILAR_MIXED_MIN : SIMILAR_MIN;
    if (objects.length >= (areSimilar ? similarMin : DISSIMILAR_MIN)) {
      // The arrays that were seen belong to the records.
      if (path.length === 0) this.#flags = new Set(['--entries']);
      else this.#addFlag(path, ' --entries');
    } else if (path.length < MAP_DEPTH_MAX)
      for (const [i, one] of objects.entries()) this.findMap(one, [...path, names[i]]);
    if (path.length > 0) return;
    const areLists = this.#flags.size > 1 && Object.values(value).every(Array.isArray);
    if (areLists || (!isMixed && this.#flags.size === 0)) this.#flags.add('--entries');
  }

  /** Returns true if the token starts the wanted array or object. The caller consumes the rest of it. */
  consume(token: Token): boolean {
    const path = this.#path;
    if (token.name === 'keyValue') path[path.length - 1] = token.value;
    else if (token.name === 'endObject' || token.name === 'endArray') path.pop();
    else if (this.#startValue(token)) return true;
    if (this.isOpen || this.#wanted === undefined) return false;
    if (!this.#isFound) {
      const kind = this.#wantsObject ? 'object' : 'array';
      const text = `the JSON has no ${kind} at ${showFlag('--records', pathOf(this.#wanted))}`;
      const hint = this.#hasObjectAtPath ? ' (for an entry per property, add --entries)' : '';
      const remedy = this.remedy ?? 'if the input is a list of records, omit the flag';
      throw inputError(`${text}${hint}; ${remedy}`);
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
      this.#hasObjectAtPath = name === 'startObject';
      if (this.#wantsObject && !this.#hasObjectAtPath)
        throw inputError('--entries needs a JSON object; for an array, omit the flag');
      if (this.#wantsObject || name === 'startArray') {
        this.#isFound = this.isOpen;
        return true;
      }
    }
    if (name === 'startObject') path.push('');
    else if (name === 'startArray') path.push(-1);
    return false;
  }

  #addArray(): void {
    const firstIndex = this.#path.findIndex((step) => typeof step === 'number');
    if (firstIndex <= 0 || firstIndex < this.#path.length - 1) return;
    this.#addFlag(this.#path.slice(0, -1) as string[]);
  }

  #addFlag(path: readonly string[], suffix = ''): void {
    if (this.#flags.size < LISTED_PATHS_MAX)
      this.#flags.add(showFlag('--records', pathOf(path)) + suffix);
  }
}
