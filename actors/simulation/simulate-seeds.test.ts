import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { Caller, Echo } from '../testing/relay-actors.ts';
import { runSeeds, type SeedOptions } from '../testing/run-seeds.ts';
import { NO_FAULTS } from './faults.ts';
import {
  type CreateSimulation,
  faultsOf,
  runSeed,
  SeedFailure,
  type SeedRun,
  traceOf,
} from './simulate-seeds.ts';

const seeds = suite('simulate seeds');

/** Runs `action` with the environment variable SEED overridden, so that the test controls the seeds. */
function withSeed<Result>(seed: string | undefined, action: () => Result): Result {
  const before = process.env.SEED;
  if (seed === undefined) delete process.env.SEED;
  else process.env.SEED = seed;
  try {
    return action();
  } finally {
    if (before === undefined) delete process.env.SEED;
    else process.env.SEED = before;
  }
}

function relay(createSimulation: CreateSimulation): void {
  const world = createSimulation({ faults: { killable: [1], killsMax: 1 } });
  const caller = new Caller([1], 20, 100);
  world.add(1, new Echo());
  world.add(2, caller);
  world.run({ untilMs: 5000 });
  if (caller.finished) world.mark('caller finished');
  if (caller.retries > 0) world.mark('caller retried');
}

function run(options: Partial<SeedOptions>) {
  return runSeeds({ name: 'relay', from: 1, count: 100, run: () => undefined, ...options });
}

function failure(action: () => void): string {
  try {
    action();
  } catch (error) {
    return (error as Error).message;
  }
  throw new Error('nothing was thrown');
}

seeds('runs every seed of the range once', () => {
  const ran: number[] = [];
  const report = withSeed(undefined, () =>
    run({
      from: 5,
      count: 4,
      run: (seed) => {
        ran.push(seed);
      },
    }),
  );
  assert.equal(ran, [5, 6, 7, 8]);
  assert.is(report.seeds, 4);
});

seeds('seeks a mark that the range has missed in the seeds from 1', () => {
  const ran: number[] = [];
  const marksOf = (seed: number) => {
    ran.push(seed);
    return { rare: seed === 2 ? 1 : 0 };
  };
  withSeed(undefined, () => run({ from: 50, count: 3, run: marksOf })).expectMarks(['rare']);
  assert.equal(ran, [50, 51, 52, 1, 2]);
});

seeds('collects the marks and the faults of every world', () => {
  const report = withSeed(undefined, () =>
    run({
      run: (_seed, createSimulation) => {
        relay(createSimulation);
      },
    }),
  );
  report.expectMarks(['caller finished', 'caller retried', 'messages lost', 'actors killed']);
  report.expectMarks(['messages overtaken', 'messages vanished', 'actors stalled']);
  const message = failure(() => report.expectMarks(['caller finished', 'sky fell']));
  assert.is(message, "relay: never happened in 100 seeds: 'sky fell'");
});

seeds('takes the marks that a run returns', () => {
  const report = withSeed(undefined, () =>
    run({ count: 3, run: (seed) => new Map([['odd', seed % 2]]) }),
  );
  assert.is(report.marks.get('odd'), 2);
});

seeds('a failure names the seed, the command and the last steps', () => {
  const message = withSeed(undefined, () =>
    failure(() =>
      run({
        file: import.meta.url,
        run: (seed, createSimulation) => {
          relay(createSimulation);
          if (seed === 17) throw new Error('not linearizable');
        },
      }),
    ),
  );
  assert.match(message, 'relay: seed 17 fails: not linearizable');
  assert.match(message, /repeat: SEED=17 node \S*actors\/simulation\/simulate-seeds\.test\.[jt]s$/);
  assert.match(message, /\d ms {2}sent +caller#2 -> echo#1 {2}SEQUENCER_NEXT operation=/);
  assert.match(message, /\d ms {2}delivered +echo#1 -> caller#2 {2}SEQUENCER_GRANTED operation=/);
});

seeds('SEED runs that seed alone, and asks for no marks', () => {
  const ran: number[] = [];
  const report = withSeed('1234', () =>
    run({
      run: (seed) => {
        ran.push(seed);
      },
    }),
  );
  assert.equal(ran, [1234]);
  report.expectMarks(['sky fell']);
});

/** A fault-free run of the relay actors that throws at its end, unless it is stopped earlier. */
const FAILING: SeedRun = {
  name: 'relay',
  run: (_seed, createSimulation) => {
    const world = createSimulation({ faults: NO_FAULTS, stepsMax: 1000 });
    world.add(1, new Echo());
    world.add(2, new Caller([1], 20, 100));
    world.run();
    throw new Error('the end was reached');
  },
};

seeds('a seed is cut short after its steps, and that is no failure', () => {
  const { worlds, steps, cutShort } = runSeed(3, { ...FAILING, steps: 10, traceLines: 5 });
  assert.is(cutShort, true);
  assert.is(steps, 10);
  assert.is(traceOf(worlds).split('\n').length, 5);
});

seeds('a seed that needs fewer steps fails as without the limit', () => {
  assert.match(
    failure(() => runSeed(3, { ...FAILING, steps: 900 })),
    'seed 3 fails: the end was reached',
  );
});

seeds('the limit of steps does not hide actors that keep each other busy', () => {
  const busy: SeedRun = {
    name: 'busy',
    run: (_seed, createSimulation) => {
      const world = createSimulation({ stepsMax: 50 });
      const again = (): void => world.schedule(1, again);
      again();
      world.run();
      return undefined;
    },
  };
  assert.match(
    failure(() => runSeed(1, { ...busy, steps: 51 })),
    'not idle after 50 steps',
  );
  assert.is(runSeed(1, { ...busy, steps: 49 }).cutShort, true);
});

seeds('runSeed ignores SEED, and returns its worlds, marks and faults', () => {
  const outcome = withSeed('1234', () =>
    runSeed(5, {
      name: 'relay',
      run: (seed, createSimulation) => {
        const world = createSimulation({ faults: { ...NO_FAULTS, killable: [1] } });
        world.add(1, new Echo());
        world.kill(1);
        return { seed };
      },
    }),
  );
  assert.equal(outcome.marks, { seed: 5 });
  assert.is(outcome.cutShort, false);
  assert.equal(
    outcome.worlds.map((world) => world.seed),
    [5],
  );
  assert.is(faultsOf(outcome.worlds[0])['actors killed'], 1);
});

seeds('a failure carries the reason and the trace', () => {
  try {
    runSeed(3, FAILING);
  } catch (error) {
    assert.instance(error, SeedFailure);
    const { seed, reason, trace } = error as SeedFailure;
    assert.is(seed, 3);
    assert.is(reason, 'the end was reached');
    assert.match(trace, 'SEQUENCER_GRANTED');
    return;
  }
  assert.unreachable();
});

seeds.run();
