/** The one error class of the public interface, told apart by its code. */

const CODES = [
  'ERR_INVALID_ARGUMENT',
  'ERR_UNWRITTEN',
  'ERR_TRIMMED',
  'ERR_WRITTEN',
  'ERR_SEALED',
  'ERR_LOG_FULL',
  'ERR_ENTRY_TOO_LARGE',
  'ERR_TOO_MANY_STREAMS',
  'ERR_TOO_MANY_THREADS',
  'ERR_CONFLICT',
  'ERR_ASYNC_TRANSACTION',
  'ERR_ACTOR_EXITED',
  'ERR_CLOSED',
  'ERR_ABORTED',
  'ERR_CORRUPT',
  'ERR_LOCKED',
  'ERR_TIMEOUT',
  'ERR_UNSUPPORTED',
  'ERR_TYPE_MISMATCH',
  'ERR_DROPPED',
  'ERR_QUEUE_FULL',
  'ERR_NO_NODE',
  'ERR_NODE_EXISTS',
  'ERR_NOT_EMPTY',
  'ERR_BAD_VERSION',
  'ERR_NO_CHILDREN_FOR_EPHEMERALS',
  'ERR_SESSION_EXPIRED',
  'ERR_OUT_OF_MEMORY',
  'ERR_DISK_FULL',
  'ERR_DISK_FAILED',
  'ERR_CLUSTER',
] as const;

export type TangoErrorCode = (typeof CODES)[number];

const FIELDS = ['position', 'epoch', 'object', 'key', 'index'] as const;

/** Which position, epoch, object, key or part of a change an error is about. */
export interface TangoErrorDetails {
  readonly position?: number;
  readonly epoch?: number;
  readonly object?: string;
  readonly key?: unknown;
  /** Of the operation that failed, among those of one change; from 0. */
  readonly index?: number;
  readonly cause?: unknown;
}

/** A TangoError as plain data: what survives postMessage. */
export interface PlainTangoError extends TangoErrorDetails {
  readonly code: TangoErrorCode;
  readonly message: string;
  readonly stack?: string;
}

export class TangoError extends Error {
  override readonly name = 'TangoError';
  readonly code: TangoErrorCode;
  // Declared, not defined: absent where nothing was given.
  declare readonly position?: number;
  declare readonly epoch?: number;
  declare readonly object?: string;
  declare readonly key?: unknown;
  declare readonly index?: number;

  static {
    keepName(TangoError, 'TangoError');
  }

  constructor(code: TangoErrorCode, message: string, details: TangoErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    Object.assign(this, given(details, FIELDS));
    this.stack = (stackOf(this) ?? `: ${message}`).replace(/^[^\n:]*/, () => headOf(code, details));
  }

  /** The fields that structured clone and comlink lose; give them to `TangoError.from`. */
  toJSON(): PlainTangoError {
    const { code, message } = this;
    return { code, message, ...given<PlainTangoError>(this, ['stack', ...FIELDS, 'cause']) };
  }

  /** Rebuilds an error that crossed a thread. Anything else becomes ERR_ACTOR_EXITED, as its cause. */
  static from(value: unknown): TangoError {
    if (value instanceof TangoError) return value;
    if (isPlain(value)) {
      const error = new TangoError(value.code, value.message, value);
      if (value.stack !== undefined) error.stack = value.stack;
      return error;
    }
    const clone = fromClone(value);
    if (clone !== undefined) return clone;
    const text = value instanceof Error ? value.message : String(value);
    return new TangoError('ERR_ACTOR_EXITED', text, { cause: value });
  }
}

/** Adds the stack of `edge`'s caller to `error`, which is often made in another turn or thread. */
export function withCaller(error: unknown, edge: (...args: never) => void = withCaller): unknown {
  if (!(error instanceof Error)) return error;
  const here: { stack?: unknown } = {};
  Error.captureStackTrace(here, edge);
  const stack = stackOf(error) ?? String(error);
  const lines = stackOf(here)?.split('\n').slice(1) ?? [];
  const further = lines.filter((line) => !stack.includes(line));
  if (further.length > 0) error.stack = [stack, ...further].join('\n');
  return error;
}

/** undefined: an application's Error.prepareStackTrace makes something else of it, or fails. */
export function stackOf(error: { readonly stack?: unknown }): string | undefined {
  try {
    const { stack } = error;
    return typeof stack === 'string' ? stack : undefined;
  } catch {
    return undefined;
  }
}

/** For a class that the build may have to rename: two have this name, or it uses its own name. */
export function keepName(named: object, name: string): void {
  Object.defineProperty(named, 'name', { value: name });
}

/** A structured clone of an error keeps only message, stack and cause: so the stack begins with the rest. */
function headOf(code: TangoErrorCode, details: TangoErrorDetails): string {
  const { position, epoch, object, index } = details;
  const key = isShort(details.key) ? details.key : undefined;
  const known = JSON.stringify({ position, epoch, object, key, index });
  return known === '{}' ? `TangoError [${code}]` : `TangoError [${code}] ${encodeURI(known)}`;
}

/** What survives JSON and fits in a line of a stack. */
function isShort(key: unknown): boolean {
  if (typeof key === 'string') return key.length <= KEY_LENGTH_MAX;
  return typeof key === 'boolean' || Number.isFinite(key);
}

const KEY_LENGTH_MAX = 256;
const HEAD = /^TangoError \[(ERR_\w+)\](?: (\S+))?:/;

/** A TangoError that went through structured clone; undefined for anything else. */
function fromClone(value: unknown): TangoError | undefined {
  if (!(value instanceof Error)) return undefined;
  const stack = stackOf(value) ?? '';
  const [, code, known] = HEAD.exec(stack) ?? [];
  const { message, cause } = value;
  if (code === undefined || !isPlain({ code, message })) return undefined;
  const details = known === undefined ? {} : (JSON.parse(decodeURI(known)) as TangoErrorDetails);
  const error = new TangoError(code as TangoErrorCode, message, { ...details, cause });
  error.stack = stack;
  return error;
}

function given<T extends object>(from: T, names: readonly (keyof T)[]): Partial<T> {
  const known = names.filter((name) => from[name] !== undefined);
  return Object.fromEntries(known.map((name) => [name, from[name]])) as Partial<T>;
}

function isPlain(value: unknown): value is PlainTangoError {
  if (typeof value !== 'object' || value === null) return false;
  const { code, message } = value as { code?: unknown; message?: unknown };
  return CODES.some((known) => known === code) && typeof message === 'string';
}
