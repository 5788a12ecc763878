/**
 * Modelled loads on the log itself: tokens and appends at full speed, the latencies of single operations,
 * and the two applications of the CORFU paper.
 */

import { unitActor } from '../../../actors/actor-ids.ts';
import { MessageType } from '../../../actors/message.ts';
import type { Position } from '../../../runtime/log/log-entry.ts';
import { call, type Procedure } from '../../../runtime/log/procedure.ts';
import { decidePosition } from '../../../runtime/log/read.ts';
import { closedLoop, countDown, pacedRate, SUCCEEDED } from './closed-loop.ts';
import { type ModelClient, ModelLog, type ModelShape } from './model-log.ts';
import type { ModelParameters } from './parameters.ts';
import { type Host, Link, Station } from './virtual-time.ts';

/** The payload of appends. Its size does not matter: the model charges `entryBytes` for every entry. */
const PAYLOAD = new Uint8Array(8);
/** Operations in flight per client, enough to saturate the network links. */
export const IN_FLIGHT = 16;
/** The entries per storage unit that exist before the first read. */
const ENTRIES_PER_UNIT = 32;

/** Returns the tokens per second. */
export function tokenRate(clients: number, parameters: ModelParameters): number {
  const log = new ModelLog({ units: parameters.replicas, clients }, parameters);
  const { completed } = closedLoop(log, log.clients, IN_FLIGHT, (client, done) =>
    client.run(acquireToken(client), () => done(SUCCEEDED)),
  );
  return completed;
}

/** Returns the appends per second. */
export function appendRate(shape: ModelShape, parameters: ModelParameters): number {
  const log = new ModelLog(shape, parameters);
  const { completed } = closedLoop(log, log.clients, IN_FLIGHT, (client, done) =>
    client.append(PAYLOAD, [], () => done(SUCCEEDED)),
  );
  return completed;
}

/** Returns the latency of one operation on an idle log, in microseconds. */
export function latencyOf(
  operation: 'read' | 'append' | 'fill',
  parameters: ModelParameters,
): number {
  const log = new ModelLog({ units: parameters.replicas, clients: 1 }, parameters);
  const [client] = log.clients;
  populate(log, 1);
  if (operation === 'append') return measureUs(log, (done) => client.append(PAYLOAD, [], done));
  if (operation === 'read') return measureUs(log, (done) => client.read(0, done));
  // Create a hole with an unused token. The measured time includes the read that finds the hole.
  measureUs(log, (done) => client.run(acquireToken(client), done));
  return measureUs(log, (done) =>
    client.fetch(1, () => client.run(decidePosition(client.log, 1), done)),
  );
}

/** Returns the latency of asking the sequencer for the tail, in microseconds. */
export function tailLatency(shape: ModelShape, parameters: ModelParameters): number {
  const log = new ModelLog(shape, parameters);
  const [client] = log.clients;
  return measureUs(log, (done) => client.run(tailOf(client), done));
}

/** Returns the time to seal all units with one concurrent message each, in microseconds. */
export function sealLatency(units: number, parameters: ModelParameters): number {
  const log = new ModelLog({ units, clients: 1 }, parameters);
  const [client] = log.clients;
  const { epoch } = client.log.map;
  return measureUs(log, (done) => {
    const onSealed = countDown(units, done);
    for (let unit = 0; unit < units; unit++) {
      const seal = call({ to: unitActor(unit), type: MessageType.UNIT_SEAL, epoch });
      client.run(seal, onSealed);
    }
  });
}

/** Returns the time to read `entries` entries with IN_FLIGHT concurrent reads, in microseconds. */
export function scanLatency(
  shape: ModelShape,
  entries: number,
  parameters: ModelParameters,
): number {
  const log = new ModelLog(shape, parameters);
  const [client] = log.clients;
  populate(log, entries);
  return measureUs(log, (done) => {
    let next = entries;
    const onRead = countDown(entries, done);
    const read = (): void => {
      if (next === 0) return;
      client.read(--next, () => {
        onRead();
        read();
      });
    };
    for (let i = 0; i < IN_FLIGHT; i++) read();
  });
}

/**
 * Returns the multi-gets per second of CORFU-Store, the CORFU paper's key-value store. Its values are log
 * entries, and a map service maps keys to their positions. A multi-get reads one entry per key, concurrently.
 */
export function multiGetRate(shape: ModelShape, keys: number, parameters: ModelParameters): number {
  const log = new ModelLog(shape, parameters);
  const entries = ENTRIES_PER_UNIT * shape.units;
  populate(log, entries);
  return closedLoop(log, log.clients, IN_FLIGHT, (client, done) => {
    const onRead = countDown(keys, () => done(SUCCEEDED));
    for (let key = 0; key < keys; key++) client.read(log.random.below(entries), onRead);
  }).completed;
}

/**
 * Returns the multi-puts per second. A multi-put appends one entry per key, then appends a commit, and then
 * notifies the map service.
 */
export function multiPutRate(shape: ModelShape, keys: number, parameters: ModelParameters): number {
  const log = new ModelLog(shape, parameters);
  const { headerBytes, mapUs } = parameters;
  const receiveMs = mapUs / 1000;
  const mapService: Host = {
    ...{ processor: new Station(), link: new Link() },
    ...{ sendMs: 0, receiveMs, entryMs: 0 },
  };
  return closedLoop(log, log.clients, IN_FLIGHT, (client, done) => {
    const { host } = client;
    const onReply = (): void => done(SUCCEEDED);
    const sendReply = (): void =>
      log.network.transfer({ from: mapService, to: host, bytes: headerBytes }, onReply);
    const notifyMap = (): void =>
      log.network.transfer({ from: host, to: mapService, bytes: headerBytes }, sendReply);
    const commit = countDown(keys, () => client.append(PAYLOAD, [], notifyMap));
    for (let key = 0; key < keys; key++) client.append(PAYLOAD, [], commit);
  }).completed;
}

/**
 * A load of CORFU-SMR, the CORFU paper's state machine replication. Each replica of the state machine is a
 * client of the log, which appends commands and executes the commands of all replicas.
 */
export interface CommandLoad {
  readonly units: number;
  readonly replicas: number;
  /** The commands that each replica proposes per second. */
  readonly proposedPerS: number;
  /** The commands per entry. */
  readonly perEntry: number;
}

/** Returns the commands that a replica executes per second, averaged over the replicas. */
export function commandRate(load: CommandLoad, parameters: ModelParameters): number {
  const { units, replicas: clients, proposedPerS, perEntry } = load;
  const log = new ModelLog({ units, clients }, parameters);
  const replicas = log.clients.map((client) => new Replica(client, perEntry));
  for (const replica of replicas) {
    replica.propose((1000 * perEntry) / proposedPerS);
    replica.play();
  }
  const totalExecuted = (): number => replicas.reduce((sum, { executed }) => sum + executed, 0);
  return pacedRate(log, totalExecuted) / clients;
}

class Replica {
  executed = 0;
  readonly #client: ModelClient;
  readonly #perEntry: number;
  /** The positions that this replica appended. It does not need to fetch them. */
  readonly #own = new Set<Position>();
  #next: Position = 0;

  constructor(client: ModelClient, perEntry: number) {
    this.#client = client;
    this.#perEntry = perEntry;
  }

  /** Appends an entry of commands now, and again every `everyMs` milliseconds. */
  propose(everyMs: number): void {
    this.#client.append(PAYLOAD, [], (position) => this.#own.add(position));
    this.#client.model.time.after(everyMs, () => this.propose(everyMs));
  }

  /** Repeatedly reads the tail, and fetches and executes the new entries. */
  play(): void {
    this.#client.run(tailOf(this.#client), (tail) => {
      for (; this.#next < tail; this.#next++) {
        if (this.#own.delete(this.#next)) this.#execute();
        else this.#client.read(this.#next, () => this.#execute());
      }
      this.play();
    });
  }

  #execute(): void {
    const { operationUs } = this.#client.model.parameters;
    this.#client.work(this.#perEntry * operationUs, () => {
      this.executed += this.#perEntry;
    });
  }
}

/** Runs the model until `begin` calls `done`, and returns the elapsed virtual time in microseconds. */
export function measureUs({ time }: ModelLog, begin: (done: () => void) => void): number {
  const beganMs = time.now();
  let isDone = false;
  begin(() => {
    isDone = true;
  });
  time.run(Number.POSITIVE_INFINITY, () => isDone);
  return (time.now() - beganMs) * 1000;
}

/** Appends `entries` entries concurrently and runs the model until they are complete. */
function populate(log: ModelLog, entries: number): void {
  let appended = 0;
  for (let entry = 0; entry < entries; entry++) {
    log.clients[entry % log.clients.length].append(PAYLOAD, [], () => appended++);
  }
  log.time.run(Number.POSITIVE_INFINITY, () => appended === entries);
}

/** Acquires a token without writing its position. */
export function* acquireToken({ log }: ModelClient): Procedure<Position> {
  const { sequencer: to, epoch } = log.map;
  const { position } = yield* call({ to, type: MessageType.SEQUENCER_NEXT, epoch });
  return position;
}

/** Asks the sequencer for the tail. */
function* tailOf({ log }: ModelClient): Procedure<Position> {
  const { sequencer: to, epoch } = log.map;
  const type = MessageType.SEQUENCER_TAILS;
  const { position } = yield* call({ to, type, epoch, extra: [] });
  return position;
}
