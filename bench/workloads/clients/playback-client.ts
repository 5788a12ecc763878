/** A client that repeatedly plays a stream from its start or, with `scan`, iterates over the whole log. */
import { attach, type SharedLog, type StreamCursor, type TangoHandle } from '../../../index.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { LoadClient } from '../load.ts';

export interface PlaybackTask {
  readonly kind: 'playback';
  readonly handle: TangoHandle;
  readonly link: LinkKind;
  readonly stream: number;
  /**
   * The number of entries in the stream or, with `scan`, in the log. The first byte of each payload must be
   * 1, because `playAll` counts the entries by adding these bytes.
   */
  readonly entries: number;
  readonly by: PlayedBy;
}

export const PLAYED_BY = ['playSync', 'readnextSync', 'scan'] as const;
export type PlayedBy = (typeof PLAYED_BY)[number];

export async function openPlaybackClient(task: PlaybackTask): Promise<LoadClient> {
  const { handle, link, stream, entries, by } = task;
  const tango = await attach(handle, { link });
  const { log } = tango;
  const check = (played: number): void => {
    if (played === entries) return;
    throw new Error(`the stream was not played completely: entries=${entries}, played=${played}`);
  };
  const calls = {
    playSync: { callSync: () => check(playAll(log.stream(stream))) },
    readnextSync: { callSync: () => check(readAll(log.stream(stream))) },
    scan: { call: async () => check(await scanAll(log)) },
  };
  return {
    ...calls[by],
    operationsPerCall: entries,
    [Symbol.asyncDispose]: () => tango.close(),
  };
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
