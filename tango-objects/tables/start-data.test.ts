/** The start data of a thread must not keep the owner's first table in memory. */
import { deepEqual } from 'node:assert/strict';
import { syncBuiltinESMExports } from 'node:module';
import threads, { Worker, type WorkerOptions } from 'node:worker_threads';
import { until } from '../../shared-memory/testing/within.ts';
import type { Tango } from '../tango.ts';
import { collectGarbage } from '../testing/support/heap-bytes.ts';
import { OpenedLogs, viewsOf } from '../testing/support/opened-logs.ts';
import { entriesOf } from '../testing/support/view-entries.ts';
import type { EntryTable } from './entry-table.ts';

process.env.TANGOLOG_TEST_TABLE_BYTES = '2000';

const logs = new OpenedLogs({ compaction: false, actorThreads: 2 });
const test = logs.suite('the start data of threads');

/** The threads that the current test has started. It records only sizes, so as to retain no buffer itself. */
const started: { name: string; sizes: number[] }[] = [];

function bufferSizesIn(data: unknown): number[] {
  if (data instanceof SharedArrayBuffer) return [data.byteLength];
  if (ArrayBuffer.isView(data)) return bufferSizesIn(data.buffer);
  return typeof data === 'object' && data ? Object.values(data).flatMap(bufferSizesIn) : [];
}

class RecordedWorker extends Worker {
  constructor(entry: string | URL, options: WorkerOptions = {}) {
    super(entry, options);
    started.push({ name: options.name!, sizes: bufferSizesIn(options.workerData) });
  }
}
Object.assign(threads, { Worker: RecordedWorker });
syncBuiltinESMExports();

/** Gives the map a new table, whose size no other buffer has. */
async function writeTable(tango: Tango, bytes: number): Promise<void> {
  const map = await tango.map('items');
  await map.set('key', 'x'.repeat(bytes));
  await tango.checkpoint();
  await until('the rebase', () => viewsOf(tango).largeViews.running === 0);
}

/** Opens a store with a table, and starts the journal's and the housekeeper's threads. */
async function openWithTable() {
  const first = await logs.openWithThreads({ directory: logs.directory });
  await writeTable(first, 54_321);
  await first.close();
  started.length = 0;
  const tango = await logs.openWithThreads({ directory: logs.directory });
  const map = await tango.map('items');
  const table = new WeakRef((entriesOf(map).rows!.table as EntryTable).bytes.buffer);
  const bytes = table.deref()!.byteLength;
  await tango.register('other', { durability: 'later' });
  return { tango, table, bytes };
}

test('only the thread that starts the registries receives the tables', async () => {
  const { tango, bytes } = await openWithTable();
  const receivers = (): string[] =>
    started.filter(({ sizes }) => sizes.includes(bytes)).map(({ name }) => name);
  deepEqual([started.length, receivers()], [2, []]);
  await logs.attachThread(tango);
  deepEqual([started.length, receivers()], [5, ['tangolog actors 0']]);
});

test('the owner does not retain the tables that it has sent', async () => {
  const { tango, table } = await openWithTable();
  await logs.attach(tango);
  await writeTable(tango, 43_210);
  await until('the owner has released the table', () => {
    collectGarbage();
    return table.deref() === undefined;
  });
});

test.run();
