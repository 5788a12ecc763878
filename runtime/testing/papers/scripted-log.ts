/**
 * A simulated log without random faults, in which a script decides which client runs. A step is a message,
 * a timer or one access to shared memory. Between any two steps, a client can be stopped, resumed or
 * killed.
 *
 *   const log = new ScriptedLog();
 *   const append = log.stoppedAppend(ANNE, 'a', 1);   // writes the head, then stops
 *   log.killClient(ANNE);
 *   log.read(BERTA, 0);                               // 'a'
 */
import { clientActor, type UnitId } from '../../../actors/actor-ids.ts';
import { type ActorId, MessageType } from '../../../actors/message.ts';
import type { Projection } from '../../../actors/projection.ts';
import { NO_FAULTS } from '../../../actors/simulation/faults.ts';
import { Simulation } from '../../../actors/simulation/simulation.ts';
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
} from '../../simulation/simulated-log.ts';

export const [ANNE, BERTA, CARLA] = [0, 1, 2];

const DEFAULTS = { clients: 3, links: ['direct'], repairs: true, sharesViews: true } as const;

export class ScriptedLog extends SimulatedLog {
  readonly #stopped = new Set<number>();

  /**
   * A nonzero `seed` varies message delays, which changes the order of steps that the script does not fix.
   */
  constructor(options: SimulatedLogOptions = {}, seed = 0) {
    const delayMeanMs = NO_FAULTS.delayMeanMs * (seed === 0 ? 1 : 5);
    const faults = { ...NO_FAULTS, delayMeanMs, detectionMs: 0 };
    super(new Simulation({ seed, faults }), { ...DEFAULTS, ...options });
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

  /** Runs all threads that are not stopped, until `until` returns true. */
  runUntil(until: () => boolean): void {
    assert(this.world.run({ until }) === 'until', 'the awaited condition must become true');
  }

  /** Runs only this client and the actors until `until` returns true, then stops the client. */
  stepUntil(client: number, until: () => boolean): void {
    this.#withoutClients(() => {
      this.resume(client);
      this.runUntil(until);
    });
    this.stop(client);
  }

  /** Starts an append and stops its client once `replicas` replicas hold the entry. */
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

  /** Kills a client. Its death is detected before any other client runs. */
  killClient(client: number): void {
    this.supervisor.kill(this.threadOf(client));
    this.#withoutClients(() => this.runUntil(() => this.areAllExitsDetected));
  }

  override killHostOf(actor: ActorId): void {
    super.killHostOf(actor);
    this.#withoutClients(() => this.runUntil(() => this.areAllExitsDetected));
  }

  /** Reads a position and returns the entry's text, or its kind if it is not data. */
  read(client: number, position: Position): string {
    return textOf(this.ran(client, (one) => readPosition(one, position)));
  }

  /** Reads every position below the tail. */
  texts(client: number): string[] {
    return Array.from({ length: this.clients[client].tail() }, (_, i) => this.read(client, i));
  }

  /** Returns each replica's text or slot state, head first. */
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

/** Returns a function that defines each test twice: over the direct link and over the mailbox link. */
export function bothLinksOf(define: (name: string, body: () => void) => void) {
  type Script = (make: (seed?: number) => ScriptedLog) => void;
  return (name: string, options: SimulatedLogOptions, script: Script): void => {
    for (const link of ['direct', 'mailbox'] as const) {
      const make = (seed?: number) => new ScriptedLog({ ...options, links: [link] }, seed);
      define(`${name} (${link})`, () => script(make));
    }
  };
}

/** Returns a procedure that applies `change`, unless another reconfiguration wins first. */
export function once(change: Change): (client: LogClient) => Procedure<Projection> {
  return (client) => {
    const { epoch } = client.map;
    return reconfigure(client, ({ map }) => (map.epoch > epoch ? undefined : change));
  };
}

/** Acquires a token and writes nothing, which leaves a hole. */
export function* takeToken({ map }: LogClient): Procedure<Position> {
  const request = { to: map.sequencer, type: MessageType.SEQUENCER_NEXT, epoch: map.epoch };
  return (yield* call(request)).position;
}

export function textOf(entry: LogEntry | undefined): string {
  if (entry === undefined) return 'undecided';
  return entry.kind === 'data' ? new TextDecoder().decode(entry.payload) : entry.kind;
}
