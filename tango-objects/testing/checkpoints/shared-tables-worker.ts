/** Opens a NumberTable, and either dies while it fills the table or blocks until a rebase has completed. */
import { parentPort, workerData } from 'node:worker_threads';
import { SharedTable } from '../../../shared-memory/shared-table.ts';
import { attach, type Tango } from '../../tango.ts';
import { NumberTable } from './number-table.ts';

export interface TableWorkerData {
  readonly handle: Tango['handle'];
  /** The part in the middle of which the thread exits. */
  readonly diesAtPart?: number;
}

async function run({ handle, diesAtPart }: TableWorkerData): Promise<void> {
  const { tryFill } = SharedTable.prototype;
  SharedTable.prototype.tryFill = function (index, part) {
    if (index !== diesAtPart) return tryFill.call(this, index, part);
    this.bytes.set(part.subarray(0, part.length / 2), index * part.length);
    return process.exit();
  };
  const tango = await attach(handle);
  const numbers = await tango.object(NumberTable, 'numbers');
  const { table } = numbers;
  parentPort?.postMessage('opened');
  while (numbers.table === table) numbers.all();
  parentPort?.postMessage(numbers.table);
  await tango.close();
}

void run(workerData);
