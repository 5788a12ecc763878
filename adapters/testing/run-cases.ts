/**
 * Defines the test cases of all adapters for one configuration. `CASE=keyv` selects cases by regular
 * expression.
 */
import { install } from '@sinonjs/fake-timers';
import type { Test } from 'uvu';
import type { Tango } from '../../index.ts';
import { within } from '../../shared-memory/testing/within.ts';
import { cacheCases } from './cache-cases.ts';
import type { Setting } from './contract.ts';
import { entryCases } from './entry-cases.ts';
import { levelCases } from './level-cases.ts';
import { limitCases } from './limit-cases.ts';
import { sessionCases } from './session-cases.ts';

const CASES = { ...entryCases, ...cacheCases, ...levelCases, ...limitCases, ...sessionCases };

/** `clients` returns two clients of one log, once the suite is running. */
export function defineCases(
  define: (...test: Parameters<Test>) => void,
  clients: () => readonly Tango[],
): void {
  let objects = 0;
  const inBoth = <T>(opener: (tango: Tango, name: string) => Promise<T>): Promise<T[]> => {
    const name = `map-${objects++}`;
    return Promise.all(clients().map((tango) => opener(tango, name)));
  };

  for (const [name, body] of Object.entries(CASES)) {
    if (!new RegExp(process.env.CASE ?? '').test(name)) continue;
    define(name, async () => {
      const clock = install({ now: Date.now(), toFake: ['Date'] });
      const setting: Setting = {
        tango: clients()[0],
        maps: () => inBoth((tango, object) => tango.map(object)),
        sortedMaps: () => inBoth((tango, object) => tango.sortedMap(object)),
        pass: (ms) => void clock.tick(ms),
      };
      await within(30_000, name, body(setting)).finally(() => clock.uninstall());
    });
  }
}
