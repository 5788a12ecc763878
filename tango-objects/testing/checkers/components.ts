/** Finds strongly connected components (Tarjan 1972). It is iterative because histories are long. */
import type { DependencyGraph } from './dependency-graph.ts';

export class Components {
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
