/** A client that plays the changes of a map, in an existing view or in a new view. */
import { attach, type Tango, type TangoHandle, type TangoMap } from '../../../index.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import type { LoadClient } from '../load.ts';
import type { ThreadTime } from '../thread-time.ts';

/**
 * The possible contents of a log entry: one plain change, a transaction of a hundred writes, or a
 * transaction that increments one key.
 */
export const ENTRIES = ['change', 'hundred-changes', 'transaction'] as const;

export interface ViewTask {
  readonly kind: 'view';
  readonly handle: TangoHandle;
  readonly link: LinkKind;
  readonly client: number;
  readonly keys: number;
  /** The number of changes that one call plays. */
  readonly changes: number;
  readonly entry: (typeof ENTRIES)[number];
  /** If true, each call opens a new view, which plays the log from its start. */
  readonly opensNewView: boolean;
}

const CHANGES_PER_BATCH = 100;

/** Opens the client. Only the playback is timed, and not the writing of the changes. */
export async function openViewClient(
  task: ViewTask,
  time: Pick<ThreadTime, 'runUntimed'>,
): Promise<LoadClient> {
  const { handle, link, client, keys, changes, opensNewView } = task;
  const name = `map-${client}`;
  const writer = await attach(handle, { link });
  const written = await writer.map<number, number>(name);
  const change = (): void => makeChanges(writer, written, task);
  if (opensNewView) {
    change();
    return {
      operationsPerCall: changes,
      call: async () => {
        await using tango = await attach(handle, { link });
        const { size } = await tango.map(name);
        if (size !== Math.min(keys, changes))
          throw new Error(`the map has the wrong size: size=${size}`);
      },
      [Symbol.asyncDispose]: () => writer.close(),
    };
  }
  const reader = await attach(handle, { link });
  const view = await reader.map(name);
  return {
    operationsPerCall: changes,
    callSync: () => {
      time.runUntimed(change);
      // The read plays the new changes.
      view.get(0);
    },
    async [Symbol.asyncDispose]() {
      await reader.close();
      await writer.close();
    },
  };
}

function makeChanges(
  tango: Tango,
  map: TangoMap<number, number>,
  { keys, changes, entry }: ViewTask,
): void {
  const perEntry = entry === 'hundred-changes' ? CHANGES_PER_BATCH : 1;
  for (let first = 0; first < changes; first += perEntry) {
    if (entry === 'change') map.setSync(first % keys, first);
    else if (entry === 'transaction') {
      const key = first % keys;
      tango.transactSync(() => map.setSync(key, (map.get(key) ?? 0) + 1));
    } else {
      tango.transactSync(() => {
        for (let i = first; i < first + perEntry; i++) map.setSync(i % keys, i);
      });
    }
  }
}
