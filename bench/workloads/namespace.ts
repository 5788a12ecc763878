/**
 * A workload in which each client operates on its own tree of nodes, in a namespace (Tango, section 6.3) or
 * in a ZooKeeper server.
 */
import { MessageChannel } from 'node:worker_threads';
import { processMs } from '../../cli/run/service-gaps.ts';
import { UsageError } from '../../cli/text/option-values.ts';
import { NODE_CALLS, type NodeAccess, type NodeCall, nodeOf } from '../stores/node-calls.ts';
import { checkInstalled, openLocations } from '../stores/open-locations.ts';
import { type NodeLocation, type NodeTask, openNodes } from './clients/node-client.ts';
import * as knob from './knobs.ts';
import { type Call, numberOf, wordOf } from './knobs.ts';
import { measureLoad } from './measure-load.ts';
import { logOptions } from './trial-log.ts';
import { resultOf } from './trial-result.ts';
import type { KnobDefinition, Workload } from './workload.ts';

/** A newly started JVM is slow, so the server needs a long warm-up. */
const ZOOKEEPER_WARM_UP_MS = 5000;

const KNOBS: readonly KnobDefinition[] = [
  knob.clients,
  knob.window,
  {
    name: 'operation',
    description:
      'the call to make; multi: set two nodes; watch: set a node that another thread watches',
    defaultValue: 'set',
    values: [...NODE_CALLS, 'watch'],
  },
  {
    name: 'store',
    description: 'the store that holds the nodes',
    defaultValue: 'tangolog',
    values: ['tangolog', 'zookeeper'],
  },
  knob.call,
  {
    name: 'burst',
    description: 'consecutive operations per call',
    defaultValue: 1,
    values: { min: 1, max: 10_000 },
  },
  { ...knob.logBytes, defaultValue: 1024 * 2 ** 20 },
];

export const namespace: Workload = {
  name: 'namespace',
  summary: 'create, read, set, move or watch nodes, in tangolog or in ZooKeeper',
  knobs: KNOBS,
  check(point) {
    knob.checkKnobs(point, KNOBS);
    const { operation, store, clients, window, burst } = point.knobs;
    checkInstalled(wordOf(point, 'store'));
    if (operation === 'move' && (store !== 'tangolog' || window !== 1)) {
      throw new UsageError(
        `move needs tangolog and a window of 1: store=${store}, window=${window}`,
      );
    }
    if (operation === 'watch' && [clients, window, burst].some((value) => value !== 1)) {
      const given = `clients=${clients}, window=${window}, burst=${burst}`;
      throw new UsageError(`watch needs clients, window and burst to be 1: ${given}`);
    }
  },
  async run(trial, givenWarmUpMs) {
    const { point } = trial;
    namespace.check(point);
    const store = wordOf<NodeLocation['store']>(point, 'store');
    await using locations = await openLocations(store, point, logOptions(point));
    const location = locations.next() as NodeLocation;
    const operation = wordOf<NodeCall | 'watch'>(point, 'operation');
    await using watcher = operation === 'watch' ? await Watcher.open(location) : undefined;
    const tasks = Array.from(
      { length: numberOf(point, 'clients') },
      (_, client): NodeTask => ({
        ...location,
        kind: 'node',
        client,
        call: wordOf<Call>(point, 'call'),
        burst: numberOf(point, 'burst'),
        ...(watcher?.task ?? { operation: operation as NodeCall }),
      }),
    );
    const measured = await measureLoad({
      trial,
      tasks,
      window: numberOf(point, 'window'),
      warmUpMs: givenWarmUpMs ?? (store === 'zookeeper' ? ZOOKEEPER_WARM_UP_MS : undefined),
      // Discard the delays of the warm-up.
      prepare: async () => void watcher?.delaysMs.splice(0),
    });
    const times = { event: watcher?.delaysMs ?? [] };
    return resultOf(trial, measured, { operations: 'operations', times });
  },
};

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

  static async open(location: NodeLocation): Promise<Watcher> {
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
