/** Opens the client for a task of any workload. */
import type { AppendTask } from './clients/append-client.ts';
import type { FillTask } from './clients/fill-client.ts';
import { type NodeTask, openNodeClient } from './clients/node-client.ts';
import { type ObjectTask, openObjectClient } from './clients/object-client.ts';
import { openPlaybackClient, type PlaybackTask } from './clients/playback-client.ts';
import { openReadClient, type ReadTask } from './clients/read-client.ts';
import { openTransactionClient, type TransactionTask } from './clients/transaction-client.ts';
import { openViewClient, type ViewTask } from './clients/view-client.ts';
import type { LoadClient } from './load.ts';
import type { ThreadTime } from './thread-time.ts';

/** Describes what a client does. A task must be structured-cloneable. */
export type ClientTask =
  | AppendTask
  | ReadTask
  | FillTask
  | PlaybackTask
  | TransactionTask
  | ObjectTask
  | NodeTask
  | ViewTask;

/** Opens a client in the calling thread. `time` is the clock of its load. */
export async function openClient(task: ClientTask, time: ThreadTime): Promise<LoadClient> {
  switch (task.kind) {
    // The append and fill clients are imported lazily, because they use the log's internal modules, which
    // load slowly.
    case 'append':
      return (await import('./clients/append-client.ts')).openAppendClient(task);
    case 'read':
      return openReadClient(task);
    case 'fill':
      return (await import('./clients/fill-client.ts')).openFillClient(task, time);
    case 'playback':
      return openPlaybackClient(task);
    case 'transaction':
      return openTransactionClient(task);
    case 'object':
      return openObjectClient(task);
    case 'node':
      return openNodeClient(task);
    case 'view':
      return openViewClient(task, time);
    default:
      return unknownTask(task);
  }
}

function unknownTask(task: never): never {
  throw new Error(`unknown client task: task=${JSON.stringify(task)}`);
}
