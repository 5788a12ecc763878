/** Types that derive the names, inputs and results of tasks from the type of a task module. */
import type { Tango } from '../../runtime/tango.ts';

/** A function that runs in a pool thread. Its input and result are copied as by `postMessage`. */
type Task = Bivariant<[tango: Tango, input: never]>;

/**
 * A function type whose parameters are bivariant, like a method's. A task declares its first parameter as
 * the public Tango class, but importing that class here would create a cycle. This file uses its base class
 * instead, so strict parameter checks would reject the task.
 */
type Bivariant<Parameters extends unknown[]> = { call(...parameters: Parameters): unknown }['call'];

/**
 * The type of a task module whose exports are unknown: any task name is accepted, and results are
 * `unknown`. For checked types, use `tango.pool<typeof import('./tasks.js')>(…)`.
 */
export type TaskModule = Readonly<Record<string, Bivariant<[tango: Tango, input?: unknown]>>>;

/** The names of the module's exports that are tasks. */
export type TaskName<M> = { [K in keyof M]: Awaited<M[K]> extends Task ? K : never }[keyof M] &
  string;

/** The arguments after the name of a task: its input, if it has one, and options. */
export type TaskArguments<M, K extends keyof M, Options> =
  Awaited<M[K]> extends (tango: never, ...rest: infer Rest) => unknown
    ? Rest extends readonly []
      ? [input?: undefined, options?: Options]
      : Rest extends readonly [infer Input]
        ? [input: Input, options?: Options]
        : Rest extends readonly [(infer Input)?]
          ? [input?: Input, options?: Options]
          : never
    : never;

export type TaskResult<M, K extends keyof M> =
  Awaited<M[K]> extends (...args: never) => infer Result ? Awaited<Result> : never;
