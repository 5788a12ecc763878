/** `tangolog import --map`: loads CSV or JSON into a new map, atomically (docs/guides/importing.md). */

import { getHeapStatistics } from 'node:v8';
import { TangoError } from '../../../common/tango-error.ts';
import { count } from '../../../common/text/numbers.ts';
import type { ReportProgress } from '../../../common/text/progress.ts';
// This is the bundle, which loads several times faster than the modules in it.
import { open, Tango } from '../../../index.ts';
import { checkUnreservedName } from '../../../runtime/objects/base/object-type.ts';
import { AS_TOOL } from '../../../runtime/options/open-options.ts';
import { hasStore } from '../../../runtime/store/locks/store-directory.ts';
import { createStore } from '../create-store.ts';
import type { Fill } from './add-map.ts';
import { MapFiller } from './fill-map.ts';
import { type RecordInput, readRecords } from './read-records.ts';
import { atLine, type InputRecord, inputError, type RecordOptions } from './record.ts';
import { storedValue } from './record-fields.ts';
import { RecordKeys } from './record-keys.ts';

/** Limits the changes before the first checkpoint. In the heap, a short record is several times larger. */
const HEAP_SHARE = 1 / 64;

export interface RecordImportOptions extends RecordOptions {
  /** The name of the new map. */
  readonly map: string;
  /** The size limit of a new store. */
  readonly logBytes?: number | undefined;
  /** Aborting stops the import between two batches of records, with ERR_ABORTED. */
  readonly signal?: AbortSignal | undefined;
  readonly report?: ReportProgress | undefined;
}

export interface ImportedRecords {
  readonly records: number;
  /** What the import has done besides storing the records, such as skipping a title. */
  readonly notes: readonly string[];
}

/** Creates the store if `directory` has none. If the import fails, it leaves no map and no new store. */
export async function importRecords(
  directory: string,
  input: RecordInput,
  options: RecordImportOptions,
): Promise<ImportedRecords> {
  const { map: name, key, logBytes, signal, report } = options;
  checkUnreservedName('--map', name);
  const notes = new Set<string>();
  const note = (text: string): void => void notes.add(text);
  const batches = readRecords(input, options, note);
  // Read BEFORE opening the store, so that a wrong file or flag does not change the store at all.
  let next = await batches.next();
  const keys = new RecordKeys(key, next.done ? {} : next.value[0].fields, options.exported);
  if (!next.done) checkKey(next.value[0], keys);
  if (key === undefined && !options.entries)
    notes.add("without --key, the key is the record's number, from 1");
  const fill: Fill<ImportedRecords> = async (map, reserve) => {
    const filler = new MapFiller(map, keys, reserve);
    const describe = (): string => `imported ${count(filler.count, 'record')}`;
    for (; !next.done && !signal?.aborted; next = await batches.next()) {
      const values = next.value.map((record) => storedValue(record, options, note));
      await filler.add(next.value, values);
      report?.(describe);
    }
    if (signal?.aborted) throw new TangoError('ERR_ABORTED', 'the import was interrupted');
    report?.(() => `${describe()}, finishing`);
    return { records: filler.count, notes: [...notes] };
  };
  report?.(() => 'opening the store');
  if (hasStore(directory)) {
    if (logBytes === undefined) return (await import('./add-map.ts')).addMap(directory, name, fill);
    throw inputError(`--log-bytes applies only to a new store: directory=${directory}`);
  }
  return createStore(directory, input.file, async (folder) => {
    // Automatic checkpoints move the records out of the heap, whose size would otherwise limit the import.
    await using tango = await open({
      ...AS_TOOL,
      directory: folder,
      logBytes,
      historyBytes: 0,
      durability: 'later',
    });
    const map = await tango.map(name);
    Tango.beginLoad(tango, HEAP_SHARE * getHeapStatistics().heap_size_limit);
    const imported = await fill(map);
    await tango.forget(await tango.checkpoint());
    await tango.flush();
    return imported;
  });
}

function checkKey(record: InputRecord, keys: RecordKeys): void {
  try {
    keys.of(record, 1);
  } catch (error) {
    throw atLine(record.line, error);
  }
}
