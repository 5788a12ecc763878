import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { AFTER_PAUSE } from '../../log/procedure.ts';
import { clientOfLog } from '../../testing/client-of-log.ts';
import type { LogClient } from '../records/log.ts';
import { ConsumerShare } from './consumer-share.ts';
import { Priority } from './priority.ts';

const test = suite('consumer share');
const STREAM = 7;
/** The simulation has this many steps of STEP_MS. The producer adds one element in each step that it runs. */
const [STEPS, STEP_MS] = [200_000, 0.01];

/**
 * Simulates a producer, and a consumer that needs a step to play each added element and `workSteps` for each
 * removal. Returns the parts of the time that they have spent on adding and on removing.
 * @param removalsMax The consumer stops after this many removals.
 * @param idleSteps The consumer is idle for this many steps after every eighth removal.
 */
function simulate(workSteps: number, removalsMax = STEPS, idleSteps = 0): [number, number] {
  let [step, adds, played, removals, idleMs] = [0, 0, 0, 0, 0];
  const client = clientOfLog(0);
  const now = (): number => step * STEP_MS;
  client.start({ self: 0, now, random: () => 0, send() {}, after() {}, when() {} });
  const [producer, priority] = [1, 2].map((incarnation) => {
    const { context, memory } = client;
    const tail = (): number => adds + removals;
    const own = { context, memory, incarnation, membership: { lives: () => true }, tail };
    return new Priority(own as unknown as LogClient, { position: 0, tryPlayTo: () => true });
  });
  producer.streams = [STREAM];
  function* produce(): Generator<undefined, never> {
    for (; ; adds++, yield) {
      const waiting = producer.waitForPriority();
      for (let next = waiting.next(); !next.done; next = waiting.next(AFTER_PAUSE)) {
        if (!('pauseMs' in next.value)) throw new Error('expected only pauses');
        for (let ms = 0; ms < next.value.pauseMs; ms += STEP_MS) yield;
      }
    }
  }
  const producing = produce();
  const advance = (steps: number): void => {
    for (const end = Math.min(step + steps, STEPS); step < end; step++) producing.next();
  };
  const play = (): void => {
    const unplayed = adds - played;
    played = adds;
    advance(unplayed);
  };
  const share = new ConsumerShare({ client, priority, play }, STREAM, () => idleMs);
  for (advance(1); step < STEPS && removals < removalsMax; removals++) {
    play();
    share.beforeRemoval(played - removals);
    play();
    advance(workSteps);
    if (removals % 8 !== 0) continue;
    advance(idleSteps);
    idleMs += idleSteps * STEP_MS;
  }
  advance(STEPS);
  return [adds / STEPS, (removals * workSteps) / STEPS];
}

for (const workSteps of [3, 10, 30, 80]) {
  test(`a producer and a consumer share the time: workSteps=${workSteps}`, () => {
    const parts = simulate(workSteps);
    assert.ok(Math.min(...parts) > 1 / 3, `parts=${parts}`);
  });
}

for (const workSteps of [150, 1000]) {
  test(`a slow consumer hardly stops the producer: workSteps=${workSteps}`, () => {
    const parts = simulate(workSteps);
    assert.ok(parts[0] > 0.8, `parts=${parts}`);
  });
}

test('a consumer whose concurrent handlers wait hardly stops the producer', () => {
  const parts = simulate(3, STEPS, 300);
  assert.ok(parts[0] > 0.8, `parts=${parts}`);
});

test('a consumer that stops at any point hardly stops the producer', () => {
  for (const removalsMax of [0, 5, 20, 50]) {
    const parts = simulate(30, removalsMax);
    assert.ok(parts[0] > 0.98, `removalsMax=${removalsMax}, parts=${parts}`);
  }
});

test.run();
