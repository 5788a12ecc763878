/**
 * Models CORFU-Store, the CORFU paper's key-value store. Values are log entries, and a map service maps
 * keys to their positions. A multi-get reads several keys, and a multi-put writes several keys atomically.
 */
import { closedLoop, countDown, SUCCEEDED } from './closed-loop.ts';
import { ENTRIES_PER_UNIT, IN_FLIGHT, PAYLOAD, populate } from './log-loads.ts';
import { ModelLog, type ModelShape } from './model-log.ts';
import type { ModelParameters } from './parameters.ts';
import { type Host, Link, Station } from './virtual-time.ts';

/** Returns the multi-gets per second. A multi-get reads one entry per key, concurrently. */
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
