/** The namespace adapter for ZooKeeper. Each client has its own session and its own subtree. */
import { childOf, DATA, initialPaths, type NodeAccess, nodeOf } from './node-calls.ts';
import type { ZooKeeperLocation } from './zookeeper-access.ts';
import { ANY_VERSION, connectZooKeeper, disconnectZooKeeper, request } from './zookeeper-client.ts';

export async function openZooKeeperNodes(
  { serverPort }: ZooKeeperLocation,
  client: number,
): Promise<NodeAccess> {
  const session = await connectZooKeeper(serverPort);
  const root = `/of-client-${client}`;
  const data = Buffer.from(DATA);
  const node = (number: number): string => root + nodeOf(number);
  const create = (path: string) => request((done) => session.create(root + path, data, done));
  return {
    // There are no blocking calls, because a reply arrives through the event loop.
    blocking: {},
    awaited: {
      create: (number) => create(childOf('/created', number)),
      set: (number) => request((done) => session.setData(node(number), data, ANY_VERSION, done)),
      get: (number) => request((done) => session.getData(node(number), done)),
      exists: (number) => request((done) => session.exists(node(number), done)),
      children: () => request((done) => session.getChildren(`${root}/parent`, done)),
      multi: (number) =>
        request((done) =>
          session
            .transaction()
            .setData(node(number), data, ANY_VERSION)
            .setData(node(number + 1), data, ANY_VERSION)
            .commit(done),
        ),
    },
    async prepare() {
      for (const path of ['', ...initialPaths()]) await create(path);
    },
    // A ZooKeeper watch fires only once, so each call sets a new watch with a read.
    async watch(path) {
      let notify = (): void => {};
      const changed = new Promise<void>((resolve) => {
        notify = resolve;
      });
      await request((done) => session.getData(root + path, notify, done));
      return { changed };
    },
    [Symbol.asyncDispose]: () => disconnectZooKeeper(session),
  };
}
