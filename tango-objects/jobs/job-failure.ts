/** What is kept and told of an attempt that has failed. */
import { publish } from '../../runtime/log/events.ts';
import type { JobEntry } from './job-entry.ts';

const ERROR_LENGTH_MAX = 1000;

/** By the one thread whose change has ended the attempt. */
export function tellFailure<T>(object: string, job: JobEntry<T>, error: unknown): void {
  const { key, attempt, terms } = job;
  const retriesLeft = Math.max(0, terms.retries + 1 - attempt);
  publish('job-failed', () => ({ object, key, attempt, retriesLeft, error }));
}

/** An error of the application's: its parts may be anything, and may throw themselves. */
export function textOf(error: unknown): string {
  try {
    const text = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
    return text.slice(0, ERROR_LENGTH_MAX);
  } catch {
    return 'an error without a text';
  }
}
