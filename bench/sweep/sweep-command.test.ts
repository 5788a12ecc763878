/** Tests the command line of a sweep: its options, their errors, and the resulting trials. */

import { availableParallelism } from 'node:os';
import { extname } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { actorThreadsFor } from '../../actors/placement.ts';
import { UsageError } from '../../common/text/option-values.ts';
import { thrownBy } from '../../shared-memory/testing/fixtures.ts';
import { syntheticRun } from '../report/testing/synthetic-runs.ts';
import { workloadOf } from '../workloads/workload.ts';
import { workloads as builtIns } from '../workloads/workloads.ts';
import { combineKnobs, POINTS_MAX } from './combine-knobs.ts';
import { mergeNotes } from './measured-run.ts';
import { parseKnob, sweepCommand } from './sweep-command.ts';
import { formatSweepPlan, formatSweepResults, withItemProgress } from './sweep-output.ts';
import { select } from './testing/select.ts';
import { workloads } from './testing/tiny-workloads.ts';
import { labelOf, varyingKnobs } from './trial.ts';
import { orderTrials } from './trial-runner.ts';

const [tiny] = workloads;
const place = {
  workloads: new URL(`./testing/tiny-workloads${extname(import.meta.url)}`, import.meta.url),
};

const command = suite('sweep command');

command('parses lists, removes duplicates and accepts size units', () => {
  const knobOf = (name: string) => tiny.knobs.find((knob) => knob.name === name) ?? tiny.knobs[0];
  assert.equal(parseKnob(knobOf('units'), '1,4, 2,4'), [1, 4, 2]);
  assert.equal(parseKnob(knobOf('entryBytes'), '64,4KiB,4096'), [64, 4096]);
  assert.equal(parseKnob(knobOf('ratio'), '0,0.5,1'), [0, 0.5, 1]);
  assert.equal(parseKnob(knobOf('fate'), 'die,well'), ['die', 'well']);
});

for (const [args, message] of [
  ['--units 0', '--units must be an integer from 1 to 64: --units=0'],
  ['--units 2,1.5', '--units must be an integer from 1 to 64: --units=1.5'],
  ['--units 2,', '--units must be a value or a comma-separated list: --units=2,'],
  [
    '--entry-bytes 64,2MiB',
    '--entry-bytes must be a size from 1 to 1MiB, such as 256MiB: --entry-bytes=2MiB',
  ],
  ['--ratio 2', '--ratio must be a number from 0 to 1: --ratio=2'],
  ['--fate well,bad', /^--fate must be well or fail or .*: --fate=bad$/],
  ['--units 3 --replicas 2,4', '--units must be a multiple of --replicas=2: --units=3'],
  ['--seconds 0', '--seconds must be a number from 0.01 to 3600: --seconds=0'],
  ['--repeat x', '--repeat must be an integer from 1 to 1000: --repeat=x'],
  ['--rate -5', '--rate must be a number from 1 to 1000000000: --rate=-5'],
  ['--rate 5,0', '--rate must be a number from 1 to 1000000000: --rate=0'],
  ['--rate 5,', '--rate must be a value or a comma-separated list: --rate=5,'],
  ['--warm-up-ms 2s', '--warm-up-ms must be an integer from 0 to 60000: --warm-up-ms=2s'],
  ['--json x', 'a sweep does not accept --json: use --out, which writes run.json'],
  ['--out /', '--out must be a new or an empty folder: --out=/'],
] as const) {
  command(`rejects ${args} before anything runs`, async () => {
    const parts = ['tiny', ...args.split(' ')];
    const bench = await sweepCommand(parts, () => {}, place);
    const error = await thrownBy(() => bench?.parseAsync(parts, { from: 'user' }));
    assert.instance(error, UsageError);
    assert.match((error as Error).message, message);
  });
}

command('takes --warm-up-ms for every workload, and adds no knob without it', async () => {
  const defaults: Record<string, number> = { ycsb: 0, processes: 11_000 };
  for (const { name } of builtIns) {
    const valuesOf = async (flag: string) =>
      (await select(name, flag)).points.map(({ knobs }) => knobs.warmUpMs);
    assert.equal(await valuesOf('--warm-up-ms=10,20'), [10, 20], name);
    assert.equal(await valuesOf('--seconds=1'), [defaults[name]], name);
  }
});

command('sets the units from --chains, in every workload that has them', async () => {
  const names = builtIns.filter(({ knobs }) => knobs.some(({ name }) => name === 'units'));
  assert.is(names.map(({ name }) => name).join(), 'append,read,fill,playback,failover,ycsb');
  for (const { name } of names) {
    const { points, remarks } = await select(name, '--replicas=1,3', '--chains=1,2');
    const layouts = points.map(({ knobs }) => `${knobs.chains}×${knobs.replicas}=${knobs.units}`);
    assert.equal([...layouts, ...remarks], ['1×1=1', '2×1=2', '1×3=3', '2×3=6'], name);
    assert.equal(varyingKnobs(points), ['replicas', 'chains'], name);
  }
});

command('suggests --chains for a dropped point, and checks its limits', async () => {
  const hint = /units=2, replicas=3; use --chains, which sets units to chains × replicas$/;
  assert.match((await select('append', '--replicas=1,2,3')).remarks.join(), hint);
  assert.match(String(await thrownBy(() => select('append', '--replicas=3'))), hint);
  assert.equal((await select('append', '--chains=32,33')).remarks, [
    'Left out: units must be an integer from 1 to 64: units=66; --chains sets units to chains × replicas',
  ]);
  const args = ['append', '--chains=1', '--units=2'];
  const bench = (await sweepCommand(args, () => {}))?.exitOverride();
  bench?.configureOutput({ outputError() {} });
  const error = await thrownBy(() => bench?.parseAsync(args, { from: 'user' }));
  assert.match(String(error), /--chains.* cannot be used with .*--units/);
});

command("gives --chains to a user's workload, unless it has its own knob of this name", () => {
  const combine = (knobs: Record<string, number>) => {
    const workload = workloadOf({ name: 'own', knobs, client: () => () => {} }, import.meta.url);
    const { points, leftOut } = combineKnobs(workload, {
      replicas: [2, 3],
      units: [2],
      chains: [5],
    });
    return [...points.map((point) => point.knobs.units), ...leftOut];
  };
  assert.equal(combine({}), [10, 15]);
  assert.equal(combine({ chains: 7 }), [
    2,
    'units must be a multiple of replicas: units=2, replicas=3',
  ]);
});

command('gives a point the number of actor threads that 0 stands for', async () => {
  const usual = actorThreadsFor(availableParallelism());
  const threadsOf = async (flag: string) =>
    (await select('append', flag)).points.map(({ knobs }) => knobs.actorThreads);
  assert.equal(await threadsOf('--seconds=1'), [usual]);
  assert.equal(await threadsOf(`--actor-threads=0,${usual},${usual + 1}`), [usual, usual + 1]);
});

command('explains the aborts in the help of transactions', async () => {
  let text = '';
  const bench = await sweepCommand(['transactions', '--help'], () => {});
  bench?.configureOutput({ writeOut: (part) => (text += part) }).outputHelp();
  assert.match(text, /--link mailbox --window 64 .* priority after two conflicts/s);
});

command('gives each column its own heading, and counts the trials after an interrupt', () => {
  const shape = { workload: 'own', knobs: { keys: [1, 2, 3] }, repeats: 2, trialsDone: 3 };
  const { file } = syntheticRun(shape);
  const figures = { aborted: 1, aborted_percent: 2, lag_ms: 3, lag_bytes: 4, keys: 5, trials_s: 6 };
  const trials = file.trials.map((trial) => ({ ...trial, figures }));
  const [heads, ...rows] = formatSweepResults({ ...file, trials }, 200)
    .trim()
    .split('\n', 4)
    .map((line) => line.trim().split(/ {2,}/));
  assert.is(
    heads.join('|'),
    'keys|trials|aborted|aborted, %|lag_ms|lag_bytes|keys (result)|trials_s',
  );
  assert.is(rows.map(([, count]) => count).join(), '2,1,0');
});

command('makes a point of each target rate, for every workload', async () => {
  for (const { name } of builtIns) {
    const { points } = await select(name, '--rate', '100, 2.5,100');
    assert.equal(
      points.map(({ rate }) => rate),
      [100, 2.5],
      name,
    );
    assert.equal(points[0].knobs, points[1].knobs);
  }
});

command('lets a workload reject one of the target rates', () => {
  const check = (_point: unknown, rate = 0): void => {
    if (rate > 10) throw new UsageError(`too fast: rate=${rate}`);
  };
  assert.equal(combineKnobs({ name: 'slow', check }, { rate: [10, 20] }), {
    points: [{ workload: 'slow', knobs: {}, rate: 10 }],
    leftOut: ['too fast: rate=20'],
  });
});

command('lists the knobs with their defaults and ranges', async () => {
  const bench = await sweepCommand(['tiny', '--help'], () => {}, place);
  const words = bench?.helpInformation().replace(/\s+/g, ' ') ?? '';
  assert.match(words, /--units <list> units \[from 1 to 64\] \(default: 2\)/);
  assert.match(words, /--entry-bytes <list> payload \[from 1 to 1MiB\] \(default: 64\)/);
  assert.match(words, /--fate <list> how it ends \[well or fail or .*\] \(default: well\)/);
});

command("offers the same options for the papers' experiments", async () => {
  const bench = await sweepCommand(['T5', '--help'], () => {});
  const words = bench?.helpInformation().replace(/\s+/g, ' ') ?? '';
  assert.match(words, /--repeat <n> trials of each point, from 1 to 1000 \(default: 5\)/);
  assert.match(words, /--seed <n>/);
});

command('notes when there are more clients than cores', () => {
  const { file } = syntheticRun({ workload: 'append', knobs: { clients: [1, 4] }, repeats: 1 });
  assert.match(formatSweepPlan(file, 1), /^Up to 4 clients compete for 2 cores\.$/m);
  const few = file.points.slice(0, 1);
  assert.not.match(formatSweepPlan({ ...file, points: few }, 1), 'compete for');
});

for (const args of [
  ['playback'],
  ['playback', '--quick', '--json', 'append'],
  ['object-get', 'append-latency'],
  ['--json', 'append'],
  ['append', '--list'],
  ['playback', '--'],
  [],
]) {
  command(`treats "bench ${args.join(' ')}" as experiments`, async () => {
    assert.is(await sweepCommand(args, () => {}), undefined);
  });
}

for (const args of [
  ['playback', '--seconds=1'],
  ['append'],
  ['--out', 'x', 'read'],
  ['--', 'append'],
  ['ycsb', '-P', 'file', '--quick'],
  ['-Pfile', 'ycsb'],
  ['--quick', '--', 'T5'],
  ['T5'],
  ['t5', '--quick'],
]) {
  command(`treats "bench ${args.join(' ')}" as a sweep`, async () => {
    assert.ok(await sweepCommand(args, () => {}));
  });
}

command('builds every valid combination, and explains the omitted ones', () => {
  const { points, leftOut } = combineKnobs(tiny, { units: [2, 4], replicas: [1, 4], ratio: [0] });
  const labels = points.map((point) => labelOf(point, varyingKnobs(points)));
  assert.equal(labels, ['units=2 replicas=1', 'units=4 replicas=1', 'units=4 replicas=4']);
  assert.equal(leftOut, ['--units must be a multiple of --replicas=4: --units=2']);
});

command('rejects too many points', () => {
  const many = Array.from({ length: POINTS_MAX + 1 }, (_, i) => i);
  assert.throws(() => combineKnobs(tiny, { ratio: many }), /a sweep has at most 10000 points/);
});

command('runs each point once per repeat, in a shuffled order that the seed determines', () => {
  const order = orderTrials(20, 3, 7);
  const rounds = [1, 2, 3].map((repeat) =>
    order.filter((trial) => trial.repeat === repeat).map(({ point }) => point),
  );
  for (const round of rounds) {
    assert.equal(
      [...round].sort((a, b) => a - b),
      Array.from({ length: 20 }, (_, i) => i),
    );
  }
  assert.equal(
    order.map(({ repeat }) => repeat),
    [1, 2, 3].flatMap((r) => Array(20).fill(r)),
  );
  assert.not.equal(rounds[0], rounds[1]);
  assert.equal(orderTrials(20, 3, 7), order);
  assert.not.equal(orderTrials(20, 3, 8), order);
});

command('merges notes that differ only in numbers into ranges', () => {
  const notes = [
    'Of 10,000 a second 9,850.5 ended.',
    'Of 10,000 a second 900 ended.',
    'It was full.',
  ];
  assert.equal(mergeNotes(notes.map((note) => ({ notes: [note] }))), [
    'Of 10,000 a second 900 to 9,850.5 ended. (2 trials)',
    'It was full.',
  ]);
});

command('estimates the remaining time from the finished trials', () => {
  let now = 0;
  let text = '';
  const stream = { write: (line: string) => (text += line) };
  const endsMs: Record<string, number> = { a: 2000, b: 160_000 };
  const items = ['a', 'b', ...Array(98).fill('c')];
  for (const { item } of withItemProgress(items, 'trial', String, stream, () => now)) {
    if (item === 'c') break;
    now = endsMs[item];
  }
  assert.is(
    text,
    'trial 1 of 100: a\ntrial 2 of 100, 3 min 18 s left: b\ntrial 3 of 100, 2 h 10 min left: c\n',
  );
});

command.run();
