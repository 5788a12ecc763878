/** The entry file of a client thread. Opens the client for its task and runs one load per order. */
import { workerData } from 'node:worker_threads';
import { processMs } from '../../cli/run/service-gaps.ts';
import { type OrderHandler, serveOrders } from '../harness/order-thread.ts';
import type { ClientAnswer, ClientData, LoadOrder } from './client-orders.ts';
import { openClient } from './client-tasks.ts';
import { isBlocking, paceOf, runLoad } from './load.ts';
import { LoadRecord } from './load-record.ts';
import { ThreadTime } from './thread-time.ts';

async function open(data: ClientData): Promise<OrderHandler<LoadOrder, ClientAnswer>> {
  const time = new ThreadTime();
  const client = await openClient(data, time);
  const record = new LoadRecord(data.plan, data.record);

  async function run(order: LoadOrder): Promise<ClientAnswer> {
    const { ms, window, share } = order;
    // Convert the order's times from the process's clock to this thread's clock.
    const offsetMs = processMs() - time.now();
    const startMs = order.startMs === undefined ? time.now() : order.startMs - offsetMs;
    const beginMs = order.beginMs === undefined ? startMs : order.beginMs - offsetMs;
    const pace = share && paceOf(share, beginMs, client.operationsPerCall);
    record.begin(startMs);
    // Discard the counts from before this load.
    client.takeCounts?.();
    await time.wait(startMs, false);
    await runLoad(client, { endMs: startMs + ms, window, pace }, record, time);
    return {
      operations: record.operations,
      counts: client.takeCounts?.() ?? {},
      blocked: isBlocking(client, window),
    };
  }

  return { run, [Symbol.asyncDispose]: () => client[Symbol.asyncDispose]() };
}

void serveOrders(() => open(workerData as ClientData));
