/** The entry file of a thread of the `namespace` experiment. */
import { workerData } from 'node:worker_threads';
import { serveOrders } from '../../harness/order-thread.ts';
import { NodeLoad, type NodeLocation, type NodeOrder, openNodes } from './node-locations.ts';

void serveOrders<NodeOrder>(async () => {
  const location = workerData as NodeLocation;
  const client = await openNodes(location);
  const load = new NodeLoad(client, location);
  return {
    run: (order) => load.run(order),
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
});
