/** A copy of a running log, as a store of its own: all that is below the tail of one moment. */
import { randomInt } from 'node:crypto';
import { TangoError } from '../../common/tango-error.ts';
import { untilDurableOrRefused } from '../log/durable-results.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import { type Procedure, pause } from '../log/procedure.ts';
import { readPosition } from '../log/read.ts';
import { countTrimmed } from '../log/trimmed-count.ts';
import type { JournalFolder } from './journal-folder.ts';
import { EMPTY, JournalWriter } from './journal-writer.ts';
import { LogBatches } from './log-batches.ts';
import { hasStore, takeDirectory, unusable } from './store-directory.ts';
import { beginStore, nameStore, removeUnnamed, type StoreFile } from './store-file.ts';
import { ID_END, shapeOf } from './store-shape.ts';

export interface LogToCopy {
  readonly client: LogClient;
  run<T>(procedure: Procedure<T>): Promise<T>;
  readonly holds: { hold(position: Position): void; release(position: Position): void };
}

interface BackupSource extends LogToCopy {
  /** See BackendClient in runtime/backends/backend.ts. */
  readonly backend: { incarnationsUsed(writtenBy: number): number };
}

/** Trims may overtake a copy. After this many attempts the backup fails. */
const ATTEMPTS_MAX = 3;

/**
 * Resolves to the position that the copy reaches, exclusive. Rejects with ERR_TRIMMED if trims overtake it.
 */
export async function backUp(log: BackupSource, directory: string): Promise<Position> {
  const { path, lock, folder } = await takeDirectory(directory, 'backup');
  try {
    if (hasStore(path)) throw new Error('there is a store already');
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const end = await tryBackUp(log, folder);
      if (end !== undefined) return end;
    }
    const text = `trims removed entries before the backup had copied them: attempts=${ATTEMPTS_MAX}`;
    throw new TangoError(
      'ERR_TRIMMED',
      `${text}; do not call log.trim() or log.trimPrefix() during a backup`,
    );
  } catch (error) {
    throw unusable(path, error);
  } finally {
    await lock.release();
  }
}

/** Resolves to undefined if a trim has overtaken the copy. Only a complete copy stays in the folder. */
async function tryBackUp(log: BackupSource, folder: JournalFolder): Promise<Position | undefined> {
  const store = beginStore(folder, shapeOf(log.client.memory.sizes, randomInt(ID_END)));
  let isComplete = false;
  try {
    const end = await log.run(copy(log, store));
    if (end === undefined) return undefined;
    nameStore(folder);
    isComplete = true;
    return end;
  } finally {
    if (!isComplete) removeUnnamed(folder);
    store.file.close();
  }
}

/**
 * Copies every position below the tail. Checkpoints respect the hold, but the application's own trims do not:
 * returns undefined if an entry that existed when the tail was read has been trimmed before it was copied.
 */
function* copy(
  { client, holds, backend }: BackupSource,
  { file, shape }: StoreFile,
): Procedure<Position | undefined> {
  const { sequencer } = client.memory;
  let held = sequencer.trimMark();
  holds.hold(held);
  try {
    // A trim may have begun before the hold was visible.
    const trimMark = sequencer.trimMark();
    const trimmedBefore = yield* countTrimmed(client, trimMark, client.tail());
    // The moment of the backup, AFTER the count. A position stays trimmed, so any later trim raises the
    // count.
    const end = client.tail();
    const writer = new JournalWriter(file, shape, { ...EMPTY, mark: trimMark, trimMark });
    const batches = new LogBatches(client, shape.segmentBytes);
    const write = (): void => {
      const threads = backend.incarnationsUsed(batches.writtenBy);
      // No position above the copy was ever granted there.
      const head = { trimMark, threads, window: 0, hasNoTrims: true };
      client.outside(() => writer.write(batches.batch, head));
    };
    // Once at least: a store has its end from its last batch.
    do {
      batches.collect(writer, end);
      // AFTER the entries were read.
      if (sequencer.trimMark() > writer.mark && writer.mark < end) return undefined;
      const isStuck = batches.batch.positions === 0 && writer.mark < end;
      // Its writer has some time to finish, and then it is decided.
      if (isStuck) yield* readPosition(client, writer.mark);
      else write();
      holds.hold(writer.mark);
      holds.release(held);
      held = writer.mark;
      yield* pause(0);
    } while (writer.mark < end);
    if (batches.trimmedPositions !== trimmedBefore) return undefined;
    // Only a full or failed disk lets the copy contain changes that are not durable.
    yield* untilDurableOrRefused(client, end);
    return end;
  } finally {
    holds.release(held);
  }
}
