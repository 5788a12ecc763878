/**
 * A thread that blocks with an open iterator, while its table is replaced and trimmed. When it receives a
 * message, it posts the iterator's elements and the current elements.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { block } from '../../../shared-memory/testing/block.ts';
import { attach } from '../../tango.ts';
import { dump, openCollection } from './collections.ts';

const POLL_MS = 20;

void attach(workerData.handle).then(async (tango) => {
  const collection = await openCollection(tango, workerData.kind);
  const iterator = collection[Symbol.iterator]();
  parentPort!.postMessage('asleep');
  while (receiveMessageOnPort(parentPort!) === undefined) block(POLL_MS);
  parentPort!.postMessage([[...iterator], dump(collection)]);
});
