/**
 * A complete log inside the simulator: the production actors and clients over small buffers. Only the
 * transport, the clock, randomness and the threads are simulated. Simulated threads occupy the real thread
 * table, and their deaths are detected and handled as the owner handles them in production.
 */
import type { Actor } from '../../actors/actor.ts';
import {
  clientActor,
  clientThreadOf,
  hostIndexOf,
  isUnitActor,
  sequencerActor,
  unitActor,
  unitIndexOf,
} from '../../actors/actor-ids.ts';
import { placementOf, sequencerOf } from '../../actors/adoption.ts';
import { LatestProjection } from '../../actors/layout-store.ts';
import { LogMemory } from '../../actors/log-memory.ts';
import { type ActorId, MessageType } from '../../actors/message.ts';
import { rebuildOf } from '../../actors/next-projection.ts';
import { journalThread } from '../../actors/placement.ts';
import { NO_SEQUENCER } from '../../actors/projection.ts';
import type { Random } from '../../actors/simulation/random.ts';
import type { Simulation } from '../../actors/simulation/simulation.ts';
import { StorageUnit } from '../../actors/storage-unit.ts';
import { TangoError, type TangoErrorCode } from '../../common/tango-error.ts';
import { assert } from '../../shared-memory/assert.ts';
import { Quiescence } from '../../shared-memory/quiescence.ts';
import { NO_THREAD, type ThreadIndex } from '../../shared-memory/thread-table.ts';
import { ThreadState } from '../../shared-memory/thread-table-layout.ts';
import { AppendMany } from '../log/append-many.ts';
import type { LinkKind } from '../log/client-options.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import type { Procedure } from '../log/procedure.ts';
import { Housekeeper } from '../recovery/housekeeper.ts';
import { Monitor } from '../recovery/monitor.ts';
import { HostedActor, type MidStepStalls, type Slowness } from './hosted-actor.ts';
import { HandOver } from './simulated-hand-over.ts';
import { type MemoryListener, SimulatedMemory } from './simulated-memory.ts';
import { Supervisor } from './simulated-supervisor.ts';
import { ABSENT, HOUSEKEEPER, JOURNAL, SimulatedThread, simulationId } from './simulated-thread.ts';
import { TestLog, type TestLogOptions } from './test-log.ts';

export interface SimulatedLogOptions
  extends Partial<Omit<TestLogOptions, 'storageUnits' | 'spareUnits' | 'isKept'>> {
  readonly chains?: number;
  /** The number of spare storage units. */
  readonly spares?: number;
  readonly clients?: number;
  /** The link kinds, assigned to the clients round-robin. Defaults to mailbox links. */
  readonly links?: readonly LinkKind[];
  /** Whether each shared-memory step of a client is a separate event. Defaults to true. */
  readonly isPaced?: (client: number) => boolean;
  /** Clients use `memory` itself, so that a test can replace its methods. */
  readonly sharesViews?: boolean;
  /** Replaces the production actor `inner` with a wrapper that observes it or falsifies its replies. */
  readonly wrap?: (id: ActorId, inner: Actor) => Actor;
  /** If set, every memory write is a kill point, and notable writes are reported to this listener. */
  readonly notes?: MemoryListener;
  readonly tears?: MidStepStalls;
  readonly slowness?: Slowness;
  /** Whether the last actor thread runs the housekeeper. */
  readonly housekeeper?: boolean;
  /** If set, the log starts with stand-ins, and these random numbers decide how threads take over. */
  readonly standIns?: Random | undefined;
  /** The hooks for an on-disk log. */
  readonly kept?: DiskParts;
  /** Called for each new client, including the housekeeper's client. */
  readonly onClient?: (client: LogClient, id: ActorId) => void;
}

export interface DiskParts {
  /** Initializes the log from the store on disk. A client must then build the sequencer. */
  fill(memory: LogMemory): void;
  /** Scales the space that a client keeps free to the size of the simulated segments. */
  scale(client: LogClient): void;
  /** Lets the client with this memory read the store's file. */
  attach(memory: LogMemory, actor: ActorId): void;
  /** Creates the journal actor, each time the journal's thread is started. */
  journal(client: LogClient): Actor;
}

const JOURNAL_REQUESTS: readonly number[] = [
  MessageType.JOURNAL_SYNC,
  MessageType.JOURNAL_TRIM,
  MessageType.JOURNAL_GROW,
  MessageType.JOURNAL_SPLIT,
  MessageType.JOURNAL_ERASE,
];

export const SEQUENCER = sequencerActor(0);
/** Threads in addition to one per unit: the sequencer's, an empty thread, and the housekeeper's. */
const THREADS_BESIDE_UNITS = 3;
const CLIENTS_MAX = 12;
/** The owner and the bystander precede the clients in the thread table. */
const OTHERS = 2;
const encoder = new TextEncoder();

export class SimulatedLog extends TestLog {
  readonly world: Simulation;
  readonly clients: LogClient[] = [];
  readonly replicas: number;
  readonly supervisor: Supervisor;
  readonly handOver: HandOver | undefined;
  /** A thread that hosts no actors. A test may put it in flight. */
  readonly bystander: ThreadIndex;
  /** The latest thread at each index of the thread table. */
  readonly threads: SimulatedThread[] = [];
  /** The client of the most recent housekeeper. */
  housekeeping: LogClient | undefined;
  /** The actors whose exit was detected: clients, and actors hosted on actor threads. */
  readonly exited = new Set<ActorId>();
  /** Called for each actor of a thread after the thread's exit is detected and cleaned up. */
  onExited: (id: ActorId) => void = () => {};
  readonly #options: SimulatedLogOptions;
  readonly #hosted = new Map<ActorId, HostedActor>();

  constructor(world: Simulation, options: SimulatedLogOptions = {}) {
    const { chains = 1, replicas = 2, clients = 2 } = options;
    const storageUnits = chains * replicas;
    const spareUnits = options.spares ?? 0;
    const actorThreads = options.actorThreads ?? storageUnits + spareUnits + THREADS_BESIDE_UNITS;
    const attachMax = CLIENTS_MAX + OTHERS;
    const isKept = options.kept !== undefined;
    const units = { storageUnits, spareUnits, replicas };
    super({ ...options, ...units, actorThreads, attachMax, isKept });
    this.world = world;
    this.replicas = replicas;
    this.#options = options;
    options.kept?.fill(this.memory);
    this.supervisor = new Supervisor(this, this.#thread(actorThreads));
    this.handOver = options.standIns && new HandOver(this, options.standIns);
    for (let index = 0; index < actorThreads; index++) {
      const thread = this.#thread(index);
      this.handOver?.beginStandIn(thread);
      this.startActors(thread);
    }
    this.bystander = this.#thread(actorThreads + 1).index;
    for (let i = 0; i < clients; i++) this.addClient();
    world.onStep(() => this.supervisor.propagateKills());
  }

  /** Adds a client on its own thread and returns its index. Its simulator id is clientActor(index). */
  addClient(link?: LinkKind): number {
    const index = this.clients.length;
    assert(index < CLIENTS_MAX, 'there is a thread for each client');
    const { links = ['mailbox'], isPaced = () => true, notes } = this.#options;
    const thread = this.#thread(this.memory.sizes.actorThreads + OTHERS + index);
    const id = clientActor(index);
    const watched = notes === undefined ? undefined : this.#watchedMemory(id, notes);
    const paced = isPaced(index);
    const client = this.#newClient(id, thread, watched, link ?? links[index % links.length], paced);
    this.clients.push(client);
    this.#options.onClient?.(client, id);
    this.#host(id, client, thread, watched);
    return index;
  }

  /** Starts an actor thread in place of a thread that has exited. */
  spawn(index: number): void {
    const { threads } = this.memory;
    if (threads.state(index) !== ThreadState.FREE) threads.release(index);
    this.startActors(this.#thread(index));
  }

  /** Adds the thread that has taken over from a stand-in, without its actors. */
  addSuccessor(index: number, incarnation: number): SimulatedThread {
    return this.#thread(index, incarnation);
  }

  /** Starts the housekeeper or the journal. Any other actor is created when its first message is sent. */
  startActors(thread: SimulatedThread): void {
    const { index } = thread;
    if (index === this.memory.sizes.actorThreads - 1 && this.#options.housekeeper) {
      this.#addHousekeeper(thread);
    }
    const { kept } = this.#options;
    if (kept === undefined || index !== journalThread(this.memory.sizes)) return;
    const client = this.#newClient(JOURNAL, thread, undefined, 'direct', false);
    this.#host(JOURNAL, kept.journal(client), thread, undefined);
  }

  /** The thread of a client. */
  threadOf(client: number): SimulatedThread {
    return this.threads[this.memory.sizes.actorThreads + OTHERS + client];
  }

  hosted(id: ActorId): HostedActor | undefined {
    return this.#hosted.get(id);
  }

  /** Immediately kills the thread that hosts `actor`. */
  killHostOf(actor: ActorId): void {
    this.supervisor.kill(this.threads[this.memory.hosts.hostOf(hostIndexOf(actor))]);
  }

  /** Starts a procedure on a client. Does nothing if the client is dead. */
  run<T>(
    client: number,
    procedure: (client: LogClient) => Procedure<T>,
    onEnd?: (outcome: Outcome<T>) => void,
  ): Operation<T> {
    const operation = new Operation<T>(onEnd);
    const logClient = this.clients[client];
    this.act(client, () => logClient.run(procedure(logClient), operation));
    return operation;
  }

  /** Runs `body` on a client's thread, as an application call. */
  act(client: number, body: () => void): void {
    const id = clientActor(client);
    this.world.act(id, () => this.#hosted.get(id)?.within(body));
  }

  /** Starts an append of `text`. */
  append(
    client: number,
    text: string,
    streams: readonly number[] = [],
    onEnd?: (outcome: Outcome<Position>) => void,
  ): Operation<Position> {
    const operation = new Operation<Position>(onEnd);
    const completion = {
      done: (position: Position) => operation.done(position),
      failed: (error: unknown) => operation.failed(error),
    };
    const logClient = this.clients[client];
    this.act(client, () => logClient.append(encoder.encode(text), streams, false, completion));
    return operation;
  }

  /** Starts appending `texts` in order. `onEnd` also gets the positions of the appended texts. */
  appendMany(
    client: number,
    texts: readonly string[],
    streams: readonly number[] = [],
    onEnd?: (outcome: Outcome<Position[]>, positions: readonly Position[]) => void,
  ): Operation<Position[]> {
    const operation = new Operation<Position[]>((outcome) => onEnd?.(outcome, many.positions));
    const payloads = texts.map((text) => encoder.encode(text));
    const many: AppendMany = new AppendMany(this.clients[client], payloads, { streams }, operation);
    this.act(client, () => many.start());
    return operation;
  }

  /** Runs the simulator until the operation completes. */
  end<T>(operation: Operation<T>): Outcome<T> {
    this.world.run({ until: () => operation.outcome !== undefined });
    assert(
      operation.outcome !== undefined,
      'the operation must end before the simulation becomes idle',
    );
    return operation.outcome;
  }

  /** Runs the simulator until the operation completes, and returns its value. Throws if it fails. */
  value<T>(operation: Operation<T>): T {
    const outcome = this.end(operation);
    if (outcome.kind === 'done') return outcome.value;
    throw new Error(`an operation failed: ${operation.reason}`);
  }

  /** Appends and waits for the position. */
  appended(client: number, text: string, streams: readonly number[] = []): Position {
    return this.value(this.append(client, text, streams));
  }

  /** Runs a procedure and waits for its value. */
  ran<T>(client: number, procedure: (client: LogClient) => Procedure<T>): T {
    return this.value(this.run(client, procedure));
  }

  /** Whether every thread death so far has been detected. */
  get areAllExitsDetected(): boolean {
    const { threads } = this.memory;
    return this.threads.every(
      ({ dead, index }) => !dead || threads.state(index) !== ThreadState.ALIVE,
    );
  }

  /** Whether every actor of the latest projection is on a live thread and no rebuild is pending. */
  get isHealthy(): boolean {
    const map = this.map();
    const actors = map.units().map(unitActor);
    if (map.sequencer !== NO_SEQUENCER) actors.push(map.sequencer);
    const isServed = (actor: ActorId): boolean => {
      const hostThread = this.memory.hosts.hostOf(hostIndexOf(actor));
      return hostThread >= 0 && !this.threads[hostThread].dead;
    };
    return actors.every(isServed) && rebuildOf(map.projection) === undefined;
  }

  /**
   * Returns the simulator id of the actor that now serves `to`, creating it on its host thread if
   * necessary.
   */
  #route(to: ActorId, type: number): ActorId {
    if (JOURNAL_REQUESTS.includes(type)) return JOURNAL;
    if (clientThreadOf(to) !== NO_THREAD) return to;
    const hostThread = this.memory.hosts.hostOf(hostIndexOf(to));
    const thread = hostThread < 0 ? undefined : this.threads[hostThread];
    if (thread === undefined) return ABSENT;
    const id = simulationId(to, thread.index);
    if (!thread.dead && !thread.hosted.has(id)) this.#adopt(to, id, thread);
    return id;
  }

  #adopt(actor: ActorId, id: ActorId, thread: SimulatedThread): void {
    const { notes } = this.#options;
    const watched = notes === undefined ? undefined : this.#watchedMemory(id, notes);
    const memory = watched?.memory ?? this.memory;
    const latest = new LatestProjection(memory.layoutStore);
    const placement = placementOf(memory, latest, actor, thread.index);
    const inner = isUnitActor(actor)
      ? new StorageUnit({
          memory: memory.unit(unitIndexOf(actor)),
          quiescence: new Quiescence(memory.threads),
          placement,
        })
      : sequencerOf(memory, latest, thread.incarnation);
    this.#host(id, this.#options.wrap?.(actor, inner) ?? inner, thread, watched);
  }

  #addHousekeeper(thread: SimulatedThread): void {
    const { notes } = this.#options;
    const watched = notes === undefined ? undefined : this.#watchedMemory(HOUSEKEEPER, notes);
    const client = this.#newClient(HOUSEKEEPER, thread, watched, 'direct', true);
    this.housekeeping = client;
    this.#options.onClient?.(client, HOUSEKEEPER);
    const monitor = new Monitor({
      client,
      thread: thread.index,
      onStalled: (stalled, incarnation) => this.supervisor.onStalled(stalled, incarnation),
    });
    this.supervisor.beatWhenNotified(client.memory.threads);
    this.#host(HOUSEKEEPER, new Housekeeper(client, monitor), thread, watched);
  }

  #newClient(
    id: ActorId,
    thread: SimulatedThread,
    watched: SimulatedMemory | undefined,
    link: LinkKind,
    paced: boolean,
  ): LogClient {
    const memory =
      watched?.memory ?? (this.#options.sharesViews ? this.memory : new LogMemory(this.buffers));
    this.#options.kept?.attach(memory, id);
    const { flight, incarnation } = thread;
    const client = this.newClient({ memory, incarnation, flight, link, paced });
    this.#options.kept?.scale(client);
    return client;
  }

  #watchedMemory(id: ActorId, notes: MemoryListener): SimulatedMemory {
    return new SimulatedMemory(this.buffers, id, () => this.world.effect(id), notes);
  }

  #host(
    id: ActorId,
    inner: Actor,
    thread: SimulatedThread,
    memory: SimulatedMemory | undefined,
  ): void {
    const route = (to: ActorId, type: number): ActorId => this.#route(to, type);
    const { tears, slowness } = this.#options;
    const hosted = new HostedActor({ inner, thread, route, memory, tears, slowness });
    thread.hosted.add(id);
    this.#hosted.set(id, hosted);
    this.world.add(id, hosted);
  }

  #thread(index: number, successor?: number): SimulatedThread {
    const isAlive = (id: ActorId): boolean => this.world.isAlive(id);
    const thread = new SimulatedThread(this.memory.threads, index, isAlive, successor);
    this.threads[index] = thread;
    return thread;
  }
}

/** How an operation ended, as plain data. */
export type Outcome<T> =
  | { readonly kind: 'done'; readonly value: T }
  | {
      readonly kind: 'failed';
      readonly code: TangoErrorCode;
      readonly position?: Position;
      /** Set unless the error's outcome is 'not-applied'. */
      readonly mayBeApplied?: true;
    };

export function failureOf({ code, position, outcome }: TangoError): Outcome<never> {
  return {
    kind: 'failed',
    code,
    ...(position !== undefined && { position }),
    ...(outcome !== 'not-applied' && { mayBeApplied: true }),
  };
}

/** A pending operation. `outcome` is set when it completes. */
export class Operation<T> {
  outcome: Outcome<T> | undefined;
  /** The error code and message, if the operation failed. */
  reason = '';
  readonly #onEnd: ((outcome: Outcome<T>) => void) | undefined;

  constructor(onEnd?: (outcome: Outcome<T>) => void) {
    this.#onEnd = onEnd;
  }

  done(value: T): void {
    this.#end({ kind: 'done', value });
  }

  /** Records a TangoError as the outcome. Any other error is a bug and is rethrown to fail the run. */
  failed(error: unknown): void {
    if (!(error instanceof TangoError)) throw error;
    this.reason = `${error.code}: ${error.message}`;
    this.#end(failureOf(error));
  }

  #end(outcome: Outcome<T>): void {
    assert(this.outcome === undefined, 'an operation ends once');
    this.outcome = outcome;
    this.#onEnd?.(outcome);
  }
}
