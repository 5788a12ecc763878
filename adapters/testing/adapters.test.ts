/** Tests every adapter with its real package, in each configuration of places.ts. */
import { suite } from 'uvu';
import { attach, open, type Tango } from '../../index.ts';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { PLACES, type Place } from './places.ts';
import { defineCases } from './run-cases.ts';

for (const place of someOf(PLACES, 1)) {
  const adapters = suite(`adapters: ${place.name}`);
  let prepared: ReturnType<Place['prepare']>;
  let clients: Tango[] = [];

  adapters.before(async () => {
    prepared = place.prepare();
    const tango = await open(prepared.options);
    clients = [tango, await attach(tango.handle)];
  });

  adapters.after(async () => {
    for (const tango of clients.toReversed()) await tango.close();
    prepared[Symbol.dispose]();
  });

  defineCases(adapters, () => clients);
  adapters.run();
}
