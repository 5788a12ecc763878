/** Brings the log of this process to where the cluster's is. */

import { checkEntryKind } from '../../actors/known-entries.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import { trimPosition, trimPrefix } from '../log/chain.ts';
import { Deadline } from '../log/deadline.ts';
import type { LogClient } from '../log/log-client.ts';
import { copyEntry, type Position } from '../log/log-entry.ts';
import { Look } from '../log/look.ts';
import { type Procedure, pause } from '../log/procedure.ts';
import { Line } from '../log/queue.ts';
import { Turns } from '../log/turns.ts';
import { buildSequencer } from '../recovery/sequencer-build.ts';
import type { OwnBatch } from './cluster-log.ts';
import { decodeEntries, trimmedBy } from './entry-batch.ts';
import { EntryPlacer } from './entry-placer.ts';

/** Between two looks whether threads still need what the others have trimmed, or have made room. */
const HELD_MS = 5;
const LOCKED_MS = 0.05;
/** A log that has been full for this long is trimmed whatever threads hold or pin. */
const STUCK_MS = 1000;
/** Pins are ignored once the log fills this share of its limit, as in a log of one process. */
const PINNED_SHARE_MAX = 7 / 8;

/** Of what has arrived and is not in the log yet. The rest of a long log waits where it is. */
const ARRIVED_BYTES_MAX = 16 * 2 ** 20;

interface Arrived {
  readonly position: Position;
  /** undefined: nothing below `position` is there any more. */
  readonly bytes: Uint8Array | undefined;
  readonly own?: OwnBatch | undefined;
}

/** Whether this log has the same entries from `position` on, as far as it goes. What is trimmed matches. */
export function isInLog(client: LogClient, position: Position, bytes: Uint8Array): boolean {
  let at = position;
  for (const { payload } of decodeEntries(bytes)) {
    if (at === client.tail()) break;
    const found = new Look(client).read(at, copyEntry);
    if (typeof found === 'object' && Buffer.compare(found.payload, payload) !== 0) return false;
    at++;
  }
  return true;
}

export class LogFollower {
  readonly #client: LogClient;
  readonly #placer: EntryPlacer;
  readonly #arrived = new Line<Arrived>();
  #arrivedBytes = 0;
  /** Called once there is less of it. */
  readonly #waiting: (() => void)[] = [];
  readonly #placed: (position: Position, own: OwnBatch | undefined) => void;
  #trimmedTo: Position = 0;
  /** The positions to which the cluster's log was trimmed and this copy is not yet, ascending. */
  readonly #pendingTrims = new Line<Position>();
  /** Pins do not keep this copy from being trimmed up to here. */
  #unpinnedTo: Position = 0;
  /** The tail at which there was no room, and since when. */
  #full = { tail: -1, sinceMs: 0 };

  /** `placed`: told of each batch once threads can read its entries. */
  constructor(client: LogClient, placed: (position: Position, own: OwnBatch | undefined) => void) {
    this.#client = client;
    this.#placed = placed;
    this.#placer = new EntryPlacer(client, () => this.#makeRoom());
  }

  take(arrived: Arrived): void {
    this.#arrived.add(arrived);
    this.#arrivedBytes += arrived.bytes?.length ?? 0;
    // A part of it may be in this process, from before its gateway died.
    if (arrived.bytes === undefined) this.trimmed(arrived.position);
  }

  ready(): Promise<void> {
    if (this.#arrivedBytes <= ARRIVED_BYTES_MAX) return Promise.resolve();
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  trimmed(position: Position): void {
    if (position <= this.#trimmedTo) return;
    this.#trimmedTo = position;
    this.#pendingTrims.add(position);
  }

  /** Once, before the first play(). */
  *begin(): Procedure<void> {
    yield* buildSequencer(this.#client, new Deadline(this.#client));
  }

  *play(): Procedure<void> {
    const turns = new Turns(this.#client.context, 16);
    for (let next = this.#arrived.first; next !== undefined; next = this.#arrived.first) {
      const { bytes, own } = next;
      let { position } = next;
      if (bytes === undefined) yield* this.#goTo(position);
      else {
        for (const entry of decodeEntries(bytes)) {
          checkEntryKind(entry.kind, entry.payload, position);
          yield* this.#placer.place(position++, entry);
          const trimmed = trimmedBy(entry);
          if (trimmed !== undefined) yield* trimPosition(this.#client, trimmed);
          if (turns.isOver()) yield* turns.next();
        }
      }
      this.#arrived.take();
      this.#arrivedBytes -= bytes?.length ?? 0;
      if (this.#arrivedBytes <= ARRIVED_BYTES_MAX) this.#askForMore();
      this.#client.memory.views.ring();
      this.#placed(next.position, own);
    }
  }

  /**
   * Trims what others have trimmed, unless a thread of this process holds or pins it. False: some is left.
   */
  *trim(lowestHold = () => this.#lowestHold()): Procedure<boolean> {
    const client = this.#client;
    const end = Math.min(this.#trimmedTo, client.tail());
    this.#passPins();
    const unpinned = Math.min(end, this.#unpinnedTo);
    if (client.memory.sequencer.trimMark() < unpinned)
      yield* trimPrefix(client, unpinned, lowestHold);
    return client.memory.sequencer.trimMark() >= end;
  }

  #askForMore(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  readonly #isAlive = (thread: number): boolean =>
    this.#client.memory.threads.state(thread) === ThreadState.ALIVE;

  #lowestHold(): Position {
    const { views, threads } = this.#client.memory;
    return views.lowestHold(threads.count, this.#isAlive);
  }

  /**
   * Admits the pending trims at or below the lowest pin, or all of them if the log is near its limit. The
   * pin itself is no place to trim to: commits above it may depend on entries below it.
   */
  #passPins(): void {
    const { memory, space } = this.#client;
    const pending = this.#pendingTrims;
    const pin =
      space.used() > PINNED_SHARE_MAX * space.limit
        ? Infinity
        : memory.views.lowestPin(memory.threads.count, this.#isAlive);
    for (let next = pending.first; next !== undefined && next <= pin; next = pending.first) {
      this.#unpinnedTo = Math.max(this.#unpinnedTo, next);
      pending.take();
    }
  }

  /**
   * The log is full: only a trim helps. A thread may hold what it needs until its own change is back, which
   * may be the very entry that there is no room for. Holds are advice: it goes on from a checkpoint.
   */
  *#makeRoom(): Procedure<void> {
    // That comes after all else that there is to read.
    this.#askForMore();
    const tail = this.#client.tail();
    const now = this.#client.context.now();
    if (this.#full.tail !== tail) this.#full = { tail, sinceMs: now };
    const isStuck = now - this.#full.sinceMs > STUCK_MS;
    if (isStuck) this.#unpinnedTo = this.#trimmedTo;
    yield* this.trim(isStuck ? () => Number.POSITIVE_INFINITY : undefined);
    yield* pause(HELD_MS);
  }

  /** No process has what is between the tail and `position` any more: as if this one had trimmed it. */
  *#goTo(position: Position): Procedure<void> {
    const { sequencer } = this.#client.memory;
    if (this.#client.tail() >= position) return;
    // FIRST: a thread that sees the tail there sees what is below as trimmed.
    sequencer.raiseTrimMark(position);
    while (!sequencer.tryLock(this.#client.incarnation)) yield* pause(LOCKED_MS);
    sequencer.resetStreams(position);
    sequencer.setTail(position);
    sequencer.unlock();
    yield* trimPrefix(this.#client, position);
  }
}
