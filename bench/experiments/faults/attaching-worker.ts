/**
 * A thread that loads tangolog, attaches to a log, opens a map and reads a key. It reports the duration of
 * each step and exits. Loading tangolog is timed, so this file must statically import only types from it.
 */
import { parentPort, workerData } from 'node:worker_threads';
import type { TangoHandle } from '../../../index.ts';

export interface AttachingData {
  readonly handle: TangoHandle;
  /** The name of the map to open. */
  readonly map: string;
}

/** The duration of each step, in milliseconds. */
export interface StepDurations {
  readonly load: number;
  readonly attach: number;
  readonly map: number;
  readonly get: number;
}

async function timeAttaching({ handle, map: name }: AttachingData): Promise<StepDurations> {
  const startMs = performance.now();
  const { attach } = await import('../../../index.ts');
  const loadedMs = performance.now();
  const tango = await attach(handle);
  const attachedMs = performance.now();
  const map = await tango.map<number, number>(name);
  const openedMs = performance.now();
  map.get(0);
  const readMs = performance.now();
  await tango.close();
  return {
    load: loadedMs - startMs,
    attach: attachedMs - loadedMs,
    map: openedMs - attachedMs,
    get: readMs - openedMs,
  };
}

// `parentPort` is null if the main thread imports this file.
if (parentPort !== null) {
  const port = parentPort;
  void timeAttaching(workerData as AttachingData).then((durations) => port.postMessage(durations));
}
