/** Hides the internal fields of an object from `console.log`, `util.inspect` and `JSON.stringify`. */

import { type InspectOptions, inspect } from 'node:util';
import { printTemporalText } from '../values/temporal-inspection.ts';

/** The contents of an object, as an ordinary value. */
export interface Preview {
  /** For a collection, a Map, Set or array of its first elements. */
  readonly value: unknown;
  /** For a collection, the number of all its elements. */
  readonly size?: number;
}

/** Reads at most `elementsMax` elements of an object. */
export type PreviewOf<O> = (object: O, elementsMax: number) => Preview;

/** The objects that are being printed. An object's contents may refer to it, and a hook may print it. */
const inProgress = new Set<object>();

/**
 * Defines how the instances of a class are printed. The methods are not declared in the class, so that a
 * subclass may declare them with any signature.
 */
export function defineInspection<O extends { readonly name: string }>(
  prototype: O,
  previewOf: PreviewOf<O>,
  jsonOf?: (object: O) => object,
): void {
  function value(this: O, depth: number | null, options: InspectOptions): string {
    const title = `${this.constructor.name} ${inspect(this.name)}`;
    if ((depth !== null && depth < 0) || inProgress.has(this)) return `[${title}]`;
    inProgress.add(this);
    try {
      const preview = previewOf(this, Math.max(0, options.maxArrayLength ?? Infinity));
      return `${title} ${format(preview, { ...options, depth })}`;
    } catch (error) {
      // Printing must not throw, for example after the log has been closed.
      return `${title} <${(error as { code?: string } | undefined)?.code ?? String(error)}>`;
    } finally {
      inProgress.delete(this);
    }
  }
  Object.defineProperty(prototype, inspect.custom, { value, writable: true, configurable: true });
  defineJson(prototype, jsonOf);
}

/** Defines `toJSON` for the instances of a class. By default, they are `{}` in JSON, like a Map. */
export function defineJson<O extends object>(prototype: O, jsonOf = (_: O): object => ({})): void {
  function value(this: O): object {
    return jsonOf(this);
  }
  Object.defineProperty(prototype, 'toJSON', { value, writable: true, configurable: true });
}

/** Returns the first `count` elements, and reads no others. */
export function firstOf<T>(elements: Iterable<T>, count: number): T[] {
  return Iterator.from(elements).take(count).toArray();
}

function format({ value, size }: Preview, options: InspectOptions): string {
  using _ = printTemporalText();
  const text = inspect(value, options);
  if (size === undefined) return text;
  const elements = text.replace(/^(Map|Set)\(\d+\) /, '');
  const shown = Array.isArray(value) ? value.length : (value as ReadonlySet<unknown>).size;
  // A size may include elements that have expired.
  if (shown < (options.maxArrayLength ?? Infinity) || shown >= size)
    return `(${shown}) ${elements}`;
  const more = `... ${size - shown} more item${size - shown > 1 ? 's' : ''}`;
  const space = elements.at(-2) === '\n' ? '\n' : ' ';
  const separator = `${shown > 0 ? ',' : ''}${space === '\n' ? '\n  ' : ' '}`;
  return `(${size}) ${elements.slice(0, -1).trimEnd()}${separator}${more}${space}${elements.at(-1)}`;
}
