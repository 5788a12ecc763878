/** A worker for window.test.ts. It checks the whole history and reports the result through its exit code. */
import { workerData } from 'node:worker_threads';
import { attach } from '../../tango.ts';
import { checkHistory } from './window-history.ts';

async function main(): Promise<void> {
  const tango = await attach(workerData.handle, { link: workerData.link });
  await checkHistory(tango, workerData.steps);
  await tango.close();
}

void main();
