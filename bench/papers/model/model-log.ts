/**
 * A log with modelled machines and the real protocol. The production sequencer, storage units and clients
 * exchange their real messages, and each message takes virtual time on processors and network links.
 *
 *   client ── token ──▶ sequencer        client ── entry ──▶ head ── … ──▶ tail of the chain
 *
 * Reads are the exception. In production they access shared memory. Here each read is charged what it costs
 * in the papers: a request, and a reply with the entry. This simulated round trip is called a fetch.
 */
import type { Actor, ActorContext, Condition } from '../../../actors/actor.ts';
import { clientActor, sequencerActor, unitActor } from '../../../actors/actor-ids.ts';
import { adoptedActor } from '../../../actors/adoption.ts';
import { type LogBuffers, LogMemory } from '../../../actors/log-memory.ts';
import { type ActorId, Message, MessageType } from '../../../actors/message.ts';
import { decodeMessage, encodeMessage, messageWords } from '../../../actors/message-codec.ts';
import { applyPlacement, placeActors } from '../../../actors/placement.ts';
import { Random } from '../../../actors/simulation/random.ts';
import { wakeUpDelayMs } from '../../../actors/simulation/wake-ups.ts';
import { DEFAULT_TIMES, membershipOf } from '../../../runtime/log/client-options.ts';
import { LogClient } from '../../../runtime/log/log-client.ts';
import type { Position } from '../../../runtime/log/log-entry.ts';
import type { Procedure } from '../../../runtime/log/procedure.ts';
import { readComplete, readPosition } from '../../../runtime/log/read.ts';
import type { StreamReader } from '../../../runtime/log/stream-reader.ts';
import { smallLog } from '../../../runtime/simulation/small-log.ts';
import { Flight } from '../../../shared-memory/flight.ts';
import type { ModelParameters } from './parameters.ts';
import { type Host, Link, Network, Station, VirtualTime } from './virtual-time.ts';

export interface ModelShape {
  readonly units: number;
  readonly clients: number;
  /** If true, the clients run on the storage units' machines, each with its own processor. */
  readonly isColocated?: boolean;
}

/**
 * The simulated threads that host the actors: one for the sequencer and two for the units. They do not
 * affect the timing, because every actor has its own modelled processor.
 */
const ACTOR_THREADS = 3;
const SLOTS = 1 << 16;
const CHUNKS = 2048;
const CHUNK_BYTES = 1024;
const SEED = 1;
/** Timeouts so long that no request or operation expires in a long queue. */
const TIMES = { ...DEFAULT_TIMES, holeFillMs: 1e6, requestMs: 1e6, operationMs: 1e7 };

export class ModelLog {
  readonly time = new VirtualTime();
  readonly parameters: ModelParameters;
  readonly memory: LogMemory;
  readonly clients: readonly ModelClient[];
  readonly random = new Random(SEED);
  readonly sequencer: Host;
  readonly units: readonly Host[];
  readonly network: Network;
  readonly #hosted = new Map<ActorId, HostedActor>();

  constructor({ units, clients, isColocated = false }: ModelShape, parameters: ModelParameters) {
    const { replicas, linkMbps, delayUs, clientsPerMachine } = parameters;
    this.parameters = parameters;
    this.network = new Network(this.time, linkMbps, delayUs / 1000);
    const { buffers, memory } = smallLog({
      storageUnits: units,
      replicas,
      actorThreads: ACTOR_THREADS,
      attachMax: clients,
      slots: SLOTS,
      chunks: CHUNKS,
      chunkBytes: CHUNK_BYTES,
    });
    this.memory = memory;
    applyPlacement(memory.hosts, placeActors(ACTOR_THREADS, units));
    for (let thread = 0; thread < ACTOR_THREADS; thread++) {
      memory.threads.claim(thread, thread + 1);
    }
    const { sequencerUs, messageUs } = parameters;
    this.sequencer = hostOn(new Link(), { receiveMs: sequencerUs / 1000 });
    this.units = hostsOfUnits(units, parameters);
    this.#addActor(sequencerActor(0), 0, this.sequencer);
    for (let unit = 0; unit < units; unit++) {
      this.#addActor(unitActor(unit), memory.hosts.hostOf(unit), this.units[unit]);
    }
    const links = Array.from({ length: Math.ceil(clients / clientsPerMachine) }, () => new Link());
    this.clients = Array.from({ length: clients }, (_, index) => {
      const link = isColocated
        ? this.units[index % units].link
        : links[Math.floor(index / clientsPerMachine)];
      const messageMs = messageUs / 1000;
      const host = hostOn(link, { sendMs: messageMs, receiveMs: messageMs });
      return this.#addClient(index, buffers, host);
    });
  }

  /** Sends a copy of `message` over the modelled network to the actor `message.to`. */
  send(message: Message, from: Host): void {
    const words = new Int32Array(messageWords(message));
    encodeMessage(message, words, 0);
    const receiver = this.#hosted.get(message.to);
    if (receiver === undefined) throw new Error(`unknown actor: actor=${message.to}`);
    const { headerBytes, entryBytes } = this.parameters;
    const isEntry = message.type === MessageType.UNIT_WRITE;
    const bytes = headerBytes + (isEntry ? entryBytes : 4 * message.extraCount);
    const transfer = { from, to: receiver.host, bytes, accessesEntry: isEntry };
    const flashMs = isEntry ? this.parameters.flashWriteUs / 1000 : 0;
    this.network.transfer(transfer, () => this.time.after(flashMs, () => receiver.receive(words)));
  }

  #addActor(id: ActorId, thread: number, host: Host): void {
    const actor = adoptedActor(this.memory, id, thread);
    this.#add(id, actor, new Flight(this.memory.threads, thread), host);
  }

  #add(
    id: ActorId,
    actor: Actor,
    flight: Flight,
    host: Host,
    readPositions: Position[] = [],
  ): void {
    const hosted = new HostedActor(this, id, { actor, flight, host, readPositions });
    this.#hosted.set(id, hosted);
    hosted.runStep(() => actor.start?.(hosted));
  }

  #addClient(index: number, buffers: LogBuffers, host: Host): ModelClient {
    const memory = new LogMemory(buffers);
    const readPositions: Position[] = [];
    // Record which positions the client reads from shared memory, so that `ModelClient.sync` can charge for
    // fetching them.
    const { locate } = memory;
    memory.locate = (unit, address, position) => {
      readPositions.push(position);
      return locate.call(memory, unit, address, position);
    };
    const thread = memory.threads.claim(ACTOR_THREADS + index, ACTOR_THREADS + index + 1);
    const flight = new Flight(memory.threads, thread);
    const log = new LogClient({
      ...{ memory, flight, times: TIMES, link: 'mailbox' },
      incarnation: memory.threads.incarnation(thread),
      membership: membershipOf(memory),
      // The paper's clients send one message for each entry.
      batchEntriesMax: 1,
    });
    this.#add(clientActor(index), log, flight, host, readPositions);
    return new ModelClient(this, index, { log, host, readPositions });
  }
}

/** Places the replicas of a chain in different racks. In a rack, `unitsPerServer` units share a link. */
function hostsOfUnits(units: number, parameters: ModelParameters): Host[] {
  const { replicas, unitsPerServer, unitUs } = parameters;
  const links = new Map<string, Link>();
  return Array.from({ length: units }, (_, unit) => {
    const server = `${unit % replicas}/${Math.floor(unit / replicas / unitsPerServer)}`;
    const link = links.getOrInsertComputed(server, () => new Link());
    return hostOn(link, { entryMs: unitUs / 1000 });
  });
}

/**
 * Creates a host. Costs that are not given are zero. The sequencer and the units have no `sendMs`, because
 * their cost per request includes the reply.
 */
function hostOn(link: Link, costs: Partial<Host>): Host {
  return { processor: new Station(), link, sendMs: 0, receiveMs: 0, entryMs: 0, ...costs };
}

interface Hosting {
  readonly actor: Actor;
  readonly flight: Flight;
  readonly host: Host;
  /** The positions that the actor has read during its current step. */
  readonly readPositions: Position[];
}

/** An actor on its modelled machine. Each of its steps runs as a flight, as it does on a real thread. */
class HostedActor implements ActorContext {
  readonly self: ActorId;
  readonly host: Host;
  readonly #log: ModelLog;
  readonly #actor: Actor;
  readonly #flight: Flight;
  readonly #readPositions: Position[];
  readonly #message = new Message();

  constructor(log: ModelLog, self: ActorId, { actor, flight, host, readPositions }: Hosting) {
    this.self = self;
    this.host = host;
    this.#log = log;
    this.#actor = actor;
    this.#flight = flight;
    this.#readPositions = readPositions;
  }

  now(): number {
    return this.#log.time.now();
  }

  random(): number {
    return this.#log.random.next();
  }

  send(message: Message): void {
    message.from = this.self;
    this.#log.send(message, this.host);
  }

  when(condition: Condition, timeoutMs: number, timer: number): void {
    this.after(wakeUpDelayMs(condition, timeoutMs), timer);
  }

  after(delayMs: number, timer: number): void {
    this.#log.time.after(delayMs, () => this.runStep(() => this.#actor.onTimer?.(timer, this)));
  }

  receive(words: Int32Array): void {
    decodeMessage(this.#message, words, 0);
    this.runStep(() => this.#actor.receive(this.#message, this));
  }

  runStep(step: () => void): void {
    this.#readPositions.length = 0;
    this.#flight.enter();
    step();
    this.#flight.leave();
  }
}

/** The interface through which a load uses a modelled client. An error in any operation fails the run. */
export class ModelClient {
  readonly index: number;
  readonly log: LogClient;
  readonly host: Host;
  readonly model: ModelLog;
  readonly #readPositions: readonly Position[];

  constructor(
    model: ModelLog,
    index: number,
    {
      log,
      host,
      readPositions,
    }: { log: LogClient; host: Host; readPositions: readonly Position[] },
  ) {
    this.model = model;
    this.index = index;
    this.log = log;
    this.host = host;
    this.#readPositions = readPositions;
  }

  append(payload: Uint8Array, streams: readonly number[], done: (at: Position) => void): void {
    this.log.append(payload, streams, false, { done, failed });
  }

  run<T>(procedure: Procedure<T>, done: (value: T) => void): void {
    this.log.run(procedure, { done, failed });
  }

  /** Occupies the client's processor for `workUs`, and then calls `done`. */
  work(workUs: number, done: () => void): void {
    const { time } = this.model;
    time.at(this.host.processor.enqueue(time.now(), workUs / 1000), done);
  }

  /**
   * Finds the stream's positions up to the tail by following backpointers. The client is charged a fetch for
   * each entry that it visits and did not write itself, one at a time. `done` receives the fetched positions.
   */
  sync(stream: StreamReader, done: (fetched: readonly Position[]) => void): void {
    this.run(stream.sync(), () => {
      const followed = [...new Set(this.#readPositions)].filter(
        (position) => !this.#hasWritten(position),
      );
      const next = (i: number): void => {
        if (i === followed.length) done(followed);
        else this.fetch(followed[i], () => next(i + 1));
      };
      next(0);
    });
  }

  #hasWritten(position: Position): boolean {
    const entry = readComplete(this.log, position);
    return entry?.kind === 'data' && entry.writer.thread === this.log.incarnation;
  }

  /** Charges the cost of a read, and then reads the entry. The payload is undefined if it is not data. */
  read(position: Position, done: (payload: Uint8Array | undefined) => void): void {
    this.fetch(position, () => this.readFetched(position, done));
  }

  /** Reads an entry whose cost `fetch` has already charged. Waits if its writer has not finished. */
  readFetched(position: Position, done: (payload: Uint8Array | undefined) => void): void {
    this.run(readPosition(this.log, position), (entry) =>
      done(entry.kind === 'data' ? entry.payload : undefined),
    );
  }

  /** Charges the cost of a read: a request to the replica in the client's rack, and its reply. */
  fetch(position: Position, done: () => void): void {
    const { model, host: client } = this;
    const { headerBytes, entryBytes, flashReadUs } = model.parameters;
    const chain = this.log.map.chainOf(position);
    const unit = model.units[chain[this.index % chain.length]];
    const request = { from: client, to: unit, bytes: headerBytes, accessesEntry: true };
    const reply = { from: unit, to: client, bytes: headerBytes + entryBytes };
    const sendReply = (): void => model.network.transfer(reply, done);
    model.network.transfer(request, () => model.time.after(flashReadUs / 1000, sendReply));
  }
}

function failed(error: unknown): never {
  throw error;
}
