/** Every adapter within the real package, in every place; `CASE=keyv` picks cases by name. */
import { install } from '@sinonjs/fake-timers';
import { suite } from 'uvu';
import { attach, open, type Tango } from '../../index.ts';
import { someOf } from '../../shared-memory/testing/amounts.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { cacheCases } from './cache-cases.ts';
import type { Setting } from './contract.ts';
import { entryCases } from './entry-cases.ts';
import { levelCases } from './level-cases.ts';
import { limitCases } from './limit-cases.ts';
import { PLACES, type Place } from './places.ts';
import { sessionCases } from './session-cases.ts';

const CASES = { ...entryCases, ...cacheCases, ...levelCases, ...limitCases, ...sessionCases };

for (const place of someOf(PLACES, 1)) {
  const adapters = suite(`adapters: ${place.name}`);
  let prepared: ReturnType<Place['prepare']>;
  let clients: Tango[] = [];
  let objects = 0;

  const inBoth = <T>(opener: (tango: Tango, name: string) => Promise<T>): Promise<T[]> => {
    const name = `map-${objects++}`;
    return Promise.all(clients.map((tango) => opener(tango, name)));
  };

  adapters.before(async () => {
    prepared = place.prepare();
    const tango = await open(prepared.options);
    clients = [tango, await attach(tango.handle)];
  });

  adapters.after(async () => {
    for (const tango of clients.toReversed()) await tango.close();
    prepared[Symbol.dispose]();
  });

  for (const [name, body] of Object.entries(CASES)) {
    if (!name.includes(process.env.CASE ?? '')) continue;
    adapters(name, async () => {
      const clock = install({ now: Date.now(), toFake: ['Date'] });
      const setting: Setting = {
        tango: clients[0],
        maps: () => inBoth((tango, object) => tango.map(object)),
        sortedMaps: () => inBoth((tango, object) => tango.sortedMap(object)),
        pass: (ms) => void clock.tick(ms),
      };
      await within(30_000, name, body(setting)).finally(() => clock.uninstall());
    });
  }

  adapters.run();
}
