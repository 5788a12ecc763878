/** Whether a caller waits for the disk: an option of a log, of an object and of a transaction. */
import { checkKeys, invalid } from '../../common/arguments.ts';

export type Durability = 'commit' | 'later';

/** What every kind of object can be opened with. */
export interface ObjectOptions {
  /** Whether this thread's changes of the object wait for the disk; default: as the log's option says. */
  readonly durability?: Durability | undefined;
}

/** Throws ERR_INVALID_ARGUMENT. */
export function checkDurability(durability: unknown): Durability | undefined {
  if (durability === undefined || isDurability(durability)) return durability;
  throw invalid('durability', durability, "'commit' or 'later'");
}

/** For objects that have no other options. Throws ERR_INVALID_ARGUMENT. */
export function checkObjectOptions(what: string, options: ObjectOptions): void {
  checkKeys(what, options, ['durability']);
  checkDurability(options.durability);
}

/** Refuses nothing: an application's class may have an option of that name that means something else. */
export function durabilityIn(options: unknown): Durability | undefined {
  const { durability } = (options ?? {}) as { durability?: unknown };
  return isDurability(durability) ? durability : undefined;
}

/**
 * The durability with which an object is created or dropped: 'commit' if its options say so, otherwise
 * undefined, which leaves it to the log.
 */
export function commitIn(options: unknown): 'commit' | undefined {
  return durabilityIn(options) === 'commit' ? 'commit' : undefined;
}

function isDurability(value: unknown): value is Durability {
  return value === 'commit' || value === 'later';
}
