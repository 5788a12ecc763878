/** Connects a thread of the `namespace` experiment to its store, and executes its orders. */
import type { TangoHandle } from '../../../index.ts';
import { callFor, callForSync } from '../../harness/timed-calls.ts';
import { type NodeCall, type NodeClient, now } from './node-client.ts';
import { TangoNodes } from './tango-nodes.ts';
import { ZooKeeperNodes } from './zookeeper-nodes.ts';

export const ZOOKEEPER = 'zookeeper';

/** The `workerData` of a thread. */
export interface NodeLocation {
  readonly where:
    | { readonly store: 'tangolog'; readonly handle: TangoHandle }
    | { readonly store: typeof ZOOKEEPER; readonly port: number };
  readonly thread: number;
  /** Holds one number: the time at which the watched node was set, in nanoseconds. */
  readonly set: SharedArrayBuffer;
}

export type NodeOrder =
  | { readonly what: 'prepare' }
  /** Makes calls for `ms`, and answers with their number. A `window` of 0 selects blocking calls. */
  | { readonly what: 'call'; readonly call: NodeCall; readonly ms: number; readonly window: number }
  /** Deletes the nodes that the last round created. */
  | { readonly what: 'clear' }
  | { readonly what: 'set watched' };

export function openNodes({ where, thread }: NodeLocation): Promise<NodeClient> {
  if (where.store === 'tangolog') return TangoNodes.attach(where.handle, thread);
  return ZooKeeperNodes.connect(where.port, thread);
}

export class NodeLoad {
  readonly #client: NodeClient;
  readonly #set: Float64Array;
  #created = 0;

  constructor(client: NodeClient, { set }: NodeLocation) {
    this.#client = client;
    this.#set = new Float64Array(set);
  }

  async run(order: NodeOrder): Promise<number> {
    switch (order.what) {
      case 'prepare':
        await this.#client.prepare();
        return 0;
      case 'clear':
        await this.#client.clear(this.#created);
        this.#created = 0;
        return 0;
      case 'set watched':
        // Store the time BEFORE the set, because the watching thread reads it when the event arrives.
        this.#set[0] = now();
        await this.#client.setWatched();
        return 1;
      default:
        return this.#call(order);
    }
  }

  async #call({ call, ms, window }: Extract<NodeOrder, { what: 'call' }>): Promise<number> {
    const { blocking, awaited } = this.#client;
    const syncCall = blocking[call];
    const asyncCall = awaited[call];
    if (asyncCall === undefined)
      throw new Error(`the store does not support the call: call=${call}`);
    const calls =
      window === 0 && syncCall !== undefined
        ? callForSync({ ms }, syncCall)
        : await callFor({ ms, window: Math.max(1, window) }, asyncCall);
    if (call === 'create') this.#created = calls;
    return calls;
  }
}
