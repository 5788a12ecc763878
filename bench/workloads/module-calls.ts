/** Calls the code of a workload's module, explains its errors, and closes what it has opened. */
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Returns an error that names the failed step and, instead of a stack, the line in the module at `url`. */
export function explain(step: string, error: unknown, url: string): Error {
  if (!(error instanceof Error)) return new Error(`${step} failed: ${String(error)}`);
  const path = fileURLToPath(url);
  const frames = error.stack?.split('\n').filter((line) => /^\s+at /.test(line));
  const frame = frames?.find((line) => line.includes(url) || line.includes(path));
  const line = /:(\d+):\d+\)?$/.exec(frame ?? '')?.[1];
  const place = line ? ` (${basename(path)}:${line})` : '';
  return errorOf({ ...failureOf(error), error: `${step} failed: ${error.message}${place}` });
}

/** The message and the code of an error, as they are sent between threads and processes. */
export interface Failure {
  readonly error: string;
  readonly code?: string;
}

export function failureOf({ message, code }: Error & { code?: unknown }): Failure {
  return { error: message, ...(typeof code === 'string' && { code }) };
}

export function errorOf({ error, code }: Failure): Error {
  return Object.assign(new Error(error), { code });
}

/** Resolves to the result of `run`, or rejects if that takes longer than `ms`. */
export async function inTime<T>(step: string, ms: number, run: Promise<T>): Promise<T> {
  const message = `${step} did not finish in time: if it is only slow, increase timeoutMs in settings`;
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(() => reject(new Error(message)), ms);
  return await Promise.race([run, late]).finally(() => clearTimeout(timer));
}

/** The resources of `Context.use`. They are closed in reverse order. */
export class Resources implements AsyncDisposable {
  readonly #open: Partial<AsyncDisposable & Disposable & { close(): unknown }>[] = [];

  readonly use = <T extends object>(resource: T): T => {
    this.#open.push(resource);
    return resource;
  };

  async close(): Promise<void> {
    for (let last = this.#open.pop(); last !== undefined; last = this.#open.pop()) {
      await (last[Symbol.asyncDispose] ?? last[Symbol.dispose] ?? last.close)?.call(last);
    }
  }

  /** Closes what is left after a failure. Ignores further errors, which would hide the first error. */
  async [Symbol.asyncDispose](): Promise<void> {
    while (this.#open.length > 0) await this.close().catch(() => {});
  }
}
