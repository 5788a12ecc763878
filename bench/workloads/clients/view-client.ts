/** A client that plays the changes of a map, in an existing view or in a new view. */
import { attach, type Tango, type TangoMap } from '../../../index.ts';
import type { Client, ClientContext } from '../../define-workload.ts';

/**
 * The possible contents of a log entry: one plain change, a transaction of a hundred writes, or a
 * transaction that increments one key.
 */
export const ENTRIES = ['change', 'hundred-changes', 'transaction'] as const;

export interface ViewTask {
  readonly keys: number;
  /** The number of changes that one call plays. */
  readonly changes: number;
  readonly entry: (typeof ENTRIES)[number];
  /** With `new`, each call opens a new view, which plays the log from its start. */
  readonly view: 'old' | 'new';
}

const CHANGES_PER_BATCH = 100;

/** Opens the client. Only the playback is timed, and not the writing of the changes. */
export async function client({
  data,
  tango,
  index,
  use,
  untimed,
}: ClientContext<ViewTask>): Promise<Client> {
  const { keys, changes } = data;
  const name = `map-${index}`;
  const written = await tango.map<number, number>(name);
  let round = 0;
  /** Makes the changes, and returns the new value of key 0, which differs from its previous value. */
  const change = (): unknown => {
    makeChanges(tango, written, data, round++ % 2);
    return written.get(0);
  };
  const check = (view: TangoMap<unknown, unknown>, expected: unknown): void => {
    if (view.get(0) === expected && view.size === Math.min(keys, changes)) return;
    throw new Error(`the view has not played the changes: size=${view.size}`);
  };
  if (data.view === 'new') {
    const expected = change();
    const call = async (): Promise<void> => {
      await using reader = await attach(tango.handle);
      check(await reader.map(name), expected);
    };
    return { operationsPerCall: changes, call };
  }
  const view = await use(await attach(tango.handle)).map(name);
  // The read plays the new changes.
  return { operationsPerCall: changes, callSync: () => check(view, untimed(change)) };
}

function makeChanges(
  tango: Tango,
  map: TangoMap<number, number>,
  { keys, changes, entry }: ViewTask,
  offset: number,
): void {
  const perEntry = entry === 'hundred-changes' ? CHANGES_PER_BATCH : 1;
  for (let first = 0; first < changes; first += perEntry) {
    if (entry === 'change') map.setSync(first % keys, first + offset);
    else if (entry === 'transaction') {
      const key = first % keys;
      tango.transactSync(() => map.setSync(key, (map.get(key) ?? 0) + 1));
    } else {
      tango.transactSync(() => {
        for (let i = first; i < first + perEntry; i++) map.setSync(i % keys, i + offset);
      });
    }
  }
}
