/**
 * The transaction loads of the Tango paper. Except in `moves`, a transaction reads three keys and writes
 * three other keys. A node is a client machine.
 *
 * T5 and similar labels name the experiments in docs/internals/papers.md.
 */
import type { Random } from '../../../actors/simulation/random.ts';
import { type Distribution, zipfOf } from '../../harness/random.ts';
import type { KeyLocation } from './played-views.ts';
import type { DrawnTransaction, TransactionLoad } from './transaction-rates.ts';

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
