/** The terms of a job are its stored fields (job-options.ts). This file compares, writes and reads them. */
import { FIELD_NAMES, type FieldName, type JobFields } from './job-options.ts';

export interface JobTerms extends JobFields {
  /** The delay before the first run of a job with `everyMs` and without `at`. Undefined in format 1. */
  readonly delayMs: number | undefined;
  /** True for a one-off job without a delay. Its first attempt is due whatever the clock shows. */
  readonly isImmediate: boolean;
}

/** Terms that are still being built. Once a job refers to them, they are shared and must not change. */
export type DraftTerms = { -readonly [Name in keyof JobTerms]: JobTerms[Name] };

/**
 * Returns the terms of a job that runs once and is not retried. Do not add new fields here: readFields()
 * adds a property only to the terms of the jobs that use it.
 */
export function blankTerms(): DraftTerms {
  return {
    priority: 0,
    retries: 0,
    backoffMs: 0,
    everyMs: undefined,
    delayMs: undefined,
    isImmediate: false,
  };
}

export function repeats({ everyMs, cron }: JobFields): boolean {
  return everyMs !== undefined || cron !== undefined;
}

/** Sets the named fields to the elements of `list` from index `start` on. Skips undefined elements. */
export function readFields(
  terms: Partial<Record<FieldName, unknown>>,
  names: readonly FieldName[],
  list: readonly unknown[],
  start: number,
): void {
  const count = Math.min(names.length, list.length - start);
  for (let i = 0; i < count; i++) {
    const value = list[start + i];
    if (value !== undefined) terms[names[i]] = value;
  }
}

/** Appends the values of the named fields to `list`, except for undefined values at the end. */
export function appendFields(
  list: unknown[],
  names: readonly FieldName[],
  fields: JobFields,
): void {
  let count = names.length;
  while (count > 0 && fields[names[count - 1]] === undefined) count--;
  for (let i = 0; i < count; i++) list.push(fields[names[i]]);
}

/**
 * Returns true if two jobs can share one terms object. 0 and -0 count as different, because they are encoded
 * differently and every thread has to write the same checkpoint.
 */
export function isSameTerms(a: JobTerms, b: JobTerms): boolean {
  if (a === b) return true;
  for (const name of FIELD_NAMES) if (!Object.is(a[name], b[name])) return false;
  return a.isImmediate === b.isImmediate;
}

/** Returns a lookup key. Different terms may have the same key, so confirm a match with isSameTerms(). */
export function termsKey(terms: JobTerms): string {
  let key = `${terms.isImmediate}`;
  for (const name of FIELD_NAMES) key += ` ${terms[name]}`;
  return key;
}

/** Removes undefined elements from the end, so that unused options take no space. */
export function trimmed<const List extends unknown[]>(list: List): List {
  while (list.length > 0 && list.at(-1) === undefined) list.pop();
  return list;
}
