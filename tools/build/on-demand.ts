/** The bundle's replacements for loading modules on demand (join.ts). This module is part of the bundle. */

/** The modules that this thread has asked for. Their number shows how much of the library it has used. */
export const imported = new Set<object>();

/** Replaces import() of one of the library's own modules, which the bundle has already evaluated. */
export function importBundled(module: object): Promise<object> {
  imported.add(module);
  return Promise.resolve(module);
}

/**
 * Returns an object that loads a module when one of its exports is read. The proxy is the prototype, because
 * esbuild copies the own properties of an imported object and retains its prototype.
 */
export function lazyModule(load: () => Record<PropertyKey, unknown>): object {
  return Object.create(new Proxy({}, { get: (_, name) => load()[name] }));
}
