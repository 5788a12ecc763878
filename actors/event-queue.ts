/**
 * Pending events in a binary heap, ordered by (time, tie, sequence). It holds the timers of a thread's
 * actors, and the events of the simulator. The simulator's tie-breaker is random, so simultaneous events can
 * happen in any order. The sequence number makes the order total, so the same seed gives the same run.
 */

interface Pending<Event> {
  readonly time: number;
  readonly tie: number;
  readonly sequence: number;
  readonly event: Event;
}

export class EventQueue<Event> {
  readonly #heap: Pending<Event>[] = [];
  #pushed = 0;

  get size(): number {
    return this.#heap.length;
  }

  /** The time of the next event, or Infinity if the queue is empty. */
  get nextTime(): number {
    return this.#heap.length === 0 ? Number.POSITIVE_INFINITY : this.#heap[0].time;
  }

  /**
   * Adds an event. Events with the same time and `tie` (an unsigned 32-bit word) are popped in push order.
   */
  push(time: number, tie: number, event: Event): void {
    const heap = this.#heap;
    const added = { time, tie: tie >>> 0, sequence: this.#pushed++, event };
    let at = heap.length;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (isBefore(heap[parent], added)) break;
      heap[at] = heap[parent];
      at = parent;
    }
    heap[at] = added;
  }

  /** Removes and returns the next event, or returns undefined if the queue is empty. */
  pop(): Event | undefined {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return last?.event;
    const { event } = heap[0];
    // Sift the last event down from the vacant root.
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && isBefore(heap[child + 1], heap[child])) child++;
      if (isBefore(last, heap[child])) break;
      heap[at] = heap[child];
      at = child;
    }
    heap[at] = last;
    return event;
  }
}

function isBefore(a: Pending<unknown>, b: Pending<unknown>): boolean {
  if (a.time !== b.time) return a.time < b.time;
  return a.tie !== b.tie ? a.tie < b.tie : a.sequence < b.sequence;
}
