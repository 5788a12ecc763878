/** The operations and stored fields of the directory (hosting/directory.ts). */
import type { Position } from '../records/log.ts';
import type { ObjectId } from '../records/record.ts';

export interface Creation {
  readonly name: string;
  readonly type: string;
  readonly refers?: true;
  /**
   * The number of streams that the writer knew to be allocated. Only `tangolog recover` reads it, to find out
   * how many lost operations were creations. Absent before format 5.
   */
  readonly streams?: number;
}

export interface Drop {
  /** The name of the object to drop. */
  readonly drop: string;
  /** The trim mark at the time of the drop. Objects that were dropped below it are removed from `dropped`. */
  readonly trimmed: Position;
}

export interface Rename {
  /** The current name of the object. */
  readonly rename: string;
  readonly to: string;
  /** The trim mark at the time of the rename. Names that ended below it are forgotten. */
  readonly trimmed: Position;
}

/** The options of open() that the log remembers (compaction/retention.ts). */
export interface StoredOptions {
  readonly historyBytes?: number;
  readonly compaction?: boolean;
}

/** The operations that the library writes by itself. They change no name that is in use. */
export type Bookkeeping =
  /** Raises `historyBytes`, and replaces `compaction`. */
  | { readonly options: StoredOptions }
  /** Records that an object has a codec. */
  | { readonly codec: ObjectId }
  /** Forgets the objects that were dropped, and the names that ended, below a trim mark. */
  | { readonly forget: Position };

export type Operation = Creation | Drop | Rename | Bookkeeping;

/** The stored fields that this version knows. Any other field causes ERR_UNSUPPORTED. */
export const DIRECTORY_FIELDS = {
  create: ['name', 'type', 'refers', 'streams'],
  drop: ['drop', 'trimmed'],
  rename: ['rename', 'to', 'trimmed'],
  options: ['options'],
  codec: ['codec'],
  forget: ['forget'],
  'stored options': ['historyBytes', 'compaction'],
  'former name': ['id', 'name', 'at', 'index'],
  entry: ['id', 'type', 'since', 'refers', 'codec'],
  state: ['entries', 'dropped', 'forgotten', 'drops', 'streams', 'free', 'formerNames', 'options'],
} as const;

const KINDS = ['drop', 'rename', 'options', 'codec', 'forget'] as const;

/** Classifies a stored operation, which may be any value. */
export function kindOf(operation: unknown): 'create' | (typeof KINDS)[number] {
  if (typeof operation !== 'object' || operation === null) return 'create';
  return KINDS.find((kind) => kind in operation) ?? 'create';
}
