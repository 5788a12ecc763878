/** The ZooKeeper client. Each thread has its own session and its own subtree. */
import { callFor } from '../../harness/timed-calls.ts';
import {
  ANY_VERSION,
  connectZooKeeper,
  disconnectZooKeeper,
  request,
  type ZooKeeperClient,
} from '../../stores/zookeeper-client.ts';
import {
  childOf,
  DATA_BYTES,
  initialPaths,
  type NodeCalls,
  type NodeClient,
  nodeOf,
  now,
  WATCHED,
} from './node-client.ts';

const DATA = Buffer.alloc(DATA_BYTES, 1);
const CONCURRENT_CALLS = 64;

export class ZooKeeperNodes implements NodeClient {
  /** There are no blocking calls, because a reply arrives through the event loop. */
  readonly blocking: NodeCalls = {};
  readonly awaited: NodeCalls;
  readonly #client: ZooKeeperClient;
  readonly #root: string;

  private constructor(client: ZooKeeperClient, thread: number) {
    this.#client = client;
    this.#root = `/of-thread-${thread}`;
    const parent = this.#path('/parent');
    const created = this.#path('/created');
    this.awaited = {
      create: (number) => request((done) => client.create(childOf(created, number), DATA, done)),
      set: (number) =>
        request((done) => client.setData(this.#node(number), DATA, ANY_VERSION, done)),
      get: (number) => request((done) => client.getData(this.#node(number), done)),
      exists: (number) => request((done) => client.exists(this.#node(number), done)),
      children: () => request((done) => client.getChildren(parent, done)),
      'multi of 2': (number) =>
        request((done) =>
          client
            .transaction()
            .setData(this.#node(number), DATA, ANY_VERSION)
            .setData(this.#node(number + 1), DATA, ANY_VERSION)
            .commit(done),
        ),
    };
  }

  static async connect(port: number, thread: number): Promise<ZooKeeperNodes> {
    return new ZooKeeperNodes(await connectZooKeeper(port), thread);
  }

  async prepare(): Promise<void> {
    for (const path of ['', ...initialPaths()]) {
      await request((done) => this.#client.create(this.#path(path), DATA, done));
    }
  }

  async clear(created: number): Promise<void> {
    const parent = this.#path('/created');
    const plan = { ms: Number.POSITIVE_INFINITY, window: CONCURRENT_CALLS, callsMax: created };
    await callFor(plan, (number) =>
      request((done) => this.#client.remove(childOf(parent, number), ANY_VERSION, done)),
    );
  }

  async setWatched(): Promise<void> {
    await request((done) => this.#client.setData(this.#path(WATCHED), DATA, ANY_VERSION, done));
  }

  /** A ZooKeeper watch fires only once, so each call sets a new watch with a read. */
  async watched(): Promise<{ changed: Promise<number> }> {
    let notify: (at: number) => void = () => {};
    const changed = new Promise<number>((resolve) => {
      notify = resolve;
    });
    await request((done) => this.#client.getData(this.#path(WATCHED), () => notify(now()), done));
    return { changed };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return disconnectZooKeeper(this.#client);
  }

  #path(path: string): string {
    return `${this.#root}${path}`;
  }

  #node(number: number): string {
    return this.#path(nodeOf(number));
  }
}
