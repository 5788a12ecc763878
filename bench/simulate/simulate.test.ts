import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { CreateSimulation } from '../../actors/simulation/simulate-seeds.ts';
import { Caller, Echo } from '../../actors/testing/relay-actors.ts';
import {
  checkFlags,
  commandAsTyped,
  type Simulation,
  simulate,
  simulateAndReport,
} from './simulate-command.ts';
import type { SimulateOptions, Totals } from './simulate-report.ts';

const simulation = suite('simulate');

const never = new AbortController().signal;

/** A small simulated world with two communicating actors, faults and marks. */
function relay(createSimulation: CreateSimulation): void {
  const sim = createSimulation({ faults: { killable: [1] } });
  const caller = new Caller([1], 20, 100);
  sim.add(1, new Echo());
  sim.add(2, caller);
  sim.run({ untilMs: 5000 });
  if (caller.finished) sim.mark('caller finished');
}

const GOOD: Simulation = {
  run: (_seed, createSimulation) => {
    relay(createSimulation);
    return undefined;
  },
  rareEvents: ['caller finished', 'sky fell'],
};

/** Breaks a rule in seed 17. */
const BROKEN: Simulation = {
  rareEvents: [],
  run: (seed, createSimulation) => {
    relay(createSimulation);
    if (seed !== 17) return undefined;
    const origin = new Error('position 4 has two values');
    throw new Error('rule 3 of the log is broken: position 4 has two values', { cause: origin });
  },
};

interface Output {
  readonly out: string;
  /** The message of the thrown error, or an empty string. */
  readonly error: string;
}

async function runAndCapture(
  flags: Parameters<typeof checkFlags>[0],
  what: Simulation,
  signal = never,
): Promise<Output> {
  let out = '';
  const stream = { write: (text: string) => (out += text) };
  try {
    await simulateAndReport(checkFlags(flags), what, stream, signal);
    return { out, error: '' };
  } catch (error) {
    return { out, error: (error as Error).message };
  }
}

function run(options: Partial<SimulateOptions>, what: Simulation) {
  const defaults = { from: 1, seeds: 50, single: false, trace: false };
  return simulate({ ...defaults, ...options }, what, { write: () => {} }, never);
}

simulation(
  'a violation stops the run, and reports the rule, the seed and a command to reproduce it',
  async () => {
    const { out, error } = await runAndCapture({ seeds: 100 }, BROKEN);
    const command = `${commandAsTyped()} simulate --seed 17`;
    assert.is(
      error,
      'seed 17 failed: rule 3 of the log is broken: position 4 has two values\n' +
        `repeat: ${command}`,
    );
    assert.match(out, /^16 seeds, /m);
    assert.not.match(out, /^ok$/m);
  },
);

simulation('the reproduction command includes the event limit', async () => {
  const { error } = await runAndCapture({ seeds: 100, steps: 5000 }, BROKEN);
  assert.match(error, / simulate --seed 17 --steps 5000$/);
});

simulation('a single failing seed prints its last steps and the stack', async () => {
  const { out, error } = await runAndCapture({ seed: 17 }, BROKEN);
  assert.match(error, /^seed 17 failed: rule 3 .*\nthe last steps, in virtual time:\n/);
  assert.match(error, /^ +[\d.]+ ms {2}sent +caller#2 -> echo#1 {2}SEQUENCER_NEXT /m);
  assert.match(error, /^thrown:\n +at .*simulate\.test\.[jt]s/m);
  assert.match(error, /\nrepeat: .* simulate --seed 17$/);
  assert.is(out, 'the whole log in the simulator: seed 17\n');
});

simulation('--trace prints the last steps of a passing seed', async () => {
  const quiet = await runAndCapture({ seed: 4 }, GOOD);
  const traced = await runAndCapture({ seed: 4, trace: true }, GOOD);
  assert.not.match(quiet.out, 'SEQUENCER_NEXT');
  assert.match(traced.out, 'SEQUENCER_NEXT');
  assert.match(traced.out, /\nok\n$/);
});

simulation('sums the counts of all seeds, and lists rare events that never occurred', async () => {
  const { totals } = await run({}, GOOD);
  const ones: Totals[] = [];
  for (let seed = 1; seed <= 50; seed++)
    ones.push((await run({ from: seed, seeds: 1 }, GOOD)).totals);
  const sum = (pick: (one: Totals) => number): number =>
    ones.reduce((total, one) => total + pick(one), 0);
  assert.is(totals.seeds, 50);
  assert.is(
    totals.steps,
    sum((one) => one.steps),
  );
  assert.is(Math.round(totals.virtualMs), Math.round(sum((one) => one.virtualMs)));
  for (const kind of ['messages lost', 'actors killed', 'actors stalled']) {
    const tally = totals.faults.get(kind)!;
    assert.is(
      tally.times,
      sum((one) => one.faults.get(kind)!.times),
      kind,
    );
    assert.is(tally.seeds, ones.filter((one) => one.faults.get(kind)!.times > 0).length, kind);
    assert.ok(tally.seeds > 0 && tally.seeds < 50, kind);
  }
  assert.ok(totals.marks.get('caller finished')!.times > 0);
  assert.equal(totals.marks.get('sky fell'), { times: 0, seeds: 0 });
  assert.match((await runAndCapture({ seeds: 5 }, GOOD)).out, /^sky fell +0 +0$/m);
});

simulation('counts a seed with several worlds once, and accepts returned marks', async () => {
  const { totals } = await run(
    { seeds: 3 },
    {
      rareEvents: [],
      run: (_seed, createSimulation) => {
        for (const sim of [createSimulation(), createSimulation()]) sim.mark('met');
        return new Map([['met', 5]]);
      },
    },
  );
  assert.equal(totals.marks.get('met'), { times: 21, seeds: 3 });
});

simulation('the trace hash depends on the events of every seed', async () => {
  const hash = async (options: Partial<SimulateOptions>): Promise<string> =>
    (await run(options, GOOD)).totals.traceHash;
  assert.match(await hash({}), /^[\da-f]{16}$/);
  assert.is(await hash({}), await hash({ trace: true }));
  assert.is.not(await hash({}), await hash({ seeds: 49 }));
  assert.is.not(await hash({}), await hash({ from: 2 }));
  assert.is.not(await hash({}), await hash({ steps: 10 }));
});

simulation('--steps stops seeds early and reports the skipped checks', async () => {
  const { totals } = await run({ steps: 10 }, GOOD);
  assert.is(totals.steps, 10 * totals.cutShort);
  assert.is(totals.cutShort, 50);
  const { out, error } = await runAndCapture({ seeds: 50, steps: 10 }, BROKEN);
  assert.is(error, '');
  assert.match(out, /^50 seeds cut short by --steps, without the checks at the end /m);
});

simulation('an abort stops the run after the current seed', async () => {
  const stop = new AbortController();
  const { out, error } = await runAndCapture(
    { seeds: 100 },
    {
      rareEvents: [],
      run: (seed) => {
        if (seed === 3) stop.abort();
        return undefined;
      },
    },
    stop.signal,
  );
  assert.is(error, '');
  assert.match(out, /^3 seeds, .*, stopped early: 100 were planned$/m);
  assert.match(out, /\nok\n$/);
});

simulation('ignores the SEED environment variable', async () => {
  const before = process.env.SEED;
  process.env.SEED = '17';
  try {
    assert.is((await run({ seeds: 10 }, BROKEN)).totals.seeds, 10);
  } finally {
    if (before === undefined) delete process.env.SEED;
    else process.env.SEED = before;
  }
});

simulation('the reproduction command matches how the process was started', () => {
  assert.is(commandAsTyped('/p/node_modules/.bin/tangolog', {}), 'tangolog');
  const npx = { npm_command: 'exec' };
  assert.is(commandAsTyped('/p/node_modules/.bin/tangolog', npx), 'npx tangolog');
  const script = `${process.cwd()}/dist/bench/tangolog.js`;
  assert.is(commandAsTyped(script, {}), 'node dist/bench/tangolog.js');
});

simulation.run();
