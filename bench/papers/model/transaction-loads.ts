/**
 * The transaction loads of the Tango paper, and their rates with the shared log and with two-phase locking.
 * Except in `moves`, a transaction reads three keys and writes three other keys. A node is a client.
 *
 * T5 and similar labels name the experiments in docs/internals/papers.md.
 */
import type { Random } from '../../../actors/simulation/random.ts';
import { type Distribution, zipfOf } from '../../harness/random.ts';
import { closedLoop, type Rates } from './closed-loop.ts';
import { LockingNode } from './locking-node.ts';
import { ModelLog } from './model-log.ts';
import type { ModelParameters } from './parameters.ts';
import type { Commit, KeyLocation } from './played-views.ts';
import { nodesOf, type TangoNode } from './tango-node.ts';

const READS = 3;
const WRITES = 3;
const KEYS = 100_000;
/** The paper's default log has 18 storage servers. */
const SERVERS = 18;
const CLIENTS = 18;
const COMMON_MAP_CLIENTS = 4;

/** T5: one map that is fully replicated on every node. */
export function replicatedMap(
  nodes: number,
  keys: number,
  distribution: Distribution,
): TransactionLoad {
  const zipf = distribution === 'zipf' ? zipfOf(keys) : undefined;
  const choose = (random: Random): number => zipf?.(random.next()) ?? random.below(keys);
  return {
    ...{ units: SERVERS, nodes },
    hostedObjects: () => [0],
    draw: (_node, random) => drawOn(0, () => choose(random)),
  };
}

/** T6: a separate map for each node. */
export function ownMaps(nodes: number, units: number): TransactionLoad {
  return {
    ...{ units, nodes },
    hostedObjects: (node) => [node],
    draw: (node, random) => drawOn(node, () => random.below(KEYS)),
  };
}

/**
 * T7: in `percent` % of the transactions, one write goes to another node's map. That node has no view of the
 * keys that such a transaction read, so it needs a decision record.
 */
export function crossMapWrites(percent: number, nodes = CLIENTS): TransactionLoad {
  return {
    ...ownMaps(nodes, SERVERS),
    draw: (node, random) => {
      const own = drawOn(node, () => random.below(KEYS));
      if (!random.chance(percent / 100)) return own;
      const object = otherThan(node, nodes, random);
      return { ...own, writes: replaceLastKey(own.writes, object, random), needsDecision: true };
    },
  };
}

/** T9: transactions that move a key from one node's namespace to another node's namespace. */
export function moves(nodes = CLIENTS): TransactionLoad {
  return {
    ...ownMaps(nodes, SERVERS),
    draw: (node, random) => {
      const moved = { object: node, key: random.below(KEYS) };
      const remoteKey = { object: otherThan(node, nodes, random), key: random.below(KEYS) };
      return { reads: [moved], writes: [moved, remoteKey], needsDecision: true };
    },
  };
}

/** T8: in `percent` % of the transactions, one read and one write go to a map that all nodes share. */
export function commonMap(percent: number): TransactionLoad {
  // The nodes' own maps are numbered from 0, and the common map has the next number.
  const common = COMMON_MAP_CLIENTS;
  return {
    ...{ units: SERVERS, nodes: COMMON_MAP_CLIENTS },
    hostedObjects: (node) => [node, common],
    draw: (node, random) => {
      const own = drawOn(node, () => random.below(KEYS));
      if (!random.chance(percent / 100)) return own;
      const reads = replaceLastKey(own.reads, common, random);
      return { reads, writes: replaceLastKey(own.writes, common, random), needsDecision: true };
    },
  };
}

function otherThan(node: number, nodes: number, random: Random): number {
  return (node + 1 + random.below(nodes - 1)) % nodes;
}

function replaceLastKey(
  locations: readonly KeyLocation[],
  object: number,
  random: Random,
): KeyLocation[] {
  return [...locations.slice(0, -1), { object, key: random.below(KEYS) }];
}

/** Generates a transaction on distinct keys of one object. `choose` returns a random key. */
function drawOn(object: number, choose: () => number): DrawnTransaction {
  const keys = new Set<number>();
  while (keys.size < READS + WRITES) keys.add(choose());
  const locations = [...keys].map((key) => ({ object, key }));
  return { reads: locations.slice(0, READS), writes: locations.slice(READS), needsDecision: false };
}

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
