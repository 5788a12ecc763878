/** Computes modelled transaction rates, with the shared log and with two-phase locking. */
import type { Random } from '../../../actors/simulation/random.ts';
import { closedLoop, type Rates } from './closed-loop.ts';
import { LockingNode } from './locking-node.ts';
import { ModelLog } from './model-log.ts';
import type { ModelParameters } from './parameters.ts';
import type { Commit, KeyLocation } from './played-views.ts';
import { nodesOf, type TangoNode } from './tango-node.ts';

/**
 * Transactions in flight per client. The paper does not state this number, but in T5 with 2 clients, the
 * latency multiplied by the rate is 58 per client.
 */
export const IN_FLIGHT = 64;

export interface TransactionLoad {
  readonly units: number;
  readonly nodes: number;
  /** If true, the nodes run on the storage units' machines. */
  readonly isColocated?: boolean;
  /** Returns the objects of which a node has views. */
  readonly hostedObjects: (node: number) => readonly number[];
  /** Generates a node's next transaction. */
  readonly draw: (node: number, random: Random) => DrawnTransaction;
}

export interface DrawnTransaction {
  readonly reads: readonly KeyLocation[];
  readonly writes: readonly KeyLocation[];
  /** True if some node hosts a written object but not all objects that were read. */
  readonly needsDecision: boolean;
}

/** Returns the rates with the shared log, where each node plays the streams of its objects. */
export function transactionRates(load: TransactionLoad, parameters: ModelParameters): Rates {
  const { units, nodes: clients, isColocated = false } = load;
  const log = new ModelLog({ units, clients, isColocated }, parameters);
  const { recordsPerEntry, operationUs } = parameters;
  const nodes = nodesOf(log, load.hostedObjects);
  return closedLoop(log, nodes, IN_FLIGHT / recordsPerEntry, (node, done) => {
    const { client } = node;
    const drawn = Array.from({ length: recordsPerEntry }, () =>
      load.draw(client.index, log.random),
    );
    const reads = drawn.reduce((sum, transaction) => sum + transaction.reads.length, 0);
    client.work(reads * operationUs, () => {
      const commits = drawn.map((transaction) => commitOf(node, transaction));
      node.commit(commits, done);
    });
  });
}

/**
 * Returns the rates with two-phase locking, where node i owns object i. If `isOneByOne` is true, a node
 * starts no other transaction until its transaction with a remote write has ended.
 */
export function lockingRates(
  load: TransactionLoad,
  parameters: ModelParameters,
  isOneByOne = false,
): Rates {
  const log = new ModelLog({ units: load.units, clients: load.nodes }, parameters);
  const nodes: LockingNode[] = [];
  for (const client of log.clients) nodes.push(new LockingNode(client, nodes, isOneByOne));
  return closedLoop(log, nodes, IN_FLIGHT, (node, done) => {
    const { reads, writes } = load.draw(node.client.index, log.random);
    node.transact(reads, writes, (takesEffect) => done([takesEffect]));
  });
}

function commitOf(node: TangoNode, { reads, writes, needsDecision }: DrawnTransaction): Commit {
  const versionedReads = reads.map((location) => ({
    ...location,
    version: node.views.versionOf(location),
  }));
  return { reads: versionedReads, writes, needsDecision };
}
