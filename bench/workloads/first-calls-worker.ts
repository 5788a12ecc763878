/** A new thread that makes its first calls and reports their times. */
import { parentPort, workerData } from 'node:worker_threads';
import { type FirstCallsTask, makeFirstCalls } from './first-calls.ts';

// `parentPort` is null if the main thread imports this file.
if (parentPort !== null) {
  const port = parentPort;
  void makeFirstCalls(workerData as FirstCallsTask).then((calls) => port.postMessage(calls));
}
