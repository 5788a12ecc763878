/** What a procedure needs of the client that runs it: the log as one thread sees it. */
import type { ActorContext } from '../../actors/actor.ts';
import type { UnitId } from '../../actors/actor-ids.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import type { ActorId, Message } from '../../actors/message.ts';
import type { OneSided } from '../../actors/one-sided.ts';
import type { ProjectionMap } from '../../actors/projection.ts';
import type { Tally } from '../../actors/thread-counters.ts';
import type { EntryKind } from '../../shared-memory/entry-layout.ts';
import type { PayloadScratch } from '../../shared-memory/entry-writer.ts';
import type { Flight } from '../../shared-memory/flight.ts';
import type { StagingPlace } from '../../shared-memory/staging.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import type { ClientTimes, LinkKind, Membership } from './client-options.ts';
import type { Procedure } from './procedure.ts';
import type { RequestHandler } from './request-table.ts';
import type { Completion } from './settled.ts';

/** What is appended; the arguments are valid. */
export interface Appended {
  readonly payload: Uint8Array;
  readonly streams: ArrayLike<number>;
  /** It may use the headroom of a full log. */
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

export interface LogAccess {
  readonly memory: LogMemory;
  readonly context: ActorContext;
  readonly times: ClientTimes;
  readonly counters: Tally;
  readonly membership: Membership;
  /** Of a thread that does not change the log by itself. */
  readonly gateway: GatewayCalls | undefined;
  /** The thread blocks until an operation has ended. */
  readonly isBlocked: boolean;
  /** This thread moves the log to a cluster: no thread appends until its event loop has the answer. */
  readonly isMoving: boolean;
  /** Of the thread: tenant of chunks, writer of entries. */
  readonly incarnation: number;
  /** Threads that are presumed dead although they have not exited. */
  readonly suspects: Set<ThreadIndex>;
  /** The projection this thread acts under. */
  readonly map: ProjectionMap;
  /** Whether that is the latest one: one load. */
  readonly isCurrent: boolean;
  /** Adopts a newer projection if there is one; never a lower epoch (protocol.md#reconfigure). */
  refreshProjection(): boolean;
  /** The next position that has not been granted. */
  tail(): number;
  /** This thread's place to stage entries of `unit`; NOWHERE once the unit is gone. */
  staging(unit: UnitId): StagingPlace;
  /**
   * Appends `payload` to `streams`; the arguments are valid (SharedLog checks them). Copies the payload
   * before it returns, and does not block. Done: every replica of the chain has the entry, at this position.
   */
  append(
    payload: Uint8Array,
    streams: ArrayLike<number>,
    urgent: boolean,
    completion: Completion<number>,
    kind?: EntryKind,
  ): void;
  /** Runs foreign code out of flight, so that no seal has to wait for it. */
  outside<T>(body: () => T): T;
  /** Repairs the log if something is wrong with it and no other thread does (protocol.md#reconfigure). */
  repair(): Procedure<void>;
  /** Gives back the staging chunks in which nothing is under way; they are leased again when needed. */
  rest(): void;
  /** Asks a unit's actor to reclaim what is trimmed; it sends no reply. */
  nudge(to: ActorId): void;
}

/** The client as its own parts see it: the lane, appends and procedures. */
export interface InnerClient extends LogAccess {
  readonly link: LinkKind;
  readonly flight: Flight;
  /** Each step on shared memory is an event. */
  readonly paced: boolean;
  readonly oneSided: OneSided;
  readonly scratch: PayloadScratch;
  /** For whatever this thread sends: it is copied before the call that sends it returns. */
  readonly outgoing: Message;
  /** The number of this writer's last append: there is none without an entry. */
  sequence: number;
  /** Operations that have begun and not ended. */
  busy: number;
  /** An operation has ended. */
  ended(): void;
  /** Sends `message` as a request of `handler`; `to`, `type` and arguments are filled in. */
  request(message: Message, handler: RequestHandler): void;
}
