/** Intercepts the functions of `node:fs`, for the emulation of other systems (emulation.cts). */
const fs = require('node:fs') as typeof import('node:fs');

export type Interception = typeof interception;
type Call = (...args: unknown[]) => unknown;
type Name = keyof typeof fs & string;

/** Calls `check` with the arguments before the function `name`, in all its forms. The check may throw. */
function before(name: Name, check: (...args: unknown[]) => void): void {
  replace(fs, `${name}Sync`, (call, args) => {
    check(...args);
    return call(...args);
  });
  replace(fs.promises, name, async (call, args) => {
    check(...args);
    return call(...args);
  });
  replace(fs, name, (call, args) => {
    try {
      check(...args);
    } catch (error) {
      return process.nextTick(args.at(-1) as Call, error);
    }
    return call(...args);
  });
}

/** Passes the result of the function `name` through `change`, in its `Sync` and promise forms. */
function after<Result>(name: Name, change: (result: Result) => Result): void {
  replace(fs, `${name}Sync`, (call, args) => change(call(...args) as Result));
  replace(fs.promises, name, async (call, args) => change((await call(...args)) as Result));
}

/** Replaces a method, if it exists. The replacement retains its properties, such as `native`. */
function replace(
  object: object,
  name: string,
  wrap: (call: Call, args: unknown[]) => unknown,
): void {
  const methods = object as Record<string, Call | undefined>;
  const original = methods[name];
  if (original === undefined) return;
  function replacement(this: unknown, ...args: unknown[]): unknown {
    return wrap((...passed) => original?.apply(this, passed), args);
  }
  methods[name] = Object.assign(replacement, original);
}

function systemError(code: string, syscall: string, path?: unknown): Error {
  const message = `${code}: emulated error, ${syscall}${path === undefined ? '' : ` '${path}'`}`;
  return Object.assign(new Error(message), { code, syscall, path });
}

const interception = { before, after, replace, systemError };
module.exports = interception;
