/** A client that repeatedly plays a stream from its start or, with `scan`, iterates over the whole log. */
import type { SharedLog, StreamCursor } from '../../../index.ts';
import type { Client, ClientContext } from '../../define-workload.ts';

export const PLAYED_BY = ['playSync', 'readnextSync', 'scan'] as const;

/** The first byte of each payload must be 1, because `playAll` counts the entries by adding these bytes. */
export type PlaybackTask = Record<'entries' | 'streams', number> & {
  by: (typeof PLAYED_BY)[number];
};

export function client({ data, tango: { log }, index }: ClientContext<PlaybackTask>): Client {
  const { by, streams } = data;
  const stream = index % streams;
  const entries = by === 'scan' ? data.entries : Math.ceil((data.entries - stream) / streams);
  const check = (played: number): void => {
    if (played === entries) return;
    throw new Error(`the stream was not played completely: entries=${entries}, played=${played}`);
  };
  if (by === 'scan') return { call: () => scanAll(log).then(check), operationsPerCall: entries };
  const play = by === 'playSync' ? playAll : readAll;
  return { callSync: () => check(play(log.stream(stream + 1))), operationsPerCall: entries };
}

function playAll(cursor: StreamCursor): number {
  cursor.syncSync();
  let sum = 0;
  cursor.playSync(({ payload }) => {
    sum += payload[0];
  });
  return sum;
}

function readAll(cursor: StreamCursor): number {
  cursor.syncSync();
  let read = 0;
  while (cursor.readnextSync() !== undefined) read++;
  return read;
}

async function scanAll(log: SharedLog): Promise<number> {
  let scanned = 0;
  for await (const _entry of log.entries()) scanned++;
  return scanned;
}
