/** What a procedure needs of the client that runs it: the log as one thread sees it. */

import type { ActorContext } from '../../actors/actor.ts';
import { isUnitActor, type UnitId, unitIndex } from '../../actors/actor-ids.ts';
import { knowsTail, type LogMemory, tailOf } from '../../actors/log-memory.ts';
import { type ActorId, Message, MessageType } from '../../actors/message.ts';
import { ProjectionMap } from '../../actors/projection.ts';
import { newTally, type Tally } from '../../actors/thread-counters.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { EntryKind } from '../../shared-memory/entry-layout.ts';
import { PayloadScratch } from '../../shared-memory/entry-writer.ts';
import type { Flight } from '../../shared-memory/flight.ts';
import { NOWHERE, Staging, type StagingPlace } from '../../shared-memory/staging.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import type { ClientTimes, LinkKind, Membership } from './client-options.ts';
import { publish } from './events.ts';
import { LogSpace } from './log-space.ts';
import { fillRequest, type Procedure } from './procedure.ts';
import type { Completion } from './settled.ts';

/** Once this much of a unit is in use, its actor should be there to reclaim memory. */
const UNSERVED_BYTES = 4 * 1024 * 1024;

/** What is appended; the arguments are valid. */
export interface Appended {
  readonly payload: Uint8Array;
  readonly streams: ArrayLike<number>;
  /** It frees space, as a checkpoint does: neither the limit nor a full disk refuses it. */
  readonly urgent: boolean;
  readonly kind: EntryKind;
}

/** How a thread changes a log that follows that of a cluster: runtime/cluster/gateway-calls.ts. */
export interface GatewayCalls {
  /** As LogAccess.append. */
  append(entry: Appended, completion: Completion<number>): void;
  /** Forgets the prefix in every process; this one has done so by then. */
  trim(position: number): Procedure<void>;
  /** The same for one position. */
  trimOne(position: number): Procedure<void>;
  /** One past whatever had been appended anywhere before the call; this process has it by then. */
  sync(): Procedure<number>;
}

export interface LogAccessOptions
  extends Pick<LogAccess, 'memory' | 'incarnation' | 'times' | 'flight' | 'link' | 'membership'> {
  /** Repairs the log when no other thread does; without it the client only waits. */
  readonly repair?: (client: LogAccess) => Procedure<void>;
}

export abstract class LogAccess {
  readonly memory: LogMemory;
  /** Of the thread: tenant of chunks, writer of entries. */
  readonly incarnation: number;
  readonly times: ClientTimes;
  readonly flight: Flight;
  readonly link: LinkKind;
  readonly membership: Membership;
  /** Of a thread that does not change the log by itself. */
  abstract readonly gateway: GatewayCalls | undefined;
  readonly counters: Tally;
  readonly space: LogSpace;
  readonly scratch = new PayloadScratch();
  /** Threads that are presumed dead although they have not exited. */
  readonly suspects = new Set<ThreadIndex>();
  /** The projection this thread acts under. */
  map: ProjectionMap;
  /** Of the host: there from start() on. */
  context!: ActorContext;
  /** The thread blocks until an operation has ended. */
  isBlocked = false;
  /** The owner may not have started their threads yet. */
  needsActors = (): void => {};
  /** Called after one in APPENDS_PER_TIMED appends through a lane, which never wait for another thread. */
  onTimedAppend = (): void => {};
  /** The number of this writer's last append: there is none without an entry. */
  sequence = 0;
  /** For whatever this thread sends: it is copied before the call that sends it returns. */
  readonly outgoing = new Message();
  readonly #repair: LogAccessOptions['repair'];
  /** By the index of the memory. */
  #places: ({ unit: UnitId; staging: Staging } | undefined)[] = [];
  /** Of a projection whose sequencer serves: see isTail(). */
  #tailEpoch = -1;
  #repairing = false;

  constructor(options: LogAccessOptions, map: ProjectionMap) {
    this.memory = options.memory;
    this.incarnation = options.incarnation;
    this.times = options.times;
    this.flight = options.flight;
    this.counters = newTally(options.memory.counters.recordOf(options.flight.thread));
    this.link = options.link;
    this.membership = options.membership;
    this.#repair = options.repair;
    this.map = map;
    this.space = new LogSpace(this);
  }

  /**
   * Appends `payload` to `streams`; the arguments are valid (SharedLog checks them). Copies the payload
   * before it returns, and does not block. Done: every replica of the chain has the entry, at this position.
   */
  abstract append(
    payload: Uint8Array,
    streams: ArrayLike<number>,
    urgent: boolean,
    completion: Completion<number>,
    kind?: EntryKind,
  ): void;

  /** Runs a procedure; `completion` is told once. The first steps run before the call returns. */
  abstract run<T>(procedure: Procedure<T>, completion: Completion<T>): void;

  /** The next position that has not been granted. A sequencer that was replaced knows an old tail. */
  tail(): number {
    if (!this.isCurrent) this.refreshProjection();
    return tailOf(this.memory, this.map);
  }

  /**
   * Whether nothing was granted at or above `position`, which is at most the tail. Two loads once the
   * sequencer is known to serve: all tokens come from it until the next projection.
   */
  isTail(position: number): boolean {
    const { memory } = this;
    if (memory.layoutStore.newestEpoch() === this.#tailEpoch) {
      return memory.sequencer.isTail(position);
    }
    const isTail = this.tail() <= position;
    if (this.isCurrent && knowsTail(memory, this.map)) this.#tailEpoch = this.map.epoch;
    return isTail;
  }

  /** Whether `position` is read from the store's file: the storage units may have dropped it. */
  isEvicted(position: number): boolean {
    const { file, sequencer } = this.memory;
    return file !== undefined && position < sequencer.windowMark();
  }

  /** This thread moves the log to a cluster: no thread appends until its event loop has the answer. */
  get isMoving(): boolean {
    return this.memory.sequencer.lockOwner() === this.incarnation;
  }

  /** Whether `map` is the latest projection: one load. */
  get isCurrent(): boolean {
    return this.memory.layoutStore.newestEpoch() === this.map.epoch;
  }

  /** Adopts a newer projection if there is one; never a lower epoch (protocol.md#reconfigure). */
  refreshProjection(): boolean {
    const latest = this.memory.layoutStore.latest();
    if (latest === undefined || latest.epoch <= this.map.epoch) return false;
    this.map = new ProjectionMap(latest);
    // The memory of a removed unit is no longer this thread's: it may already have been wiped.
    this.#places = this.#places.map((one) => (one && this.map.has(one.unit) ? one : undefined));
    publish('reconfigured', () => ({ epoch: latest.epoch }));
    return true;
  }

  /**
   * Begins a flight, or nests another one, that knows the latest projection: until exit() no unit of it
   * is wiped, and every seal is seen. Everything that changes a unit's memory happens in one.
   */
  enter(): void {
    this.flight.enter();
    if (!this.isCurrent) this.refreshProjection();
  }

  exit(): void {
    this.flight.leave();
  }

  protected inFlight(body: () => void): void {
    this.enter();
    try {
      body();
    } finally {
      this.flight.leave();
    }
  }

  /** Runs foreign code out of flight, so that no seal has to wait for it. */
  outside<T>(body: () => T): T {
    if (this.flight.depth === 0) return body();
    try {
      return this.flight.outside(body);
    } finally {
      if (!this.isCurrent) this.refreshProjection();
    }
  }

  /** This thread's place to stage entries of `unit`; NOWHERE once the unit is gone. */
  staging(unit: UnitId): StagingPlace {
    const place = this.#places[unitIndex(unit)];
    if (place?.unit === unit) return place.staging;
    return this.map.has(unit) ? this.stagingOf(unit) : NOWHERE;
  }

  /** The same of a unit that is part of the log. */
  stagingOf(unit: UnitId): Staging {
    const { chunks } = this.memory.unit(unit);
    const index = unitIndex(unit);
    this.#places[index] ??= {
      unit,
      staging: new Staging(chunks, this.incarnation, (chunk) => {
        if (chunk * chunks.chunkBytes > UNSERVED_BYTES) this.needsActors();
      }),
    };
    return this.#places[index].staging;
  }

  /** Gives back the staging chunks in which nothing is under way; they are leased again when needed. */
  rest(): void {
    this.memory.sequencer.recover(this.incarnation);
    this.space.flush();
    this.inFlight(() => {
      for (const place of this.#places) place?.staging.leave();
    });
  }

  /** See protocol.md#reconfigure. Of many operations that run out of patience at once, one does it. */
  *repair(): Procedure<void> {
    if (this.#repair === undefined || this.#repairing) return;
    this.#repairing = true;
    try {
      yield* this.#repair(this);
    } finally {
      this.#repairing = false;
    }
  }

  nextSequence(): number {
    return ++this.sequence;
  }

  /** Asks a unit's actor to reclaim what is trimmed; it sends no reply. */
  nudge(to: ActorId): void {
    assert(isUnitActor(to), 'units leave garbage');
    this.needsActors();
    const request = { to, type: MessageType.UNIT_RECLAIM, epoch: this.map.epoch };
    const message = fillRequest(this.outgoing, request);
    message.tenant = this.incarnation;
    message.operation = 0;
    this.context.send(message);
  }
}
