/** Makes `util.inspect` print the text of a Temporal object. Node prints only `Temporal.Instant {}`. */
import { inspect } from 'node:util';
import { TEMPORAL_CLASSES } from './temporal-fields.ts';

/**
 * Adds a hook to the Temporal classes that have none, until the result is disposed of. In an application's
 * thread, dispose of it BEFORE yielding to the event loop.
 */
export function printTemporalText(): Disposable {
  const hooks = new DisposableStack();
  for (const { name } of TEMPORAL_CLASSES) {
    const prototype = globalThis.Temporal?.[name]?.prototype;
    if (prototype === undefined || inspect.custom in prototype) continue;
    function value(this: object): string {
      return `Temporal.${name} <${this}>`;
    }
    Reflect.defineProperty(prototype, inspect.custom, { value, configurable: true });
    hooks.defer(() => Reflect.deleteProperty(prototype, inspect.custom));
  }
  return hooks;
}
