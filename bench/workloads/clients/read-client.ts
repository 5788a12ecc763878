/** A client that reads entries at random positions. */
import { attach, type TangoHandle } from '../../../index.ts';
import type { LinkKind } from '../../../runtime/log/client-options.ts';
import { randomOf } from '../../harness/random.ts';
import type { LoadClient } from '../load.ts';

export interface ReadTask {
  readonly kind: 'read';
  readonly handle: TangoHandle;
  readonly link: LinkKind;
  readonly entryBytes: number;
  /** Every position below the tail holds an entry. A few are internal entries, such as checkpoints. */
  readonly tail: number;
  readonly seed: number;
}

export async function openReadClient(task: ReadTask): Promise<LoadClient> {
  const { handle, link, entryBytes, tail, seed } = task;
  const tango = await attach(handle, { link });
  const { log } = tango;
  const random = randomOf(seed);
  return {
    callSync: () => {
      const position = Math.floor(random() * tail);
      const entry = log.readSync(position);
      // Internal entries read as junk.
      if (entry.kind === 'junk' || (entry.kind === 'data' && entry.payload.length === entryBytes)) {
        return;
      }
      throw new Error(
        `a read returned an unexpected entry: position=${position}, kind=${entry.kind}`,
      );
    },
    [Symbol.asyncDispose]: () => tango.close(),
  };
}
