/** A copy of a running log, as a store of its own: all that is below the tail of one moment. */
import { randomInt } from 'node:crypto';
import { firstIncarnation, processAfter, processOf } from '../../shared-memory/process-table.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import { type Procedure, pause } from '../log/procedure.ts';
import { readPosition } from '../log/read.ts';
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

/** Resolves to the position that the copy reaches, exclusive. */
export async function backUp(log: LogToCopy, directory: string): Promise<Position> {
  const { path, lock, folder } = await takeDirectory(directory, 'backup');
  try {
    if (hasStore(path)) throw new Error('there is a store already');
    const store = beginStore(folder, shapeOf(log.client.memory.sizes, randomInt(ID_END)));
    try {
      const end = await log.run(copy(log, store));
      nameStore(folder);
      return end;
    } catch (error) {
      removeUnnamed(folder);
      throw error;
    } finally {
      store.file.close();
    }
  } catch (error) {
    throw unusable(path, error);
  } finally {
    await lock.release();
  }
}

function* copy({ client, holds }: LogToCopy, { file, shape }: StoreFile): Procedure<Position> {
  const { sequencer, threads, processes } = client.memory;
  const end = client.tail();
  let held = sequencer.trimMark();
  holds.hold(held);
  try {
    // A trim that had begun before it saw the hold.
    const trimMark = Math.min(end, sequencer.trimMark());
    const writer = new JournalWriter(file, shape, { ...EMPTY, mark: trimMark, trimMark });
    const batches = new LogBatches(client, shape.segmentBytes);
    // Threads that open the copy get numbers that no thread has had here, in any process: also not in one
    // that has come and gone while this one was cut off.
    const numbered = (): number => {
      if (processes === undefined) return threads.numbered();
      const highest = Math.max(processes.highest(), processOf(batches.writtenBy));
      return firstIncarnation(processAfter(highest, 1));
    };
    const write = (): void => {
      // No position above the copy was ever granted there.
      const head = { trimMark, threads: numbered(), window: 0 };
      client.outside(() => writer.write(batches.batch, head));
    };
    // Once at least: a store has its end from its last batch.
    do {
      batches.collect(writer, end);
      const isStuck = batches.batch.positions === 0 && writer.mark < end;
      // Its writer has some time to finish, and then it is decided.
      if (isStuck) yield* readPosition(client, writer.mark);
      else write();
      holds.hold(writer.mark);
      holds.release(held);
      held = writer.mark;
      yield* pause(0);
    } while (writer.mark < end);
    return end;
  } finally {
    holds.release(held);
  }
}
