/**
 * A thread that sleeps with an open iterator, while its table is replaced and trimmed. For each message, it
 * opens an iterator and blocks until the message's word is set. It then posts the iterator's elements and
 * the current elements.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { attach } from '../../tango.ts';
import { dump, openCollection } from './collections.ts';

const SLEEP_MS_MAX = 120_000;

const opened = attach(workerData.handle).then((tango) => openCollection(tango, workerData.kind));

parentPort?.on('message', async (word: Int32Array) => {
  const collection = await opened;
  const iterator = collection[Symbol.iterator]();
  parentPort?.postMessage('asleep');
  Atomics.wait(word, 0, 0, SLEEP_MS_MAX);
  parentPort?.postMessage([[...iterator], dump(collection)]);
});
