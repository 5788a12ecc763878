/** The `durability` option and its validation. */
import { checkKeys, invalid } from '../../common/arguments.ts';

/**
 * Whether a change waits for the disk. It can be set for a log, an object or a transaction. See
 * docs/operations/durability.md.
 *
 * - `'commit'`: a call completes once its result is durable.
 * - `'later'`: a call completes without waiting. Changes are flushed within about 100 ms, and a crash can
 *   lose them. {@link Tango.flush} waits for them.
 */
export type Durability = 'commit' | 'later';

/** The options that every built-in object accepts. */
export interface ObjectOptions {
  /**
   * Whether this thread's changes to the object wait for the disk.
   * @default The `durability` option of the log.
   */
  readonly durability?: Durability | undefined;
}

/** Validates a `durability` option, which may be undefined. Throws ERR_INVALID_ARGUMENT. */
export function checkDurability(durability: unknown): Durability | undefined {
  if (durability === undefined || isDurability(durability)) return durability;
  throw invalid('durability', durability, "'commit' or 'later'");
}

/** Validates the options of an object whose only option is `durability`. Throws ERR_INVALID_ARGUMENT. */
export function checkObjectOptions(what: string, options: ObjectOptions): void {
  checkKeys(what, options, ['durability']);
  checkDurability(options.durability);
}

/**
 * Returns the `durability` in `options`, or undefined if it is missing or invalid. It does not throw,
 * because a custom class may have an option of that name with another meaning.
 */
export function durabilityIn(options: unknown): Durability | undefined {
  const { durability } = (options ?? {}) as { durability?: unknown };
  return isDurability(durability) ? durability : undefined;
}

/**
 * Returns the durability with which an object is created or dropped: 'commit' if its options say so, and
 * otherwise undefined, which selects the log's default.
 */
export function commitIn(options: unknown): 'commit' | undefined {
  return durabilityIn(options) === 'commit' ? 'commit' : undefined;
}

function isDurability(value: unknown): value is Durability {
  return value === 'commit' || value === 'later';
}
