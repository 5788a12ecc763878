/**
 * A workload in which each client operates on its own tree of nodes, in a namespace (Tango, section 6.3) or
 * in a ZooKeeper server.
 */
import { MessageChannel } from 'node:worker_threads';
import { processMs } from '../harness/service-gaps.ts';
import { NODE_CALLS, type NodeAccess, nodeOf } from '../stores/node-calls.ts';
import { startStore, storeSettings } from '../stores/start-store.ts';
import type { Location } from '../stores/store.ts';
import { type NodeTask, openNodes, READS } from './clients/node-client.ts';
import { choice, range } from './knobs.ts';
import { builtIn, checkAtLeast } from './workload.ts';

const OPERATIONS =
  'the call to make; multi: set two nodes; watch: set a node that a thread watches';

export const namespace = builtIn('node', {
  name: 'namespace',
  summary: 'create, read, set, move or watch nodes, in tangolog or in ZooKeeper',
  knobs: {
    clients: 1,
    window: 1,
    operation: { ...choice(OPERATIONS, [...NODE_CALLS, 'watch']), defaultValue: 'set' },
    store: choice('the store that holds the nodes', ['tangolog', 'zookeeper']),
    call: 'usual',
    burst: range('consecutive operations per call', 1, 1, 10_000),
    logBytes: 2 ** 30,
  },
  check({ operation, store, clients, window, burst }) {
    if (operation === 'move' && (store !== 'tangolog' || window !== 1)) {
      return `move needs tangolog and a window of 1: store=${store}, window=${window}`;
    }
    if (operation !== 'watch' || clients * window * burst === 1) return undefined;
    const given = `clients=${clients}, window=${window}, burst=${burst}`;
    return `watch needs clients, window and burst to be 1: ${given}`;
  },
  settings: ({ store, operation }) => ({
    ...storeSettings(store),
    otherThreads: Number(store === 'zookeeper') + Number(operation === 'watch'),
  }),
  async setUp(context): Promise<NodeTask> {
    const { operation, burst } = context.knobs;
    const location = (await startStore(context))();
    if (operation !== 'watch') return { ...location, operation, burst };
    const watcher = context.use(await Watcher.open(location));
    // Discard the delays of the warm-up.
    context.duringLoad(() => watcher.delaysMs.splice(0));
    context.afterLoad(({ succeeded }) => {
      checkAtLeast('events', watcher.delaysMs.length, succeeded - 1);
      return { times: { event: watcher.delaysMs } };
    });
    return { ...location, ...watcher.task, burst };
  },
  verify({ knobs: { store, operation }, stats, succeeded }) {
    if (store !== 'tangolog' || READS.includes(operation)) return;
    checkAtLeast('appends', stats.appends, Math.min(1, succeeded));
  },
});

/** Watches node 0 of client 0 from the main thread, and measures the time from each set to its event. */
class Watcher implements AsyncDisposable {
  readonly delaysMs: number[] = [];
  readonly #channel = new MessageChannel();
  /** The fields to add to the client's `NodeTask`. */
  readonly task = {
    operation: 'watch',
    watcher: this.#channel.port2,
    setMs: new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT)),
  } as const;
  readonly #nodes: NodeAccess;
  #isOpen = true;

  private constructor(nodes: NodeAccess) {
    this.#nodes = nodes;
    this.#watch().catch((error) => {
      if (this.#isOpen) throw error;
    });
  }

  static async open(location: Location): Promise<Watcher> {
    const nodes = await openNodes(location, 0);
    await nodes.prepare();
    return new Watcher(nodes);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOpen = false;
    await this.#nodes[Symbol.asyncDispose]();
  }

  async #watch(): Promise<void> {
    while (this.#isOpen) {
      const { changed } = await this.#nodes.watch(nodeOf(0));
      this.#channel.port1.postMessage(undefined);
      await changed;
      this.delaysMs.push(processMs() - this.task.setMs[0]);
    }
  }
}
