/**
 * Finds dependency cycles and classifies each component by its most severe anomaly. Cycles without
 * real-time edges take precedence, and among them the cycles with the fewest kinds of edges.
 */

import type { CycleAnomaly } from './anomaly.ts';
import type { DependencyGraph } from './dependency-graph.ts';
import { REALTIME, RW, UNREAD, WR, WW } from './dependency-graph.ts';

export interface Cycle {
  readonly type: CycleAnomaly;
  /** Each edge ends where the next starts, and the last edge ends where the first starts. */
  readonly edges: readonly number[];
}

/** The maximum number of edges to examine in search of a shorter cycle. */
const WORK_MAX = 1_000_000;

export class CycleSearch {
  readonly #graph: DependencyGraph;
  readonly #components: Components;
  /** The edge by which the search reached each node. */
  readonly #parentEdge: Int32Array;
  /** The number of the last search that visited each node. */
  readonly #visit: Int32Array;
  #visits = 0;
  #work = 0;
  /** Each node's index in an order of the current component, or -1 for other nodes. */
  readonly #rank: Int32Array;

  constructor(graph: DependencyGraph) {
    this.#graph = graph;
    this.#components = new Components(graph);
    this.#parentEdge = new Int32Array(graph.nodes);
    this.#visit = new Int32Array(graph.nodes);
    this.#rank = new Int32Array(graph.nodes).fill(-1);
  }

  /** Returns one cycle per component, for at most `cyclesMax` components. */
  run(cyclesMax: number): { readonly components: number; readonly cycles: readonly Cycle[] } {
    const nodes = Array.from({ length: this.#graph.nodes }, (_, node) => node);
    const found = this.#components.find(nodes, WW | WR | RW | UNREAD | REALTIME);
    found.sort((a, b) => a.length - b.length);
    const cycles = found.slice(0, cyclesMax).map((component) => this.#classify(component));
    return { components: found.length, cycles };
  }

  #classify(component: readonly number[]): Cycle {
    for (const time of [0, REALTIME]) {
      const cycle =
        this.#named('G0', time, this.#shortest(component, WW | time)) ??
        this.#named('G1c', time, this.#shortest(component, WW | WR | time)) ??
        this.#named('G-single', time, this.#withOneRw(component, WW | WR | UNREAD | time)) ??
        this.#named('G2-item', time, this.#shortest(component, WW | WR | RW | UNREAD | time));
      if (cycle !== undefined) return cycle;
    }
    throw new Error('a component has a cycle');
  }

  #named(
    type: 'G0' | 'G1c' | 'G-single' | 'G2-item',
    time: number,
    edges: number[] | undefined,
  ): Cycle | undefined {
    if (edges === undefined) return undefined;
    return { type: time === 0 ? type : `${type}-realtime`, edges };
  }

  /** Returns a short cycle of edges that match `mask`. It is the shortest unless the component is large. */
  #shortest(nodes: readonly number[], mask: number): number[] | undefined {
    let shortest: number[] | undefined;
    this.#work = 0;
    for (const component of this.#components.find(nodes, mask)) {
      for (const [i, node] of component.entries()) this.#rank[node] = i;
      for (const node of component) {
        if (shortest !== undefined && (shortest.length === 2 || this.#work > WORK_MAX)) break;
        if (node >= this.#graph.transactions) continue;
        const cycle = this.#path(node, node, mask, component.length);
        if (cycle !== undefined && cycle.length < (shortest?.length ?? Infinity)) shortest = cycle;
      }
      for (const node of component) this.#rank[node] = -1;
    }
    return shortest;
  }

  /**
   * Finds a cycle with one rw edge. The `mask` edges are acyclic here, so that edge must point backwards in
   * their topological order.
   */
  #withOneRw(component: readonly number[], mask: number): number[] | undefined {
    const { firstOf, edgesOf, kinds, to } = this.#graph;
    const order = this.#topologicalOrder(component, mask);
    for (const [i, node] of order.entries()) this.#rank[node] = i;
    let shortest: number[] | undefined;
    this.#work = 0;
    for (const from of order) {
      if (shortest !== undefined && (shortest.length === 2 || this.#work > WORK_MAX)) break;
      for (let i = firstOf[from]; i < firstOf[from + 1]; i++) {
        const edge = edgesOf[i];
        if (kinds[edge] !== RW || this.#rank[to[edge]] < 0) continue;
        if (this.#rank[to[edge]] > this.#rank[from]) continue;
        const back = this.#path(to[edge], from, mask, this.#rank[from] + 1);
        if (back === undefined || back.length + 1 >= (shortest?.length ?? Infinity)) continue;
        shortest = [edge, ...back];
      }
    }
    for (const node of component) this.#rank[node] = -1;
    return shortest;
  }

  /** Searches breadth first for a path of at least one edge through nodes whose rank is in [0, `ranks`). */
  #path(start: number, goal: number, mask: number, ranks: number): number[] | undefined {
    const { firstOf, edgesOf, kinds, to, from } = this.#graph;
    const visit = ++this.#visits;
    const queue = [start];
    for (let head = 0; head < queue.length; head++) {
      const node = queue[head];
      for (let i = firstOf[node]; i < firstOf[node + 1]; i++) {
        this.#work++;
        const edge = edgesOf[i];
        const target = to[edge];
        if ((kinds[edge] & mask) === 0 || this.#visit[target] === visit) continue;
        if (this.#rank[target] < 0 || this.#rank[target] >= ranks) continue;
        this.#visit[target] = visit;
        this.#parentEdge[target] = edge;
        if (target !== goal) {
          queue.push(target);
          continue;
        }
        const path = [edge];
        while (from[path[0]] !== start) path.unshift(this.#parentEdge[from[path[0]]]);
        return path;
      }
    }
    return undefined;
  }

  /**
   * Sorts topologically (Kahn 1962). The FIFO queue keeps nodes that are close in time close in the order.
   */
  #topologicalOrder(nodes: readonly number[], mask: number): number[] {
    const { firstOf, edgesOf, kinds, to } = this.#graph;
    const inside = new Map(nodes.map((node) => [node, 0]));
    const targetsOf = (node: number): number[] => {
      const targets: number[] = [];
      for (let i = firstOf[node]; i < firstOf[node + 1]; i++) {
        const edge = edgesOf[i];
        if ((kinds[edge] & mask) !== 0 && inside.has(to[edge])) targets.push(to[edge]);
      }
      return targets;
    };
    for (const node of nodes) {
      for (const target of targetsOf(node)) inside.set(target, inside.get(target)! + 1);
    }
    const order = nodes.filter((node) => inside.get(node) === 0);
    for (const node of order) {
      for (const target of targetsOf(node)) {
        const left = inside.get(target)! - 1;
        inside.set(target, left);
        if (left === 0) order.push(target);
      }
    }
    return order;
  }
}

/** Finds strongly connected components (Tarjan 1972). It is iterative because histories are long. */

class Components {
  readonly #graph: DependencyGraph;
  /** Each node's discovery number, or 0 if it has not been visited. */
  readonly #discovery: Int32Array;
  readonly #low: Int32Array;
  readonly #onStack: Uint8Array;
  /** The next edge to examine for each node. */
  readonly #next: Int32Array;
  /** Marks the nodes of the current search. Edges to other nodes are ignored. */
  readonly #area: Int32Array;
  #areas = 0;

  constructor(graph: DependencyGraph) {
    this.#graph = graph;
    this.#discovery = new Int32Array(graph.nodes);
    this.#low = new Int32Array(graph.nodes);
    this.#onStack = new Uint8Array(graph.nodes);
    this.#next = new Int32Array(graph.nodes);
    this.#area = new Int32Array(graph.nodes);
  }

  /**
   * Returns the components with more than one node in the subgraph of `nodes` and the edges that match
   * `mask`.
   */
  find(nodes: readonly number[], mask: number): number[][] {
    const found: number[][] = [];
    const stack: number[] = [];
    const path: number[] = [];
    let count = 0;
    this.#areas++;
    for (const node of nodes) {
      this.#discovery[node] = 0;
      this.#area[node] = this.#areas;
    }
    const visit = (node: number): void => {
      this.#discovery[node] = this.#low[node] = ++count;
      this.#onStack[node] = 1;
      this.#next[node] = this.#graph.firstOf[node];
      stack.push(node);
      path.push(node);
    };
    for (const root of nodes) {
      if (this.#discovery[root] !== 0) continue;
      visit(root);
      while (path.length > 0) {
        const node = path[path.length - 1];
        const unvisited = this.#advance(node, mask);
        if (unvisited >= 0) {
          visit(unvisited);
          continue;
        }
        path.pop();
        const above = path[path.length - 1];
        if (above !== undefined) this.#low[above] = Math.min(this.#low[above], this.#low[node]);
        if (this.#low[node] !== this.#discovery[node]) continue;
        const component = stack.splice(stack.lastIndexOf(node));
        for (const member of component) this.#onStack[member] = 0;
        if (component.length > 1) found.push(component);
      }
    }
    return found;
  }

  /** Returns the next unvisited successor of `node`, or -1 if there is none. */
  #advance(node: number, mask: number): number {
    const { firstOf, edgesOf, kinds, to } = this.#graph;
    while (this.#next[node] < firstOf[node + 1]) {
      const edge = edgesOf[this.#next[node]++];
      const target = to[edge];
      if ((kinds[edge] & mask) === 0 || this.#area[target] !== this.#areas) continue;
      if (this.#discovery[target] === 0) return target;
      if (this.#onStack[target] === 1) {
        this.#low[node] = Math.min(this.#low[node], this.#discovery[target]);
      }
    }
    return -1;
  }
}
