/** The entry file of a thread of the `namespace` experiment. */
import { workerData } from 'node:worker_threads';
import { serveOrders } from '../../harness/order-thread.ts';
import { NodeLoad, type NodeOrder, type NodePlace, openNodes } from './node-places.ts';

void serveOrders<NodeOrder>(async () => {
  const place = workerData as NodePlace;
  const client = await openNodes(place);
  const load = new NodeLoad(client, place);
  return {
    run: (order) => load.run(order),
    [Symbol.asyncDispose]: () => client[Symbol.asyncDispose](),
  };
});
