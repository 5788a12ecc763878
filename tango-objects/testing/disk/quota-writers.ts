/** The writers of random-quotas.test.ts. Each runs in its own process or thread, and has its own keys. */
import { equal } from 'node:assert/strict';
import type { Tango, TangoError, TangoMap } from 'tangolog';
import { Peer } from '../processes/peer.ts';
import type { PeerScope } from '../processes/peer-worker.ts';

export interface Load {
  readonly valueBytes: number;
  /** The keys that each writer overwrites. */
  readonly keys: number;
  /** How many calls a writer makes before it waits for them. */
  readonly burst: number;
  readonly call: 'set' | 'setSync' | 'transact';
  readonly values: 'memory' | 'log';
}

/** Writes the versions from `from` up to `to`. A version determines its key and its value. */
export interface Task {
  readonly kind: 'overwrite' | 'insert' | 'append' | 'appendMany';
  readonly from: number;
  readonly to: number;
}

export interface Written {
  /** The version in each key, or at each position, whose write was acknowledged. */
  readonly versions: Map<string | number, number>;
  rejected: number;
}

/** The default of `entryBytesMax`. */
export const ENTRY_BYTES_MAX = 64 * 1024;

export function mapOf(tango: Tango, { values }: Load): Promise<TangoMap<string, string>> {
  return tango.map('m', values === 'log' ? { values } : {});
}

/** Runs the task for the first of `writers` in this thread, and for the others in new threads. */
export async function writeInThreads(
  { tango, saved, report }: PeerScope,
  writers: readonly number[],
  load: Load,
  task: Task,
): Promise<Written[]> {
  saved.threads ??= await Promise.all(
    writers.slice(1).map(() => Peer.inThread().attach(tango.handle)),
  );
  const others = (saved.threads as Peer[]).map((thread, i) =>
    thread.run(
      async (scope, url, ...args) =>
        (await scope.load<{ write: typeof write }>(url)).write(scope.tango, ...args),
      import.meta.url,
      writers[i + 1],
      load,
      task,
    ),
  );
  return Promise.all([write(tango, writers[0], load, task, report), ...others]);
}

/** Stops after the first burst with a rejection. Reports the acknowledged versions after each burst. */
export async function write(
  tango: Tango,
  writer: number,
  load: Load,
  { kind, from, to }: Task,
  report?: (versions: Written['versions']) => void,
): Promise<Written> {
  const map = await mapOf(tango, load);
  const written: Written = { versions: new Map(), rejected: 0 };
  const onRejected = (error: TangoError): void => {
    equal(error.code, 'ERR_DISK_FULL', error);
    if (kind === 'overwrite') throw error;
    written.rejected++;
  };
  const payloadOf = (version: number): Buffer =>
    Buffer.from(`${version}`.padEnd(Math.min(load.valueBytes, ENTRY_BYTES_MAX)));
  const writeOne = async (version: number): Promise<string | number> => {
    if (kind === 'append') return tango.log.append(payloadOf(version));
    const key = kind === 'insert' ? `${writer}+${version}` : `${writer}/${version % load.keys}`;
    const value = `${version}`.padEnd(load.valueBytes);
    if (load.call === 'transact') await tango.transact(() => map.setSync(key, value));
    else await map[load.call](key, value);
    return key;
  };
  for (let next = from; next < to && written.rejected === 0; next += load.burst) {
    const burst = Array.from({ length: Math.min(load.burst, to - next) }, (_, i) => next + i);
    const places =
      kind === 'appendMany'
        ? await tango.log.appendMany(burst.map(payloadOf)).catch((error) => {
            onRejected(error);
            return error.positions as number[];
          })
        : await Promise.all(burst.map((version) => writeOne(version).catch(onRejected)));
    await tango.flush();
    const versions: Written['versions'] = new Map();
    for (const [i, place] of places.entries())
      if (place !== undefined) versions.set(place, burst[i]);
    for (const [place, version] of versions) written.versions.set(place, version);
    report?.(versions);
  }
  return written;
}

/** Returns the version in each key. */
export async function read({ tango }: PeerScope, load: Load): Promise<Written['versions']> {
  const map = await mapOf(tango, load);
  return new Map(Array.from(map.keys(), (key) => [key, Number(map.get(key))]));
}

/** Empties the map, and then sets the key `after` to version 0. No call may be rejected. */
export async function emptyAndSet(
  { tango }: PeerScope,
  load: Load,
  removal: 'clear' | 'delete' | 'drop',
): Promise<void> {
  const map = await mapOf(tango, load);
  if (removal === 'clear') await map.clear();
  else if (removal === 'drop') await tango.drop('m');
  else await Promise.all([...map.keys()].map((key) => map.delete(key)));
  await (await mapOf(tango, load)).set('after', '0'.padEnd(load.valueBytes));
}
