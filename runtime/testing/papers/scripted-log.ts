/**
 * The simulated log without faults, in which a script says which client goes on. A step is a message, a timer
 * or one access to shared memory. Between any two a client may be stopped, go on later, or die.
 *
 *   const log = new ScriptedLog();
 *   const append = log.stoppedAppend(ANNE, 'a', 1);   // on the head, and stopped there
 *   log.killClient(ANNE);
 *   log.read(BERTA, 0);                               // 'a'
 */
import { clientActor, type UnitId } from '../../../actors/actor-ids.ts';
import { type ActorId, MessageType } from '../../../actors/message.ts';
import type { Projection } from '../../../actors/projection.ts';
import { NO_FAULTS } from '../../../actors/testing/simulation/faults.ts';
import { World } from '../../../actors/testing/simulation/world.ts';
import { assert } from '../../../shared-memory/assert.ts';
import type { LogClient } from '../../log/log-client.ts';
import type { LogEntry, Position } from '../../log/log-entry.ts';
import { call, type Procedure } from '../../log/procedure.ts';
import { readPosition } from '../../log/read.ts';
import { type Change, reconfigure } from '../../recovery/reconfigure.ts';
import {
  type Operation,
  SimulatedLog,
  type SimulatedLogOptions,
} from '../simulation/simulated-log.ts';

export const [ANNE, BERTA, CARLA] = [0, 1, 2];

const USUAL = { clients: 3, links: ['direct'], repairs: true, sharesViews: true } as const;

export class ScriptedLog extends SimulatedLog {
  readonly #stopped = new Set<number>();

  /** With a `seed`, messages take different times; it also orders the steps that the script leaves open. */
  constructor(options: SimulatedLogOptions = {}, seed = 0) {
    const delayMeanMs = NO_FAULTS.delayMeanMs * (seed === 0 ? 1 : 5);
    const faults = { ...NO_FAULTS, delayMeanMs, detectionMs: 0 };
    super(new World({ seed, faults }), { ...USUAL, ...options });
    this.world.run({ untilMs: 0 });
  }

  stop(client: number): void {
    this.#stopped.add(client);
    this.world.stall(clientActor(client), Number.POSITIVE_INFINITY);
  }

  resume(client: number): void {
    this.#stopped.delete(client);
    this.world.resume(clientActor(client));
  }

  /** Every thread that is not stopped takes steps. */
  goOnUntil(until: () => boolean): void {
    assert(this.world.run({ until }) === 'until', 'what a script waits for happens');
  }

  /** This client and the actors alone take steps; then the client is stopped. */
  stepUntil(client: number, until: () => boolean): void {
    this.#withoutClients(() => {
      this.resume(client);
      this.goOnUntil(until);
    });
    this.stop(client);
  }

  /** Begins an append and stops its client once `replicas` replicas of the chain hold it. */
  stoppedAppend(
    client: number,
    text: string,
    replicas: number,
    streams: readonly number[] = [],
  ): Operation<Position> {
    const position = this.tail;
    const append = this.append(client, text, streams);
    const holders = (): string[] => this.textsAt(position).filter((one) => one === text);
    this.stepUntil(client, () => holders().length === replicas);
    return append;
  }

  /** The death is noticed before any client goes on. */
  killClient(client: number): void {
    this.supervisor.kill(this.threadOf(client));
    this.#withoutClients(() => this.goOnUntil(() => this.areAllNoticed));
  }

  override killHostOf(actor: ActorId): void {
    super.killHostOf(actor);
    this.#withoutClients(() => this.goOnUntil(() => this.areAllNoticed));
  }

  /** What a client reads: a value's text, or the kind of entry. */
  read(client: number, position: Position): string {
    return textOf(this.ran(client, (one) => readPosition(one, position)));
  }

  /** Every position below the tail, as a client reads it. */
  texts(client: number): string[] {
    return Array.from({ length: this.clients[client].tail() }, (_, i) => this.read(client, i));
  }

  /** What each replica holds, head first: a state, or a value's text. */
  textsAt(position: Position): string[] {
    const map = this.map();
    return map.chainOf(position).map((unit) => this.held(unit, map.addressOf(position), position));
  }

  held(unit: UnitId, address: number, position: Position): string {
    return this.atAddress(unit, address, position).replace(/^.*?:/, '');
  }

  #withoutClients(script: () => void): void {
    const running = [...this.clients.keys()].filter((client) => !this.#stopped.has(client));
    for (const client of running) this.stop(client);
    script();
    for (const client of running) this.resume(client);
  }
}

/** Defines each case twice: for clients that take every step themselves, and for those that send messages. */
export function bothLinksOf(define: (name: string, body: () => void) => void) {
  type Script = (make: (seed?: number) => ScriptedLog) => void;
  return (name: string, options: SimulatedLogOptions, script: Script): void => {
    for (const link of ['direct', 'mailbox'] as const) {
      const make = (seed?: number) => new ScriptedLog({ ...options, links: [link] }, seed);
      define(`${name} (${link})`, () => script(make));
    }
  };
}

/** The change, unless the projection has changed meanwhile. */
export function once(change: Change): (client: LogClient) => Procedure<Projection> {
  return (client) => {
    const { epoch } = client.map;
    return reconfigure(client, ({ map }) => (map.epoch > epoch ? undefined : change));
  };
}

/** Takes a token and writes nothing. */
export function* takeToken({ map }: LogClient): Procedure<Position> {
  const request = { to: map.sequencer, type: MessageType.SEQUENCER_NEXT, epoch: map.epoch };
  return (yield* call(request)).position;
}

export function textOf(entry: LogEntry | undefined): string {
  if (entry === undefined) return 'undecided';
  return entry.kind === 'data' ? new TextDecoder().decode(entry.payload) : entry.kind;
}
