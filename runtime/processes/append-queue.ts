/** The appends of one thread that wait for the write lock of a shared store. They are written in order. */

import { TangoError } from '../../common/tango-error.ts';
import { DECLINED } from '../../shared-memory/lane.ts';
import { Deadline, RepairBackoff, timeoutError } from '../log/deadline.ts';
import type { Completion } from '../log/deferred.ts';
import type { AppendRequest } from '../log/log-access.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import type { Procedure } from '../log/procedure.ts';
import { Queue } from '../log/queue.ts';
import { TimeSlice } from '../log/time-slices.ts';
import type { FileLock } from './file-lock.ts';

interface QueuedAppend {
  readonly entry: AppendRequest;
  readonly completion: Completion<Position>;
  readonly check: (() => void) | undefined;
  readonly deadline: Deadline;
  readonly bytes: number;
}

export class AppendQueue {
  readonly #client: LogClient;
  readonly #lock: FileLock;
  readonly #append: (entry: AppendRequest) => Position;
  readonly #queue = new Queue<QueuedAppend>();
  #isRunning = false;

  /** @param append Appends an entry with the write lock, or returns DECLINED if it has to be called again. */
  constructor(client: LogClient, lock: FileLock, append: (entry: AppendRequest) => Position) {
    this.#client = client;
    this.#lock = lock;
    this.#append = append;
  }

  get isEmpty(): boolean {
    return this.#queue.first === undefined;
  }

  /** Copies the entry, and appends it after the earlier entries. See SharedStoreCalls.append(). */
  add(request: AppendRequest, completion: Completion<Position>, check?: () => void): void {
    const client = this.#client;
    const entry = {
      ...request,
      payload: new Uint8Array(request.payload),
      streams: Array.from(request.streams),
    };
    const bytes = client.space.footprint(entry.payload.length, entry.streams.length);
    client.space.inFlight += bytes;
    this.#queue.add({ entry, completion, check, deadline: new Deadline(client), bytes });
    if (this.#isRunning) return;
    this.#isRunning = true;
    const failed = (error: unknown): void => {
      this.#isRunning = false;
      for (const queued of this.#queue.takeAll()) this.#end(queued).failed(error);
    };
    client.run(this.#run(), { done: () => {}, failed });
  }

  *#run(): Procedure<void> {
    const slice = new TimeSlice(this.#client.context, TimeSlice.SHORT_STEPS);
    for (let first = this.#queue.first; first !== undefined; first = this.#queue.first) {
      let outcome: Position | TangoError;
      try {
        outcome = yield* this.#appendWhenPossible(first);
      } catch (error) {
        // The client resumes no procedure after it has left the log, so let the whole queue fail then.
        if (!(error instanceof TangoError) || error.code === 'ERR_ACTOR_EXITED') throw error;
        outcome = error;
      }
      this.#queue.take();
      if (typeof outcome === 'number') this.#end(first).done(outcome);
      else this.#end(first).failed(outcome);
      if (slice.isOver() && !this.isEmpty) yield* slice.next();
    }
    this.#isRunning = false;
  }

  *#appendWhenPossible({ entry, check, deadline }: QueuedAppend): Procedure<Position> {
    const append = (): Position => {
      check?.();
      return this.#append(entry);
    };
    for (const backoff = new RepairBackoff(this.#client); ; yield* backoff.pause()) {
      const position = yield* this.#lock.withLock(append, deadline);
      if (position !== DECLINED) return position;
      if (deadline.passed) throw timeoutError('the sequencer', 'nothing was appended');
      if (backoff.wouldDeadlock)
        throw timeoutError('the sequencer', 'this thread is blocked while it migrates the log');
    }
  }

  #end({ bytes, completion }: QueuedAppend): Completion<Position> {
    this.#client.space.inFlight -= bytes;
    return completion;
  }
}
