/** Creates the journal actor. Only the journal's thread loads this module. */
import { join } from 'node:path';
import { clientActor } from '../../actors/actor-ids.ts';
import type { HostedActors } from '../../actors/actor-thread.ts';
import type { LogMemory } from '../../actors/log-memory.ts';
import { assert } from '../../shared-memory/assert.ts';
import type { Flight } from '../../shared-memory/flight.ts';
import type { ThreadIndex } from '../../shared-memory/thread-table.ts';
import type { ClientTimes } from '../log/client-options.ts';
import { clientOn } from '../log/thread-client.ts';
import { DiskFolder, type FileIdentity, fileCheck } from '../store/disk-folder.ts';
import { STORE_NAME } from '../store/store-file.ts';
import { Journal } from './journal.ts';

interface JournalThread {
  readonly thread: ThreadIndex;
  readonly times: ClientTimes;
  readonly directory?: string | undefined;
  readonly store?: FileIdentity | undefined;
}

export function journalOn(
  { thread, times, directory, store }: JournalThread,
  memory: LogMemory,
  flight: Flight,
): HostedActors {
  assert(directory !== undefined && store !== undefined, 'an on-disk log must have a store');
  const client = clientOn({ memory, flight, thread, times });
  const path = join(directory, STORE_NAME);
  const actor = new Journal(client, new DiskFolder(directory), fileCheck(path, store));
  const finish = (): void => actor.finish();
  return { specs: [{ id: clientActor(thread), actor }], adopt: () => undefined, finish };
}
