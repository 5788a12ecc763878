/**
 * Runs the log in the simulator. SEED=n repeats one seed. SEEDS=n sets the number of seeds, and SEEDS_LOG=n
 * sets it for this test only.
 */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { runSeeds } from '../../../actors/testing/run-seeds.ts';
import { amount } from '../../../shared-memory/testing/amounts.ts';
import { HAND_OVER_EVENTS } from '../../simulation/simulated-hand-over.ts';
import { RARE_EVENTS } from '../../simulation/simulated-observer.ts';
import { simulateHandOver, simulateLog } from '../../simulation/simulated-workload.ts';

const simulation = suite('simulation of the log');
const knownSeeds = suite('seeds that have found a fault in the log');

const SEEDS = Number(process.env.SEEDS ?? amount('SEEDS_LOG', { short: 40, long: 4000 }));
const HAND_OVER_SEEDS = amount('SEEDS', { short: 20, long: 1500 });
/** With this many seeds, every rare event must occur at least once. */
const SEEDS_FOR_RARE_EVENTS = 4000;
/** Faults that must occur. Otherwise a passing run would prove little. */
const FAULTS = [
  'messages lost',
  'messages overtaken',
  'messages duplicated',
  'messages vanished',
  'actors stalled',
  'steps deferred by priority',
  'priorities changed',
  'actors killed',
  'actors killed within a step',
  'client killed',
  'sequencer killed',
  'unit killed',
  'epochs changed',
  'thread stalled',
  'thread suspected falsely',
  'memory came back empty',
  'clock jumped',
];

simulation(`satisfies its contract in ${SEEDS} seeds`, () => {
  const report = runSeeds({
    name: 'log',
    count: SEEDS,
    file: import.meta.url,
    run: simulateLog,
  });
  assert.is(report.single || report.seeds === SEEDS, true);
  report.expectMarks([...(SEEDS < SEEDS_FOR_RARE_EVENTS ? [] : RARE_EVENTS), ...FAULTS]);
  console.log(`${report.seeds} seeds`);
});

simulation(`satisfies its contract during hand-overs in ${HAND_OVER_SEEDS} seeds`, () => {
  const run = { name: 'hand-over', file: import.meta.url, run: simulateHandOver };
  runSeeds({ ...run, count: HAND_OVER_SEEDS }).expectMarks(HAND_OVER_EVENTS);
});

knownSeeds('keeps the timers of an actor whose clock has jumped', () => {
  runSeeds({
    name: 'hand-over',
    file: import.meta.url,
    run: simulateHandOver,
    from: 3317,
    count: 1,
  });
});

knownSeeds('finishes a rebuild in a log whose slots are full, once it is trimmed', () => {
  runSeeds({ name: 'log', file: import.meta.url, run: simulateLog, from: 173_370, count: 1 });
});

knownSeeds(
  'replaces the sequencer of a log whose slots are full, after two ranges have merged',
  () => {
    runSeeds({ name: 'log', file: import.meta.url, run: simulateLog, from: 186_294, count: 1 });
  },
);

knownSeeds('retains the tail of a range that begins while the sequencer is being built', () => {
  runSeeds({ name: 'log', file: import.meta.url, run: simulateLog, from: 504_959, count: 1 });
});

knownSeeds('appends once without a sequencer, if the write outlives a stand-in', () => {
  for (const from of [815_801, 821_031])
    runSeeds({ name: 'hand-over', file: import.meta.url, run: simulateHandOver, from, count: 1 });
});

// These run first, so that a mutant that they catch does not wait for the search.
knownSeeds.run();
simulation.run();
