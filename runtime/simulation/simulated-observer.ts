/**
 * Observes every request, reply and projection change of a simulated log without affecting it, and marks
 * the rare events that occur.
 */
import type { Actor, ActorContext, Condition } from '../../actors/actor.ts';
import { hostIndexOf, isUnitActor, unitActor, unitIndexOf } from '../../actors/actor-ids.ts';
import { type ActorId, Message, MessageType } from '../../actors/message.ts';
import { rebuildOf } from '../../actors/next-projection.ts';
import { NO_SEQUENCER, type Projection, ProjectionMap } from '../../actors/projection.ts';
import type { Simulation } from '../../actors/simulation/simulation.ts';
import { assert } from '../../shared-memory/assert.ts';
import { SlotOutcome } from '../../shared-memory/slots-layout.ts';
import type { LogClient } from '../log/log-client.ts';
import type { Position } from '../log/log-entry.ts';
import type { SimulatedLog } from './simulated-log.ts';
import { type MemoryListener, replace } from './simulated-memory.ts';

/** The rare events that must each occur at least once in a run of many seeds. */
export const RARE_EVENTS = [
  'filler won',
  "filler lost and completed the writer's value",
  'reader repaired',
  'own value copied by another',
  'read hit a hole',
  'request served twice',
  'two tokens for one request',
  'reply given twice',
  'several tokens in one reply',
  'batch written in part',
  'append needed a second token',
  'lost ack resolved by identity',
  'kill between head and tail write',
  'walk across junk',
  'scan-down used',
  'trim during playback',
  'unknown outcome',
  'unknown outcome: it is in the log',
  'unknown outcome: it is not in the log',
  'append found the log full',
  'append after a full log',
  'final trim freed space',
  'seal between epoch check and write',
  'token from an old epoch dropped',
  'settle kept its own value',
  'two reconfigurers, one lost',
  'the loser had wiped a spare',
  'takeover after a dead sealer',
  'sequencer rebuilt',
  'sequencer rebuilt over several chains',
  'checkpoint used by a scan',
  'lock owner died',
  'unit replaced',
  'unit rebuilt and joined',
  'trim during rebuild',
  'unit revived in place',
  'growth',
  'write forwarded',
  'without sequencer',
  'lost positions reported',
  'housekeeper killed',
  'stalled thread suspected',
  'memory lost',
  'memory came back stale',
  'sequencer memory lost',
] as const;

const AS_WRITE = { type: MessageType.UNIT_WRITE };

export class Observer implements MemoryListener {
  /** Positions granted for each stream, ascending. */
  readonly grants = new Map<number, Position[]>();
  /** The base position and last part of the latest complete checkpoint of the stream state. */
  checkpoint: { readonly base: Position; readonly last: Position } | undefined;
  /** Called when a rebuild of the sequencer becomes required. */
  onRequired: () => void = () => {};
  /** Called after each new projection. */
  onProjection: (before: Projection, after: Projection) => void = () => {};
  readonly #world: Simulation;
  /** The fills that found a value already written, as "requester position" keys. */
  readonly #lostFills = new Set<string>();
  /** For each client, the epochs in which a seal rejected one of its writes. */
  readonly #sealedOut = new Map<number, Set<number>>();
  /** For each epoch, the actors that sealed a unit or the sequencer. */
  readonly #sealers = new Map<number, Set<ActorId>>();
  readonly #wiped = new Set<ActorId>();
  #lastGrant: Position = -1;
  #log: SimulatedLog | undefined;

  constructor(world: Simulation) {
    this.#world = world;
  }

  watch(log: SimulatedLog): void {
    this.#log = log;
  }

  /** For SimulatedLogOptions.wrap: observes the requests that actors serve. */
  readonly wrap = (_id: ActorId, inner: Actor): Actor => new Watched(inner, this);

  /** For SimulatedLogOptions.onClient: observes the requests that a client serves itself. */
  readonly onClient = (client: LogClient): void => {
    const { oneSided, incarnation } = client;
    replace(oneSided, 'serve', (serve) => (request, reply) => {
      serve(request, reply);
      this.answered(request as Message, reply as Message, incarnation);
    });
    const answered = new Set<number>();
    replace(client, 'receive', (receive) => (message) => {
      const { operation } = message as Message;
      if (answered.has(operation)) this.#world.mark('reply given twice');
      answered.add(operation);
      this.#received(message as Message);
      receive(message);
    });
  };

  /** Called when a request from the thread `requester` is answered. */
  answered(request: Message, reply: Message, requester: number): void {
    const { type } = request;
    const { outcome } = reply;
    if (type === MessageType.SEQUENCER_NEXT) return this.#granted(request, reply);
    if (type === MessageType.UNIT_WRITE && outcome === SlotOutcome.SEALED) {
      this.#sealedOut.getOrInsert(requester, new Set()).add(request.epoch);
    }
    if (type !== MessageType.UNIT_WRITE && type !== MessageType.UNIT_FILL) return;
    if (reply.position > request.position) this.#world.mark('batch written in part');
    if (outcome === SlotOutcome.OK && this.#isSealed(request)) {
      this.#world.mark('seal between epoch check and write');
    }
    const place = this.#placeOf(request);
    if (place === undefined) return;
    if (type === MessageType.UNIT_WRITE) return this.#wrote(place, outcome, requester);
    if (place.index !== 0) return;
    if (outcome === SlotOutcome.OK) this.#world.mark('filler won');
    if (outcome === SlotOutcome.WRITTEN) this.#lostFills.add(`${requester} ${place.position}`);
  }

  forwarded(): void {
    this.#world.mark('write forwarded');
  }

  /** Called when a duplicate request is answered a second time. */
  answeredAgain({ type, outcome }: Message): void {
    this.#world.mark('request served twice');
    const isToken = type === MessageType.SEQUENCER_GRANTED && outcome === SlotOutcome.OK;
    if (isToken) this.#world.mark('two tokens for one request');
  }

  /** Called when an append succeeds. The entry records the epoch in which it was written. */
  acknowledged(client: LogClient, position: Position): void {
    const map = this.#log?.map();
    if (map === undefined) return;
    const [head] = map.chainOf(position);
    if (head === undefined) return;
    const { reader } = client.memory.unit(head);
    if (reader.locate(map.addressOf(position), position) !== SlotOutcome.WRITTEN) return;
    const epoch = reader.tokenEpoch;
    const isSettled = this.#sealedOut.get(client.incarnation)?.has(epoch);
    if (isSettled && epoch < map.epoch) this.#world.mark('settle kept its own value');
  }

  /** Called when a client receives a reply. */
  #received(message: Message): void {
    if (message.type !== MessageType.SEQUENCER_GRANTED) return;
    if (message.outcome !== SlotOutcome.OK) return;
    const newest = this.#log?.map().epoch ?? 0;
    if (message.epoch < newest) this.#world.mark('token from an old epoch dropped');
  }

  /** Called when a client dies. Checks whether it had written a chain's head but not its tail. */
  clientDied(incarnation: number): void {
    const log = this.#log;
    if (log === undefined) return;
    const map = log.map();
    for (let position = map.active.from; position < log.tail; position++) {
      const chain = map.chainOf(position);
      if (chain.length < 2 || this.#writerAt(chain[0], position) !== incarnation) continue;
      const { slots } = log.memory.unit(chain[chain.length - 1]);
      if (slots.stateOf(map.addressOf(position)) !== SlotOutcome.UNWRITTEN) continue;
      this.#world.mark('kill between head and tail write');
    }
  }

  sealed(actor: ActorId, epoch: number): void {
    this.#sealers.getOrInsert(epoch, new Set()).add(actor);
  }

  proposed(actor: ActorId, projection: Projection, outcome: string): void {
    const hadWiped = this.#wiped.delete(actor);
    const world = this.#world;
    if (outcome !== 'written') {
      world.mark('two reconfigurers, one lost');
      if (hadWiped) world.mark('the loser had wiped a spare');
      return;
    }
    const sealers = this.#sealers.get(projection.epoch - 1) ?? new Set();
    if ([...sealers].some((one) => one !== actor && !world.isAlive(one))) {
      world.mark('takeover after a dead sealer');
    }
    const before = this.#log?.memory.layoutStore.read(projection.epoch - 1);
    assert(before !== undefined, 'a projection follows one');
    this.#compare(before, projection);
    this.onProjection(before, projection);
  }

  wiped(actor: ActorId): void {
    this.#wiped.add(actor);
  }

  moved(_actor: ActorId, index: number): void {
    const map = this.#log?.map();
    const isNamed = map?.units().some((unit) => hostIndexOf(unitActor(unit)) === index);
    if (isNamed) this.#world.mark('unit revived in place');
  }

  required(): void {
    this.onRequired();
  }

  built(epoch: number): void {
    if (epoch <= 1) return;
    this.#world.mark('sequencer rebuilt');
    const chains = this.#log?.map().active.extents.length ?? 0;
    if (chains > 1) this.#world.mark('sequencer rebuilt over several chains');
    const { checkpoint } = this;
    const trimmed = this.#log?.memory.sequencer.trimMark() ?? 0;
    if (checkpoint === undefined || checkpoint.last < trimmed) return;
    if (checkpoint.base > trimmed) this.#world.mark('checkpoint used by a scan');
  }

  lockBroken(): void {
    this.#world.mark('lock owner died');
  }

  #compare(before: Projection, after: Projection): void {
    const world = this.#world;
    const [from, to] = [new ProjectionMap(before), new ProjectionMap(after)];
    if (to.units().some((unit) => !from.has(unit))) world.mark('unit replaced');
    if (to.active.extents.length > from.active.extents.length) world.mark('growth');
    if (to.sequencer === NO_SEQUENCER) world.mark('without sequencer');
    const owed = rebuildOf(before);
    if (owed === undefined) return;
    const { from: position } = before.ranges[owed.range];
    const chain = to.chainOf(position + owed.extent);
    if (chain.includes(owed.unit)) world.mark('unit rebuilt and joined');
  }

  #granted(request: Message, reply: Message): void {
    if (reply.outcome !== SlotOutcome.OK) return;
    const last = reply.position + reply.value;
    if (reply.value > 0) this.#world.mark('several tokens in one reply');
    for (let { position } = reply; position <= last; position++) {
      // I5: granted positions strictly increase.
      assert(position > this.#lastGrant, `tokens ascend: ${position} after ${this.#lastGrant}`);
      this.#lastGrant = position;
      for (let i = 0; i < request.extraCount; i++) {
        const stream = request.extra[i];
        this.grants.getOrInsert(stream, []).push(position);
      }
    }
  }

  /** Called when the sequencer's memory is lost. Granted but unwritten positions may be granted again. */
  forgetGrants(tail: Position): void {
    this.#lastGrant = Math.min(this.#lastGrant, tail - 1);
  }

  #wrote(place: Place, outcome: number, requester: number): void {
    const world = this.#world;
    const own = this.#writerAt(place.unit, place.position) === requester;
    if (place.index === 0) {
      if (outcome === SlotOutcome.JUNK) world.mark('append needed a second token');
      if (outcome === SlotOutcome.WRITTEN && own) world.mark('lost ack resolved by identity');
      return;
    }
    if (outcome === SlotOutcome.WRITTEN && own) world.mark('own value copied by another');
    if (outcome !== SlotOutcome.OK || own) return;
    const lostFill = this.#lostFills.has(`${requester} ${place.position}`);
    world.mark(lostFill ? "filler lost and completed the writer's value" : 'reader repaired');
  }

  /** Maps a request's unit and address to a log position, using the latest projection. */
  #placeOf({ to, position: address }: Message): Place | undefined {
    const log = this.#log;
    if (log === undefined || !isUnitActor(to)) return undefined;
    const map = log.map();
    const memory = unitIndexOf(to) % log.memory.unitCount;
    const unit = log.memory.unitAt(memory);
    const { from, extents } = map.active;
    for (const [i, { chain, start }] of extents.entries()) {
      const index = chain.indexOf(unit);
      if (index < 0 || address < start) continue;
      return { unit, index, position: from + (address - start) * extents.length + i };
    }
    return undefined;
  }

  /** Returns true if the request's epoch is now sealed on its unit. */
  #isSealed({ to, epoch }: Message): boolean {
    const memory = this.#log?.memory;
    if (memory === undefined) return false;
    return memory.unit(unitIndexOf(to) % memory.unitCount).slots.sealedEpoch() >= epoch;
  }

  /** Returns the writer of the value at `position` in `unit`, or undefined if there is no value. */
  #writerAt(unit: number, position: Position): number | undefined {
    const log = this.#log;
    if (log === undefined) return undefined;
    const { reader } = log.memory.unit(unit);
    const address = log.map().addressOf(position);
    return reader.locate(address, position) === SlotOutcome.WRITTEN
      ? reader.writerThread
      : undefined;
  }
}

interface Place {
  readonly unit: number;
  /** The unit's index in its chain. The head is 0. */
  readonly index: number;
  readonly position: Position;
}

/** An upper bound on operation numbers. */
const OPERATIONS = 2 ** 32;

/**
 * Wraps an actor and reports to the observer each reply that the actor sends while it handles the request.
 */
class Watched implements Actor, ActorContext {
  readonly role: string;
  readonly #inner: Actor;
  readonly #observer: Observer;
  #context: ActorContext | undefined;
  #request: Message | undefined;
  /** The answered requests, keyed by requester and operation number. */
  readonly #answered = new Set<number>();

  constructor(inner: Actor, observer: Observer) {
    this.role = inner.role;
    this.#inner = inner;
    this.#observer = observer;
  }

  get self(): ActorId {
    return this.#context?.self ?? 0;
  }

  start(context: ActorContext): void {
    this.#context = context;
    this.#inner.start?.(this);
  }

  receive(message: Message, context: ActorContext): void {
    this.#context = context;
    // The unit reuses a forwarded message, so copy its fields first.
    const isForwarded = message.type === MessageType.UNIT_FORWARD;
    this.#request = isForwarded ? Object.assign(new Message(), message, AS_WRITE) : message;
    try {
      this.#inner.receive(message, this);
    } finally {
      this.#request = undefined;
    }
  }

  onTimer(timer: number, context: ActorContext): void {
    this.#context = context;
    this.#inner.onTimer?.(timer, this);
  }

  now(): number {
    return this.#context?.now() ?? 0;
  }

  random(): number {
    return this.#context?.random() ?? 0;
  }

  send(message: Message): void {
    // Report BEFORE sending, because a grant counts even if the thread dies during the send.
    const request = this.#request;
    if (request?.operation === message.operation) {
      if (message.type === MessageType.UNIT_FORWARD) this.#observer.forwarded();
      this.#observer.answered(request, message, request.tenant);
      const key = request.tenant * OPERATIONS + request.operation;
      if (this.#answered.has(key)) this.#observer.answeredAgain(message);
      this.#answered.add(key);
    }
    this.#context?.send(message);
  }

  when(condition: Condition, timeoutMs: number, timer: number): void {
    this.#context?.when(condition, timeoutMs, timer);
  }

  after(delayMs: number, timer: number): void {
    this.#context?.after(delayMs, timer);
  }
}
