/** Tests every adapter with its real package, in each configuration of places.ts. */

import { suite } from 'uvu';
import { open, type Tango } from '../../index.ts';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { Peer } from '../../tango-objects/testing/processes/peer.ts';
import { PLACES, secondClient } from './places.ts';
import { defineCases } from './run-cases.ts';

for (const place of someOf(PLACES, 1)) {
  const adapters = suite(`adapters: ${place.name}`);
  let clients: Tango[] = [];
  /** A process that competes for the write lock of a shared store while the cases run. */
  let writer: Peer | undefined;

  adapters.before(async () => {
    const options = place.options();
    const tango = await open(options);
    clients = [tango, await secondClient(tango, options)];
    if (!options.processes) return;
    writer = (await Peer.inProcess().open(options)).start(async ({ tango }) => {
      const writes = await tango.counter('writes of the other process', { durability: 'later' });
      for (;;) await Promise.all([writes.add(), new Promise((resolve) => setTimeout(resolve, 2))]);
    });
  });

  adapters.after(async () => {
    // This rejects if the other process has exited.
    await writer?.run(() => {}).finally(() => writer?.kill());
    for (const tango of clients.toReversed()) await tango.close();
  });

  defineCases(adapters, () => clients);
  adapters.run();
}
