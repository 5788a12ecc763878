/** A worker for the ledger tests. It appends numbers to its own ledger until it is killed or fenced. */
import { parentPort, workerData } from 'node:worker_threads';
import { attach, TangoError } from 'tangolog';
import type { TangoHandle } from '../../../runtime/tango-handle.ts';

const CONCURRENCY = 10;

async function main(): Promise<void> {
  const tango = await attach(workerData as TangoHandle);
  const ledgers = await tango.ledgers('l');
  const ledger = await ledgers.create();
  const report = (entry: number): void => parentPort?.postMessage({ ledger, entry });
  try {
    for (let i = 0; ; i += CONCURRENCY) {
      const appends: Promise<void>[] = [];
      for (let j = i; j < i + CONCURRENCY; j++) {
        appends.push(ledgers.append(ledger, Buffer.from(`${j}`)).then(report));
      }
      await Promise.all(appends);
    }
  } catch (error) {
    if (!(error instanceof TangoError) || error.code !== 'ERR_SEALED') throw error;
    await tango.close();
  }
}

void main();
