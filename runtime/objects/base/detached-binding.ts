/** Creates read-only objects that are not connected to the live log, for snapshots and checkpoints. */
import { TangoError } from '../../../common/tango-error.ts';
import type { LogReference } from '../records/log-reference.ts';
import type { ObjectId, Update } from '../records/record.ts';
import { type NewObject, newObject, type ObjectType } from './object-type.ts';
import { running } from './running.ts';
import type { TablePin } from './table-bytes.ts';

/**
 * Creates an object in its initial state. Its changes fail with ERR_UNSUPPORTED. Throws like newObject() if
 * the constructor fails.
 * @param updateAt Reads the update at a log reference. By default, every location counts as trimmed.
 */
export function detachedObject<O>(
  type: ObjectType<O>,
  id: ObjectId,
  name: string,
  options?: unknown,
  updateAt: (at: LogReference) => Update | undefined = () => undefined,
  valuesPin?: () => TablePin,
): NewObject<O> {
  const throwReadOnly = (): never => {
    const text = `a read-only copy of an object cannot be changed: object=${name}; change the live object`;
    throw new TangoError('ERR_UNSUPPORTED', text, { object: name });
  };
  const isInBody = (): boolean => running.length > 0;
  // In a transaction, throw synchronously: a rejected promise would not prevent the commit.
  const rejectReadOnly = (): Promise<never> =>
    isInBody() ? throwReadOnly() : new Promise<never>(throwReadOnly);
  return newObject(type, (bind) => ({
    id,
    name,
    options,
    sessions: undefined,
    time: undefined,
    bind,
    read: () => {},
    isInBody,
    learnDrops: () => {},
    change: rejectReadOnly,
    changeSync: throwReadOnly,
    transact: rejectReadOnly,
    transactSync: throwReadOnly,
    until: rejectReadOnly,
    readLastTable: rejectReadOnly,
    checkpoint: rejectReadOnly,
    writer: 0,
    updateAt,
    valuesPin,
    told: undefined,
    withDurability: (_durability, calls) => calls(),
    turn: async () => {},
    inTurns: (result) => result,
    syncCluster: undefined,
    sendNow: () => {},
  }));
}
