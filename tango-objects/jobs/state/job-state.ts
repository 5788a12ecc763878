/**
 * The elements of a JobTable's checkpoint. The names come from JobEntry and JobTable, and `own` is the
 * JobSpec of the job itself. Parts marked `?` belong to later formats and are written only when they are set,
 * so a state that an earlier format can express is encoded exactly as that format encodes it.
 *
 *   counters   [added, failures, ...the first and last thread of each drained range]
 *   flags?     { flags: [thread, its ThreadFlag bits, thread, its bits, …] }
 *   queue?     { queue: [finished, failed, isPaused, concurrency, max, perMs] }
 *   starts?    { starts: [time, …] }, repeated if there are many
 *   job        [key, number, attempt, worker, error, failure, own, next, ...marks]
 *     marks    wasReleased?, sharedCrashes?, hasJoined?, extras?
 *     extras   [progress, next.place, isDone?, expiresAt?, result?, pending.number?, pending.thread?,
 *              isFailure?, timing?, next.timing?], of which the last three belong to format 3
 *     timing   [setAt, hasRun?, isExtra?, original.dueAt?, original.plannedAt?, original.setAt?]
 *     own      [data, dueAt, priority, retries, backoffMs, everyMs, plannedAt, delayMs?]
 *     next     [data, dueAt, priority, retries, backoffMs, everyMs, delayMs?], or undefined
 *
 * Only an isolated job has `sharedCrashes` and `hasJoined`. `isImmediate` is stored as a `delayMs` of 0.
 * Any further field of the table in job-options.ts follows `delayMs`, and is optional in the same way.
 */
import { contentOf, toStored } from '../../base/stored-value.ts';
import { type JobEntry, type JobSpec, newJob, type Timing } from './job-entry.ts';
import { checkFlags, unknownData } from './job-operation.ts';
import { FIELD_NAMES } from './job-options.ts';
import { appendFields, blankTerms, readFields, trimmed } from './job-terms.ts';
import { isUsed, newQueueState, type QueueState, recentStarts } from './queue-state.ts';

export interface Counters {
  readonly added: number;
  readonly failures: number;
  readonly drained: ReadonlyMap<number, number>;
}

export type DecodedState<T> =
  | Counters
  | { readonly flags: ReadonlyMap<number, number> }
  | { readonly queue: QueueState }
  | { readonly starts: readonly number[] }
  | { readonly job: JobEntry<T> };

/** The length of a `job` element with all four marks. */
export const JOB_LENGTH_MAX = 12;
export const EXTRAS_LENGTH_MAX = 10;
export const TIMING_LENGTH_MAX = 6;
export const QUEUE_LENGTH = 6;
/** The maximum number of times in a `starts` element. It is part of the stored format. */
const STARTS_MAX = 256;
/** How many elements `own` and `next` have in common at their start. */
export const COMMON_LENGTH = 6;
/** The index of the first job field in `own` and `next`. */
const FIELDS_START = 2;
/** The fields that `own` and `next` always contain, and the optional fields at the end of these lists. */
const COMMON_FIELDS = FIELD_NAMES.slice(0, COMMON_LENGTH - FIELDS_START);
const OPTIONAL_FIELDS = FIELD_NAMES.slice(COMMON_FIELDS.length);
/** The valid combinations of marks. */
const MARK_TYPES = [
  '',
  'boolean',
  'boolean,number,boolean',
  'boolean,number,boolean,object',
  'boolean,undefined,undefined,object',
];

export function* encodeStates<T>(
  { added, failures, drained }: Counters,
  flags: ReadonlyMap<number, number>,
  queue: QueueState,
  jobs: Iterable<JobEntry<T>>,
): Iterable<unknown> {
  yield [added, failures, ...[...drained].flat()];
  if (flags.size > 0) yield { flags: [...flags].flat() };
  if (isUsed(queue)) yield* encodeQueue(queue);
  for (const job of jobs) yield encodeJob(job);
}

export function encodeJob<T>(job: JobEntry<T>): unknown[] {
  const { key, number, attempt, worker, next, error, failure, wasReleased, isolation } = job;
  const own = encodeSpec(job, job.plannedAt);
  const state = [key, number, attempt, worker, error, failure, own, next && encodeSpec(next)];
  const extras = encodeExtras(job);
  if (extras !== undefined) {
    return [...state, wasReleased, isolation?.sharedCrashes, isolation?.hasJoined, extras];
  }
  if (isolation === undefined) return wasReleased ? [...state, true] : state;
  return [...state, wasReleased, isolation.sharedCrashes, isolation.hasJoined];
}

/** Throws ERR_UNSUPPORTED for an element that this version does not know. */
export function decodeState<T>(state: unknown): DecodedState<T> {
  if (!Array.isArray(state)) return decodeNamed(state);
  if (typeof state[0] === 'string') return { job: decodeJob<T>(state) };
  const [added, failures, ...drained] = state;
  if (typeof added !== 'number') throw unknownData('state', `element=[${typeof added}]`);
  if (typeof failures !== 'number') throw unknownData('state', `counter=${typeof failures}`);
  return { added, failures, drained: decodePairs(drained) };
}

function* encodeQueue(queue: QueueState): Iterable<unknown> {
  const { finished, failed, isPaused, limit } = queue;
  yield { queue: [finished, failed, isPaused, limit.concurrency, limit.max, limit.perMs] };
  const starts = recentStarts(queue);
  for (let i = 0; i < starts.length; i += STARTS_MAX)
    yield { starts: starts.slice(i, i + STARTS_MAX) };
}

function encodeExtras<T>(job: JobEntry<T>): unknown[] | undefined {
  const { progress, next, isDone, kept, timing } = job;
  if (progress === undefined && (next?.place ?? kept ?? timing ?? next?.timing) === undefined) {
    return undefined;
  }
  const extras = [contentOf(progress), next?.place];
  if (kept !== undefined) extras.push(isDone === true, kept.expiresAt, contentOf(kept.result));
  if (kept?.pending !== undefined) extras.push(kept.pending.number, kept.pending.thread);
  const format3 = [kept?.isFailure, encodeTiming(timing), encodeTiming(next?.timing)];
  if (format3.every((part) => part === undefined)) return extras;
  while (extras.length < EXTRAS_LENGTH_MAX - format3.length) extras.push(undefined);
  return [...extras, ...trimmed(format3)];
}

function withExtras<T>(job: JobEntry<T>, extras: readonly unknown[]): JobEntry<T> {
  checkList('extras', extras, EXTRAS_LENGTH_MAX);
  const [progress, place, isDone, expiresAt, result, number, thread, isFailure, ...timings] =
    extras as never[];
  const next = job.next && { ...job.next, place, timing: decodeTiming(timings[1]) };
  const pending = number === undefined ? undefined : { number, thread };
  const kept =
    expiresAt === undefined
      ? undefined
      : { result: toStored(result), expiresAt, pending, isFailure };
  const timing = decodeTiming(timings[0]);
  return { ...job, next, progress: toStored(progress), isDone, kept, timing };
}

function encodeTiming(timing: Timing | undefined): unknown[] | undefined {
  if (timing === undefined) return undefined;
  const { setAt, hasRun, isExtra, original } = timing;
  return trimmed([setAt, hasRun, isExtra, original?.dueAt, original?.plannedAt, original?.setAt]);
}

function decodeTiming(list: readonly never[] | undefined): Timing | undefined {
  if (list === undefined) return undefined;
  checkList('timing', list, TIMING_LENGTH_MAX);
  const [setAt, hasRun, isExtra, dueAt, plannedAt, originalSetAt] = list;
  if (list.length === 1) return { setAt };
  const original = dueAt === undefined ? undefined : { dueAt, plannedAt, setAt: originalSetAt };
  return { setAt, hasRun, isExtra, original };
}

/** Encodes `own` if `plannedAt` is given, and otherwise `next`. */
function encodeSpec<T>({ data, terms, dueAt }: JobSpec<T>, plannedAt?: number): unknown[] {
  const list: unknown[] = [contentOf(data), dueAt];
  for (const name of COMMON_FIELDS) list.push(terms[name]);
  if (plannedAt !== undefined) list.push(plannedAt);
  const delayIndex = list.length;
  appendFields(list, OPTIONAL_FIELDS, terms);
  if (terms.isImmediate) list[delayIndex] = 0;
  return list;
}

function decodeJob<T>(state: readonly unknown[]): JobEntry<T> {
  checkList('job', state, JOB_LENGTH_MAX);
  const [key, number, attempt, worker, error, failure, own, next, ...marks] = state as never[];
  const [wasReleased = false, sharedCrashes, hasJoined, extras] = marks;
  const types = marks.map((mark) => typeof mark).join();
  if (!MARK_TYPES.includes(types)) {
    throw unknownData('state', `marks=${types}`);
  }
  const job: JobEntry<T> = {
    ...newJob(key, number, decodeSpec<T>(own, COMMON_LENGTH + 1)),
    plannedAt: own[COMMON_LENGTH],
    attempt,
    worker,
    error,
    failure,
    next: next === undefined ? undefined : decodeSpec<T>(next, COMMON_LENGTH),
    wasReleased,
    isolation: sharedCrashes === undefined ? undefined : { sharedCrashes, hasJoined },
  };
  return extras === undefined ? job : withExtras(job, extras);
}

/** @param delayIndex The index of `delayMs`, which is the first optional field. */
function decodeSpec<T>(list: readonly unknown[], delayIndex: number): JobSpec<T> {
  checkList('options', list, delayIndex + OPTIONAL_FIELDS.length);
  const [data, dueAt] = list as [T, number];
  const terms = blankTerms();
  readFields(terms, COMMON_FIELDS, list, FIELDS_START);
  readFields(terms, OPTIONAL_FIELDS, list, delayIndex);
  terms.isImmediate = terms.everyMs === undefined && terms.delayMs === 0;
  if (terms.isImmediate) terms.delayMs = undefined;
  return { data: toStored(data), dueAt, terms };
}

/** Decodes an element that is an object with one property. */
function decodeNamed<T>(state: unknown): DecodedState<T> {
  const name = typeof state === 'object' && state !== null ? Object.keys(state).join() : '';
  if (!['flags', 'queue', 'starts'].includes(name)) {
    throw unknownData('state', `element=${name || typeof state}`);
  }
  const list = (state as Record<string, never[]>)[name];
  if (name === 'flags') {
    const flags = decodePairs(list);
    for (const bits of flags.values()) checkFlags('state', bits);
    return { flags };
  }
  checkList(name, list, name === 'queue' ? QUEUE_LENGTH : STARTS_MAX);
  if (name === 'starts') return { starts: list };
  const [finished, failed, isPaused, concurrency, max, perMs] = list;
  const limit = { concurrency, max, perMs };
  return { queue: { ...newQueueState(), finished, failed, isPaused, limit } };
}

function decodePairs(list: unknown): Map<number, number> {
  const isList = Array.isArray(list) && list.every((item) => typeof item === 'number');
  if (!isList || list.length % 2 !== 0) throw unknownData('state', 'threads=unpaired');
  const pairs = new Map<number, number>();
  for (let i = 0; i < list.length; i += 2) pairs.set(list[i], list[i + 1]);
  return pairs;
}

function checkList(name: string, list: unknown, lengthMax: number): void {
  if (!Array.isArray(list)) throw unknownData('state', `${name}=${typeof list}`);
  if (list.length > lengthMax) throw unknownData('state', `list=${name}, length=${list.length}`);
}
