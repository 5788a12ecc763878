/** Appends over the mailbox link while the actors are starved of CPU time. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { NO_FAULTS } from '../../../actors/testing/simulation/faults.ts';
import { Simulation } from '../../../actors/testing/simulation/simulation.ts';
import { Counter } from '../../../actors/thread-counters.ts';
import { SimulatedLog } from '../simulation/simulated-log.ts';

/** More appends than a client needs to decide that the actors are slow. */
const APPENDS = 60;

const late = suite('late actors');

/** Returns how many appends bypassed the actors when every message is delayed by `delayMs`. */
function countBypasses(delayMs: number, append: (log: SimulatedLog) => void): number {
  const faults = { ...NO_FAULTS, delayMinMs: delayMs, delayMeanMs: delayMs };
  const log = new SimulatedLog(new Simulation({ seed: 1, faults }));
  append(log);
  assert.is(log.tail, APPENDS);
  return log.clients[0].counters.get(Counter.SPARED_APPENDS);
}

late('are bypassed by many appends, but still probed occasionally', () => {
  const count = countBypasses(10, (log) => {
    for (let i = 0; i < APPENDS; i++) assert.is(log.appended(0, String(i), [7]), i);
  });
  assert.ok(count > APPENDS / 4 && count < APPENDS, String(count));
});

late('are not bypassed when the delay comes from many concurrent appends', () => {
  const count = countBypasses(0.04, (log) => {
    const operations = Array.from({ length: APPENDS }, (_, i) => log.append(0, String(i), [7]));
    for (const one of operations) log.value(one);
  });
  assert.is(count, 0);
});

late.run();
