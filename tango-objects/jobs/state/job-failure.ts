/** Converts what a job has thrown to the text that is stored, and reads that text. */
import { inspect } from 'node:util';
import { isError } from '../../../common/sandbox.ts';
import type { JobEntry } from './job-entry.ts';

/**
 * Limits in characters: for one error without its causes, and for the whole text
 * (docs/reference/api/jobs.md).
 */
const PART_LENGTH_MAX = 1000;
const TEXT_LENGTH_MAX = 4000;
/** How many errors are read, and how many of them are shown. A part is one error without its causes. */
const VISITED_MAX = 1000;
const PARTS_MAX = 16;
/** How many of the last parts are shown when others are omitted. The root cause comes last. */
const FINAL_PARTS = 4;
/** Limits in characters: for all stack traces of a failure, and for the line above each trace. */
const [STACK_LENGTH_MAX, HEADING_LENGTH_MAX] = [3000, 200];
/** Precedes the stack traces in the stored text of an error. See docs/reference/format.md. */
const STACK_SEPARATOR = '\n--- stack of the failed attempt ---\n';
const NO_TEXT = 'an error without a text';
/** The properties that describeError() does not list as extra fields. */
const STANDARD_FIELDS = ['name', 'message', 'stack', 'cause', 'errors', 'error', 'suppressed'];
const INSPECT_OPTIONS = {
  depth: 3,
  breakLength: Infinity,
  maxArrayLength: 20,
  maxStringLength: 500,
};

interface Part {
  /** The prefix of its line, such as "caused by ". */
  readonly label: string;
  readonly value: unknown;
}

/** Returns how many attempts remain after the current attempt, assuming that it is counted. */
export function retriesLeftOf({ attempt, terms }: JobEntry<unknown>): number {
  return Math.max(0, terms.retries + 1 - attempt);
}

/** Describes any thrown value, with one line for each cause and aggregated error. Never throws. */
export function errorText(thrown: unknown): string {
  const parts = partsOf(thrown);
  const omitted = Math.max(0, parts.length - PARTS_MAX);
  const note = { label: '', value: `… ${omitted} more` };
  if (omitted > 0) parts.splice(PARTS_MAX - FINAL_PARTS, omitted, note);
  const lengthMax = Math.min(PART_LENGTH_MAX, Math.floor(TEXT_LENGTH_MAX / parts.length) - 1);
  return parts.map(({ label, value }) => (label + describe(value)).slice(0, lengthMax)).join('\n');
}

/** Returns the stack traces of a thrown value and its root causes, or undefined if none has a trace. */
export function stackText(thrown: unknown): string | undefined {
  const parts = partsOf(thrown);
  parts.splice(1, parts.length - FINAL_PARTS);
  const frames = parts.map(({ value }) => framesOf(value));
  if (frames.every((lines) => lines === '')) return undefined;
  const lengthMax = Math.floor(STACK_LENGTH_MAX / parts.length) - 1;
  const traces = parts.map(({ label, value }, i) => {
    const heading = (label + describe(value)).slice(0, HEADING_LENGTH_MAX);
    return (heading + frames[i]).slice(0, lengthMax);
  });
  return traces.join('\n');
}

/** Returns the text to store for a job that will not be retried. splitError() separates its two parts. */
export function errorTextWithStack(thrown: unknown): string {
  const stack = stackText(thrown);
  return errorText(thrown) + (stack === undefined ? '' : STACK_SEPARATOR + stack);
}

/** Converts a stored error to the fields of JobInfo. */
export function splitError<Text extends string | undefined>(
  stored: Text,
): { error: Text | string; stack?: string } {
  const at = stored?.indexOf(STACK_SEPARATOR) ?? -1;
  if (stored === undefined || at < 0) return { error: stored };
  return { error: stored.slice(0, at), stack: stored.slice(at + STACK_SEPARATOR.length) };
}

/** Whether `thrown` is the reason of the aborted signal, or was caused by it. */
export function isCausedBy(signal: AbortSignal, thrown: unknown): boolean {
  if (!signal.aborted) return false;
  let cause = thrown;
  for (let depth = 0; depth < PARTS_MAX && cause !== undefined; depth++) {
    if (cause === signal.reason) return true;
    cause = fieldOf(cause, 'cause');
  }
  return false;
}

/** Returns the thrown value and the errors nested in it, depth first, each object once. */
function partsOf(thrown: unknown): Part[] {
  const parts: Part[] = [];
  const seen = new Set<unknown>();
  const pending: Part[] = [{ label: '', value: thrown }];
  while (pending.length > 0 && parts.length < VISITED_MAX) {
    const part = pending.pop()!;
    if (seen.has(part.value)) continue;
    if (typeof part.value === 'object') seen.add(part.value);
    parts.push(part);
    pending.push(...nestedIn(part.value).reverse());
  }
  return parts;
}

function nestedIn(value: unknown): Part[] {
  const errors = tryRead(() => (fieldOf(value, 'errors') as unknown[]).slice(0, VISITED_MAX));
  const nested =
    tryRead(() => errors!.map((error) => ({ label: 'includes ', value: error }))) ?? [];
  // A SuppressedError, from a disposal that failed, has `error` and `suppressed`.
  if (tryRead(() => isError(value))) {
    nested.push({ label: 'includes ', value: fieldOf(value, 'error') });
    nested.push({ label: 'includes ', value: fieldOf(value, 'suppressed') });
  }
  nested.push({ label: 'caused by ', value: fieldOf(value, 'cause') });
  return nested.filter((part) => part.value !== undefined);
}

/** Returns the frames of a value's stack, each preceded by a line break. */
function framesOf(value: unknown): string {
  const stack = fieldOf(value, 'stack');
  return typeof stack === 'string' ? (stack.match(/\n +at .*/g) ?? []).join('') : '';
}

function describe(value: unknown): string {
  if (typeof value === 'string') return value;
  return tryRead(() => (isError(value) ? describeError(value) : describeValue(value))) ?? NO_TEXT;
}

/**
 * Returns the name, the message and primitive fields such as `code`. Fields that are objects are omitted,
 * because the errors of HTTP clients refer to request objects that contain credentials.
 */
function describeError(error: Error): string {
  const fields: Record<string, unknown> = {};
  for (const name of Object.keys(error).slice(0, PARTS_MAX)) {
    const field = fieldOf(error, name);
    const isPrimitive = field !== undefined && field !== Object(field);
    if (isPrimitive && !STANDARD_FIELDS.includes(name)) fields[name] = field;
  }
  const [name, message] = [fieldOf(error, 'name') ?? 'Error', fieldOf(error, 'message') ?? ''];
  const text = `${describeField(name)}: ${describeField(message)}`;
  return Object.keys(fields).length === 0 ? text : `${text} ${inspect(fields, INSPECT_OPTIONS)}`;
}

/**
 * Describes a value that is not an Error. Its `message`, if any, comes first, so that truncation cannot
 * remove it.
 */
function describeValue(value: unknown): string {
  if (typeof value !== 'object' || value === null) return String(value);
  if (Object.getPrototypeOf(value) === null && Reflect.ownKeys(value).length === 0) return NO_TEXT;
  const customText = Array.isArray(value) ? undefined : tryRead(() => String(value));
  if (customText !== undefined && !customText.startsWith('[object ')) return customText;
  const message = fieldOf(value, 'message');
  const fields = tryRead(() => inspect(value, INSPECT_OPTIONS)) ?? NO_TEXT;
  return typeof message === 'string' ? `${message} ${fields}` : fields;
}

function describeField(field: unknown): string {
  return typeof field === 'string' ? field : inspect(field, INSPECT_OPTIONS);
}

function fieldOf(value: unknown, name: string): unknown {
  if (typeof value !== 'object' || value === null) return undefined;
  return tryRead(() => (value as Record<string, unknown>)[name]);
}

/**
 * Returns undefined if `read` throws, which the getters, proxies and conversions of a thrown value may do.
 */
function tryRead<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
