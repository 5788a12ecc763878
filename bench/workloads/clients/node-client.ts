/** A client that repeats one call on the nodes of a namespace, in tangolog or in ZooKeeper. */
import { on } from 'node:events';
import type { MessagePort } from 'node:worker_threads';
import type { Client, ClientContext } from '../../define-workload.ts';
import { processMs } from '../../harness/service-gaps.ts';
import type { NodeAccess, NodeCall } from '../../stores/node-calls.ts';
import type { Location, TangoLocation } from '../../stores/store.ts';
import { openTangoNodes } from '../../stores/tangolog.ts';
import { openZooKeeperNodes } from '../../stores/zookeeper.ts';

export type NodeTask = Location & {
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

export const READS: readonly string[] = ['get', 'exists', 'children'];

export function openNodes(location: Location, client: number): Promise<NodeAccess> {
  return location.store === 'zookeeper'
    ? openZooKeeperNodes(location, client)
    : openTangoNodes(location as TangoLocation, client);
}

export async function client({ data: task, index, use }: ClientContext<NodeTask>): Promise<Client> {
  const nodes = use(await openNodes(task, index));
  if (task.operation === 'watch') {
    const watches = on(use(task.watcher), 'message');
    const call = async (): Promise<void> => {
      await watches.next();
      // Store the time BEFORE the set, because the watching thread reads it when the event arrives.
      task.setMs[0] = processMs();
      await nodes.awaited.set?.(0);
    };
    return { call };
  }
  await nodes.prepare();
  const { operation, burst } = task;
  const [blocking, awaited] = [nodes.blocking[operation], nodes.awaited[operation]];
  // A read of an existing node returns a truthy value.
  const isRead = task.store === 'tangolog' && READS.includes(operation);
  const counts = { failed: 0 };
  let number = 0;
  const callSync = (): void => {
    for (let i = 0; i < burst; i++) if (!blocking?.(number++) && isRead) counts.failed++;
  };
  const call = async (): Promise<void> => {
    let failed = 0;
    for (let i = 0; i < burst; i++) if (!(await awaited?.(number++)) && isRead) failed++;
    counts.failed += failed;
  };
  return {
    callSync: blocking && callSync,
    call: awaited && call,
    operationsPerCall: burst,
    counts,
  };
}
