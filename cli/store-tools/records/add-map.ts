/**
 * Adds a map to an existing store atomically. The map is filled under a unique temporary name, and then
 * renamed. The import holds the lock of that name, so a temporary map without a holder has been abandoned.
 */
import { randomUUID } from 'node:crypto';
import { show } from '../../../common/arguments.ts';
import { TangoError } from '../../../common/tango-error.ts';
import { PositionReader } from '../../../runtime/objects/records/log.ts';
import { openAs } from '../../../runtime/open.ts';
import { EntryKind } from '../../../shared-memory/entry-layout.ts';
import type { TangoMap } from '../../../tango-objects/map/tango-map.ts';
import { Tango } from '../../../tango-objects/tango.ts';

const TEMPORARY_NAME = /^import\.unfinished\.[\da-f-]{36}$/;

/** Fills the map. It calls `checkSpace`, which may throw, after each batch of records. */
export type Fill<T> = (map: TangoMap<unknown, unknown>, checkSpace?: () => void) => Promise<T>;

/** Rejects like open() and `fill`, or with ERR_OBJECT_EXISTS. */
export async function addMap<T>(directory: string, name: string, fill: Fill<T>): Promise<T> {
  await using tango = await openForImport(directory, name);
  await dropAbandonedMaps(tango);
  const temporary = `import.unfinished.${randomUUID()}`;
  // Acquire the lock BEFORE the map exists. Closing the log releases the lock.
  await (await tango.lock(temporary)).acquire();
  try {
    const map = await tango.map(temporary, { durability: 'later' });
    const result = await fill(map, () => tango.checkSpace());
    // The disk always holds a prefix of the log, so a durable rename implies that all records are durable.
    await tango.rename(temporary, name);
    return result;
  } catch (error) {
    // If this fails too, the next import drops the map.
    await tango.drop(temporary).catch(() => {});
    throw (error as TangoError).code === 'ERR_OBJECT_EXISTS' ? existsError(name) : error;
  }
}

/**
 * A store does not record how much history its application retains, so the import trims history only if it
 * runs out of space. It never trims a log with entries from `log.append`, which no checkpoint preserves.
 */
async function openForImport(directory: string, name: string): Promise<InspectedTango> {
  const options = { directory, processes: true };
  const tango = await openAs(InspectedTango, { ...options, compaction: false });
  let isReturned = false;
  try {
    if ((await tango.names()).includes(name)) throw existsError(name);
    isReturned = tango.hasRawEntries();
    if (isReturned) return tango;
  } finally {
    if (!isReturned) await tango.close();
  }
  return openAs(InspectedTango, { ...options, historyBytes: Infinity });
}

async function dropAbandonedMaps(tango: InspectedTango): Promise<void> {
  for (const name of await tango.names()) {
    if (!TEMPORARY_NAME.test(name)) continue;
    await using hold = await (await tango.lock(name)).tryAcquire();
    if (hold !== undefined) await tango.drop(name);
  }
}

function existsError(name: string): TangoError {
  const text = `an object with this name already exists: map=${show(name)}`;
  const remedy = 'choose another name, or drop the object in tangolog shell';
  return new TangoError('ERR_OBJECT_EXISTS', `${text}; ${remedy}`, { object: name });
}

class InspectedTango extends Tango {
  /** Unlike objects(), this does not load and measure the objects. */
  async names(): Promise<string[]> {
    await this.sync();
    return this.world.directory.list().map(({ name }) => name);
  }

  /**
   * Without compaction, the log does not enforce its data limit. This throws ERR_LOG_FULL before the import
   * uses up the space that the application needs for its own changes and its next checkpoint.
   */
  checkSpace(): void {
    const { compaction, client } = this.world;
    if (compaction.isOn) return;
    const { used, limit } = this.stats().memory;
    const free = Math.min(client.space.free(), client.space.limit - client.space.used());
    if (used <= Math.min(limit, free)) return;
    const text = 'the records do not fit, and the import does not trim entries from log.append';
    const remedy = 'raise logBytes, free disk space, or call checkpoint() and forget()';
    throw new TangoError(
      'ERR_LOG_FULL',
      `${text}: used=${used}, max=${limit}, free=${free}; ${remedy}`,
    );
  }

  /** Whether the log retains an entry from `log.append`. */
  hasRawEntries(): boolean {
    const { client } = this.world;
    const reader = new PositionReader(client);
    const end = client.tail();
    for (let position = client.memory.sequencer.trimMark(); position < end; position++) {
      if (reader.read(position, ({ kind }) => kind === EntryKind.APPLICATION) === true) return true;
    }
    return false;
  }
}
