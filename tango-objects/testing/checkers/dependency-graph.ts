/**
 * The graph of which transactions must precede which (Adya 1999; Kingsbury and Alvaro 2020).
 * An edge from A to B has one of these kinds:
 *
 *   ww        A appended the value that precedes B's value in the list
 *   wr        A appended the last value that B read
 *   rw        A read the list without the value that B appended next
 *   realtime  A returned before B was called, or one thread called A before B
 *
 * An append that was never read must follow every read of its list, whatever its place in the order. Such a
 * list gets an extra end node, which avoids an edge from every reader to every such append.
 */
import { eventsInOrder } from './event-order.ts';
import type { ListHistory, ListOfKey } from './list-history.ts';
import type { Transaction } from './list-transaction.ts';

/** Edge kinds are bits, so that a mask can select the edges for a search. */
export const WW = 1;
export const WR = 2;
export const RW = 4;
export const REALTIME = 8;
/**
 * An edge from a list's end node to a transaction whose append was never read. Only RW edges lead to an end
 * node.
 */
export const UNREAD = 16;

/** The list number of an edge that belongs to no list. */
const NO_LIST = -1;

export class DependencyGraph {
  readonly transactions: number;
  nodes: number;
  readonly from: number[] = [];
  readonly to: number[] = [];
  readonly kinds: number[] = [];
  /** The number of each edge's list. */
  readonly lists: number[] = [];
  /**
   * Each edge's index in the list order: the later value for ww and rw, the value read for wr, and the end
   * for UNREAD.
   */
  readonly indexes: number[] = [];
  /**
   * A node's outgoing edges are in `edgesOf`, from index `firstOf[node]` up to but excluding `firstOf[node
   * + 1]`.
   */
  firstOf = new Int32Array(0);
  edgesOf = new Int32Array(0);

  constructor(history: ListHistory, transactions: readonly Transaction[]) {
    this.transactions = transactions.length;
    this.nodes = transactions.length;
    for (const [number, list] of history.lists.entries()) this.#addList(history, list, number);
    this.#addRealTime(history, transactions);
    this.#addCallOrder(history, transactions);
    this.#index();
  }

  #add(from: number, to: number, kind: number, list: number, place: number): void {
    if (from === to) return;
    this.from.push(from);
    this.to.push(to);
    this.kinds.push(kind);
    this.lists.push(list);
    this.indexes.push(place);
  }

  #addList(history: ListHistory, list: ListOfKey, number: number): void {
    const { order, reads } = list;
    // -1 means that the writer did not take effect. That anomaly has already been reported.
    const writers = order.map((value) => {
      const writer = list.appends.get(value)?.transaction ?? -1;
      return writer >= 0 && history.happened[writer] === 1 ? writer : -1;
    });
    const next = new Int32Array(order.length + 1).fill(order.length);
    for (let at = order.length - 1; at >= 0; at--) next[at] = writers[at] >= 0 ? at : next[at + 1];
    for (let at = next[0]; at < order.length;) {
      const after = next[at + 1];
      if (after < order.length) this.#add(writers[at], writers[after], WW, number, after);
      at = after;
    }
    const endReaders: number[] = [];
    for (let r = 0; r < reads.length; r += 2) {
      const reader = reads[r];
      const length = reads[r + 1];
      let last = length - 1;
      while (last >= 0 && writers[last] < 0) last--;
      if (last >= 0) this.#add(writers[last], reader, WR, number, last);
      if (next[length] < order.length) {
        this.#add(reader, writers[next[length]], RW, number, next[length]);
      }
      if (length === order.length) endReaders.push(reader);
    }
    this.#addUnread(history, list, number, endReaders);
  }

  #addUnread(history: ListHistory, list: ListOfKey, number: number, readers: number[]): void {
    if (list.appends.size === list.inOrder.size || readers.length === 0) return;
    const unread = new Set<number>();
    for (const [value, { transaction }] of list.appends) {
      if (history.happened[transaction] === 1 && !list.inOrder.has(value)) unread.add(transaction);
    }
    if (unread.size === 0) return;
    const end = this.nodes++;
    const place = list.order.length;
    for (const writer of unread) this.#add(end, writer, UNREAD, number, place);
    for (const reader of new Set(readers)) {
      // A reader that is also such a writer would reach itself through the end node, so link it directly.
      if (!unread.has(reader)) this.#add(reader, end, RW, number, place);
      else for (const writer of unread) this.#add(reader, writer, RW, number, place);
    }
  }

  /** Adds real-time edges from immediate predecessors only. The remaining edges follow by transitivity. */
  #addRealTime(history: ListHistory, transactions: readonly Transaction[]): void {
    const nodes: number[] = [];
    for (let i = 0; i < transactions.length; i++) if (history.happened[i] === 1) nodes.push(i);
    const intervals = nodes.map((i) => {
      const { call, return: end, outcome } = transactions[i];
      // A transaction with an unknown outcome may take effect at any later time.
      return { call, return: outcome === 'ok' ? end : Infinity };
    });
    const calledAt = new Int32Array(nodes.length);
    const returnedAt = new Int32Array(nodes.length);
    let frontier: number[] = [];
    for (const [at, event] of eventsInOrder(intervals).entries()) {
      const i = event >>> 1;
      if (event % 2 === 0) {
        calledAt[i] = at;
        for (const before of frontier) this.#add(nodes[before], nodes[i], REALTIME, NO_LIST, 0);
      } else {
        returnedAt[i] = at;
        frontier = frontier.filter((before) => returnedAt[before] > calledAt[i]);
        frontier.push(i);
      }
    }
  }

  #addCallOrder(history: ListHistory, transactions: readonly Transaction[]): void {
    const nodes = [...transactions.keys()].filter(
      (i) => history.happened[i] === 1 && transactions[i].thread !== undefined,
    );
    const lastOfThread = new Map<number | undefined, number>();
    for (const event of eventsInOrder(nodes.map((i) => transactions[i]))) {
      if (event % 2 === 1) continue;
      const node = nodes[event >>> 1];
      const { thread, outcome } = transactions[node];
      const before = lastOfThread.get(thread);
      if (before !== undefined) this.#add(before, node, REALTIME, NO_LIST, 0);
      // A transaction with an unknown outcome may take effect at any later time.
      if (outcome === 'ok') lastOfThread.set(thread, node);
    }
  }

  #index(): void {
    this.firstOf = new Int32Array(this.nodes + 1);
    for (const from of this.from) this.firstOf[from + 1]++;
    for (let node = 0; node < this.nodes; node++) this.firstOf[node + 1] += this.firstOf[node];
    this.edgesOf = new Int32Array(this.from.length);
    const at = this.firstOf.slice();
    for (const [edge, from] of this.from.entries()) this.edgesOf[at[from]++] = edge;
  }
}
