/**
 * Checks strict serializability: whether some serial order of the transactions respects real time and
 * explains every read. As in Elle (Kingsbury and Alvaro 2020), transactions append to lists and read them.
 * A list reveals its append order, so cycles are found in linear time. A violation names the anomaly and
 * explains why each transaction had to precede the next. For example:
 *
 *   const result = checkStrictSerializability([
 *     { operations: [{ type: 'append', key: 'x', value: 1 }], outcome: 'ok', call: 0, return: 1 },
 *     { operations: [{ type: 'read', key: 'x', values: [] }], outcome: 'ok', call: 2, return: 3 },
 *   ]);
 *   result.anomalies[0].type; // 'G-single-realtime'
 */

import type { Anomaly, CycleAnomaly, Dependency } from './anomaly.ts';
import { CycleSearch } from './dependency-cycles.ts';
import { DependencyGraph, REALTIME, UNREAD, WR, WW } from './dependency-graph.ts';
import { formatList, ListHistory } from './list-history.ts';
import type { ListValue, Transaction } from './list-transaction.ts';
import { formatValue } from './value-key.ts';

export interface StrictSerializabilityResult {
  readonly verdict: 'ok' | 'violation';
  /**
   * The first few direct anomalies of each type, and the most severe cycle in each of the smallest
   * components.
   */
  readonly anomalies: readonly Anomaly[];
  /** The total number of anomalies, including those omitted from `anomalies`. */
  readonly anomalyCount: number;
  /** A human-readable description of `anomalies`. */
  readonly explanation: string;
  readonly transactions: number;
  /** The number of transactions that are 'ok', or that are 'unknown' and were observed. */
  readonly happened: number;
}

const OF_ONE_KIND_MAX = 5;
const CYCLES_MAX = 20;

/**
 * Checks a history synchronously.
 *
 * @throws ERR_INVALID_ARGUMENT if a value is appended to a list twice, or a return precedes its call.
 */
export function checkStrictSerializability(
  transactions: readonly Transaction[],
): StrictSerializabilityResult {
  const anomalies: Anomaly[] = [];
  let anomalyCount = 0;
  const history = new ListHistory(transactions, (type, indices, key, why) => {
    anomalyCount++;
    if (anomalies.filter((one) => one.type === type).length >= OF_ONE_KIND_MAX) return;
    const explanation = `${type} of list ${formatValue(key)}: ${why}`;
    const involved = [...new Set(indices)].map((i) => transactions[i]);
    anomalies.push({ type, transactions: involved, dependencies: [], explanation });
  });
  const graph = new DependencyGraph(history, transactions);
  const { components, cycles } = new CycleSearch(graph).run(CYCLES_MAX);
  anomalyCount += components;
  const why = new Explainer(transactions, history, graph);
  for (const { type, edges } of cycles) anomalies.push(why.anomaly(type, edges));
  const happened = history.happened.reduce((sum, one) => sum + one, 0);
  const size = { transactions: transactions.length, happened };
  if (anomalyCount === 0) {
    const explanation = `strictly serializable: transactions=${size.transactions}, happened=${happened}`;
    return { verdict: 'ok', anomalies, anomalyCount, ...size, explanation };
  }
  const more = anomalyCount - anomalies.length;
  const explanation = [
    `not strictly serializable: anomalies=${anomalyCount}`,
    ...anomalies.map((one) => one.explanation),
    ...(more > 0 ? [`… and ${more} more`] : []),
  ].join('\n');
  return { verdict: 'violation', anomalies, anomalyCount, ...size, explanation };
}

interface Step {
  readonly kind: number;
  /** The edge in the graph, or -1 for a transitive real-time step. */
  readonly edge: number;
  readonly from: number;
  readonly to: number;
}

class Explainer {
  readonly #transactions: readonly Transaction[];
  readonly #history: ListHistory;
  readonly #graph: DependencyGraph;

  constructor(transactions: readonly Transaction[], history: ListHistory, graph: DependencyGraph) {
    this.#transactions = transactions;
    this.#history = history;
    this.#graph = graph;
  }

  anomaly(type: CycleAnomaly, edges: readonly number[]): Anomaly {
    const steps = this.#stepsOf(edges);
    const short = type.endsWith('-realtime') ? this.#shortened(steps) : steps;
    const dependencies = short.map((step) => this.#dependency(step));
    const explanation = [
      `${type}: each of these had to come before the next, and the last before the first`,
      ...dependencies.map((one) => `  ${one.kind}: ${one.why}`),
      ...short.map(({ from }) => `  ${this.#formatTransaction(from)}`),
    ].join('\n');
    return { type, transactions: dependencies.map(({ from }) => from), dependencies, explanation };
  }

  /**
   * Converts edges to steps. A path through a list's end node becomes one step. No cycle starts at an end
   * node.
   */
  #stepsOf(edges: readonly number[]): Step[] {
    const { from, to, kinds } = this.#graph;
    return edges.flatMap((edge, i) => {
      if (kinds[edge] === UNREAD) return [];
      const unread = to[edge] >= this.#transactions.length;
      const target = unread ? to[edges[(i + 1) % edges.length]] : to[edge];
      return [{ kind: kinds[edge], edge, from: from[edge], to: target }];
    });
  }

  /**
   * Replaces runs of steps with a single real-time step, since the graph links only immediate predecessors.
   * This cannot remove the edges that classify the cycle, because a more severe cycle would then exist.
   */
  #shortened(steps: readonly Step[]): Step[] {
    const start = steps.findIndex(({ kind }) => kind !== REALTIME);
    const rotated = [...steps.slice(start), ...steps.slice(0, start)];
    const short: Step[] = [rotated[0]];
    for (let i = 1; i < rotated.length;) {
      const { from } = rotated[i];
      const far = rotated.findLastIndex(({ to }, at) => at >= i && this.#returnedBefore(from, to));
      short.push(far < 0 ? rotated[i] : { kind: REALTIME, edge: -1, from, to: rotated[far].to });
      i = Math.max(far, i) + 1;
    }
    return short;
  }

  #returnedBefore(one: number, other: number): boolean {
    const { outcome, return: end } = this.#transactions[one];
    return outcome === 'ok' && end < this.#transactions[other].call;
  }

  #dependency({ kind, edge, from, to }: Step): Dependency {
    const ends = { from: this.#transactions[from], to: this.#transactions[to] };
    const one = this.#history.nameOf(from);
    const other = this.#history.nameOf(to);
    if (kind === REALTIME) {
      const why = this.#returnedBefore(from, to)
        ? `${one} returned at ${ends.from.return}, before ${other} was called at ${ends.to.call}`
        : `${one} was called before ${other} in the same thread`;
      return { kind: 'realtime', ...ends, why };
    }
    const { lists, indexes } = this.#graph;
    const list = this.#history.lists[lists[edge]];
    const { order, orderReader } = list;
    const place = indexes[edge];
    const name = `list ${formatValue(list.key)}`;
    const value = formatValue(order[place]);
    const shown = orderReader < 0 ? '' : `as ${this.#history.nameOf(orderReader)} read it`;
    switch (kind) {
      case WW: {
        const before = order.findLast((one, at) => {
          return at < place && list.appends.get(one)?.transaction === from;
        });
        const why = `${one} appended ${formatValue(before)} to ${name}, ${other} ${value} after it, ${shown}`;
        return { kind: 'ww', ...ends, why };
      }
      case WR: {
        const why = `${one} appended ${value} to ${name}, and ${other} read it there`;
        return { kind: 'wr', ...ends, why };
      }
      default: {
        const found = formatList(this.#readOf(from, list.reads, order));
        const what =
          place < order.length
            ? `${value}, which ${other} appended next, ${shown}`
            : `${formatValue(this.#unreadOf(to, lists[edge]))}, which ${other} appended and no read shows`;
        return { kind: 'rw', ...ends, why: `${one} read ${name} as ${found}, without ${what}` };
      }
    }
  }

  #readOf(reader: number, reads: readonly number[], order: readonly ListValue[]): ListValue[] {
    const at = reads.findIndex((one, i) => i % 2 === 0 && one === reader);
    return order.slice(0, reads[at + 1]);
  }

  #unreadOf(writer: number, number: number): ListValue | undefined {
    const { appends, inOrder } = this.#history.lists[number];
    for (const [value, { transaction }] of appends) {
      if (transaction === writer && !inOrder.has(value)) return value;
    }
    return undefined;
  }

  #formatTransaction(index: number): string {
    const { operations, outcome, call, return: end } = this.#transactions[index];
    const shown = operations.map((one) => {
      const key = formatValue(one.key);
      if (one.type === 'append') return `append ${formatValue(one.value)} to ${key}`;
      return one.values === undefined ? `read ${key}` : `read ${key} as ${formatList(one.values)}`;
    });
    const name = this.#history.nameOf(index);
    return `${name} (${outcome}, from ${call} to ${end}): ${shown.join('; ')}`;
  }
}
