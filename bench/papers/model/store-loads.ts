/** Models CORFU-Store: values are log entries, and a map service maps keys to their positions. */
import { afterAll, closedLoop, DONE } from './closed-loop.ts';
import { ENTRIES_PER_UNIT, fill, IN_FLIGHT, PAYLOAD } from './log-loads.ts';
import { ModelLog, type ModelShape } from './model-log.ts';
import type { ModelParameters } from './parameters.ts';
import { type Host, Link, Station } from './virtual-time.ts';

/** Returns the multi-gets per second. Each reads the log once per key, concurrently. */
export function multiGetRate(shape: ModelShape, keys: number, parameters: ModelParameters): number {
  const log = new ModelLog(shape, parameters);
  const entries = ENTRIES_PER_UNIT * shape.units;
  fill(log, entries);
  return closedLoop(log, log.clients, IN_FLIGHT, (client, ended) => {
    const end = afterAll(keys, () => ended(DONE));
    for (let key = 0; key < keys; key++) client.read(log.random.below(entries), end);
  }).ended;
}

/**
 * Returns the multi-puts per second. Each appends once per key, appends a commit, and notifies the map
 * service.
 */
export function multiPutRate(shape: ModelShape, keys: number, parameters: ModelParameters): number {
  const log = new ModelLog(shape, parameters);
  const { headerBytes, mapUs } = parameters;
  const receiveMs = mapUs / 1000;
  const map: Host = {
    ...{ processor: new Station(), link: new Link() },
    ...{ sendMs: 0, receiveMs, entryMs: 0 },
  };
  return closedLoop(log, log.clients, IN_FLIGHT, (client, ended) => {
    const { host } = client;
    const answered = (): void => ended(DONE);
    const answer = (): void =>
      log.network.transfer({ from: map, to: host, bytes: headerBytes }, answered);
    const notifyMap = (): void =>
      log.network.transfer({ from: host, to: map, bytes: headerBytes }, answer);
    const commit = afterAll(keys, () => client.append(PAYLOAD, [], notifyMap));
    for (let key = 0; key < keys; key++) client.append(PAYLOAD, [], commit);
  }).ended;
}
