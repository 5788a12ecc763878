/** A client that repeats one call on the nodes of a namespace, in tangolog or in ZooKeeper. */
import { on } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import { processMs } from '../../../cli/run/service-gaps.ts';
import type { NodeAccess, NodeCall } from '../../stores/node-calls.ts';
import type { TangoLocation } from '../../stores/tango-access.ts';
import { openTangoNodes } from '../../stores/tango-nodes.ts';
import type { ZooKeeperLocation } from '../../stores/zookeeper-access.ts';
import { openZooKeeperNodes } from '../../stores/zookeeper-nodes.ts';
import type { Call } from '../knobs.ts';
import type { LoadClient } from '../load.ts';

export type NodeLocation = TangoLocation | ZooKeeperLocation;

export type NodeTask = NodeLocation & {
  readonly kind: 'node';
  readonly client: number;
  readonly call: Call;
  /** The number of consecutive operations per call. */
  readonly burst: number;
} & (
    | { readonly operation: NodeCall }
    /**
     * The watching thread sends a message to the port `watcher` whenever it has registered a watch. The
     * client then stores the current time in `setMs[0]`, which is shared memory, and sets node 0.
     */
    | { readonly operation: 'watch'; readonly watcher: MessagePort; readonly setMs: Float64Array }
  );

export function openNodes(location: NodeLocation, client: number): Promise<NodeAccess> {
  return location.store === 'tangolog'
    ? openTangoNodes(location, client)
    : openZooKeeperNodes(location, client);
}

export async function openNodeClient(task: NodeTask): Promise<LoadClient> {
  const nodes = await openNodes(task, task.client);
  if (task.operation === 'watch') {
    const watches = on(task.watcher, 'message');
    return {
      async call() {
        await watches.next();
        // Store the time BEFORE the set, because the watching thread reads it when the event arrives.
        task.setMs[0] = processMs();
        await nodes.awaited.set?.(0);
      },
      async [Symbol.asyncDispose]() {
        task.watcher.close();
        await nodes[Symbol.asyncDispose]();
      },
    };
  }
  await nodes.prepare();
  const { operation, burst } = task;
  const blocking = task.call === 'promise' ? undefined : nodes.blocking[operation];
  const awaited = nodes.awaited[operation];
  let number = 0;
  return {
    operationsPerCall: burst,
    callSync:
      blocking &&
      (() => {
        for (let i = 0; i < burst; i++) blocking(number++);
      }),
    call:
      awaited &&
      (async () => {
        for (let i = 0; i < burst; i++) await awaited(number++);
      }),
    [Symbol.asyncDispose]: () => nodes[Symbol.asyncDispose](),
  };
}
