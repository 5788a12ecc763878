/**
 * Modelled loads on the log itself: tokens and appends at full speed, and the latencies of single
 * operations.
 */
import { unitActor } from '../../../actors/actor-ids.ts';
import { MessageType } from '../../../actors/message.ts';
import type { Position } from '../../../runtime/log/log-entry.ts';
import { call, type Procedure } from '../../../runtime/log/procedure.ts';
import { decidePosition } from '../../../runtime/log/read.ts';
import { closedLoop, SUCCEEDED } from './closed-loop.ts';
import { type ModelClient, ModelLog, type ModelShape } from './model-log.ts';
import type { ModelParameters } from './parameters.ts';

/** The payload of appends. Its size does not matter: the model charges `entryBytes` for every entry. */
export const PAYLOAD = new Uint8Array(8);
/** Operations in flight per client, enough to saturate the network links. */
export const IN_FLIGHT = 16;
/** The entries per storage unit that exist before the first read. */
export const ENTRIES_PER_UNIT = 32;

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
    let left = units;
    for (let unit = 0; unit < units; unit++) {
      const seal = call({ to: unitActor(unit), type: MessageType.UNIT_SEAL, epoch });
      client.run(seal, () => {
        if (--left === 0) done();
      });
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
    let left = entries;
    const read = (): void => {
      if (next > 0) client.read(--next, onRead);
    };
    const onRead = (): void => {
      if (--left === 0) done();
      read();
    };
    for (let i = 0; i < IN_FLIGHT; i++) read();
  });
}

/** Runs the model until `begin` calls `done`, and returns the elapsed virtual time in microseconds. */
function measureUs({ time }: ModelLog, begin: (done: () => void) => void): number {
  const beganMs = time.now();
  let isDone = false;
  begin(() => {
    isDone = true;
  });
  time.run(Number.POSITIVE_INFINITY, () => isDone);
  return (time.now() - beganMs) * 1000;
}

/** Appends `entries` entries concurrently and runs the model until they are complete. */
export function populate(log: ModelLog, entries: number): void {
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
export function* tailOf({ log }: ModelClient): Procedure<Position> {
  const { sequencer: to, epoch } = log.map;
  const type = MessageType.SEQUENCER_TAILS;
  const { position } = yield* call({ to, type, epoch, extra: [] });
  return position;
}
