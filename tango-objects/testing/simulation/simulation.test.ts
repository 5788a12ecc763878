/** Tests objects in the simulator. `SEED=n` reproduces one seed, and `SEEDS=n` runs n seeds. */
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { runSeed } from '../../../actors/simulation/simulate-seeds.ts';
import { runSeeds } from '../../../actors/testing/run-seeds.ts';
import { amount, IS_LONG } from '../../../shared-memory/testing/amounts.ts';
import { ROUND_EVENTS } from '../support/round-events.ts';
import { simulateObjects } from './simulated-objects.ts';

const simulation = suite('simulation of objects');

const SEEDS = amount('SEEDS', { short: 3, long: 500 });
/** Every rare event occurs at least once in this many seeds. */
const SEEDS_FOR_RARE_EVENTS = 500;
/** The events that a long run must cover for its result to be meaningful. */
const RARE_EVENTS = [
  ...ROUND_EVENTS,
  'round committed at its snapshot',
  'attempt needed an earlier commit',
  'client killed with a group in flight',
  'trim with a group in flight',
  'commit aborted',
  'condition tested again',
  'commit validated above its snapshot',
  'decided in the slow path',
  'large change',
  'read during a pass',
  'checkpoint jumped over',
  'trim passed a stale snapshot',
  'unknown outcome resolved by reading',
  'checkpointer killed between mark and record',
  'view opened from a checkpoint',
  'view opened from a checkpoint it waited for',
  'state given to another checkpointer',
  'history restored',
  'read below the state start',
  'read above the state start',
  'checkpoint during compaction',
  'trim during compaction',
  'lock taken over from a dead thread',
  'lock taken over from a live thread',
  'ended with ERR_LOG_FULL',
  'client killed',
  'sequencer killed',
  'unit killed',
  'memory lost',
  'unit rebuilt and joined',
  'sequencer rebuilt',
  'actors killed within a step',
  'messages duplicated',
];

const run = { name: 'objects', file: import.meta.url } as const;

simulation(`satisfies all invariants in ${SEEDS} seeds`, () => {
  const report = runSeeds({
    ...run,
    count: SEEDS,
    run: (seed, createSimulation) => {
      simulateObjects(seed, createSimulation);
      return undefined;
    },
  });
  assert.is(report.single || report.seeds === SEEDS, true);
  if (SEEDS >= SEEDS_FOR_RARE_EVENTS) report.expectMarks(RARE_EVENTS);
  console.log(`${report.seeds} seeds`);
});

for (const [pinned, name] of [
  [560_084, 'accepts the stale view of an owner that cannot catch up on a full log'],
  [213_160_284, 'a client that dies within transact() starts no further transaction'],
] as const)
  simulation(name, () => {
    assert.not.throws(() =>
      runSeed(pinned, {
        ...run,
        run: (seed, createSimulation) => {
          simulateObjects(seed, createSimulation);
          return undefined;
        },
      }),
    );
  });

simulation('is deterministic for a given seed', () => {
  for (let seed = 1; seed <= (IS_LONG ? 10 : 2); seed++) {
    const [first, second] = [0, 1].map(() => {
      const histories: string[] = [];
      const { worlds } = runSeed(seed, {
        ...run,
        run: (one, createSimulation) => {
          histories.push(simulateObjects(one, createSimulation).history);
          return undefined;
        },
      });
      return [worlds.map(({ traceHash }) => traceHash), histories];
    });
    assert.equal(first, second, `seed ${seed}`);
  }
});

simulation.run();
