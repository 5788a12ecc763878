/** A client that reads entries at random positions. */
import type { Client, ClientContext } from '../../define-workload.ts';
import { randomOf } from '../../harness/random.ts';

/** Every position below `tail` holds one of the `entries`, or an internal entry, which reads as junk. */
export type ReadTask = Record<'entries' | 'entryBytes' | 'tail', number>;

export function client({ data, tango: { log }, index }: ClientContext<ReadTask>): Client {
  const { entries, entryBytes, tail } = data;
  const random = randomOf(index);
  const junk = new Set<number>();
  const callSync = (): void => {
    const position = Math.floor(random() * tail);
    const entry = log.readSync(position);
    if (entry.kind === 'data' && entry.payload.length === entryBytes) return;
    if (entry.kind === 'junk' && junk.add(position).size <= tail - entries) return;
    throw new Error(
      `a read returned an unexpected entry: position=${position}, kind=${entry.kind}`,
    );
  };
  return { callSync };
}
