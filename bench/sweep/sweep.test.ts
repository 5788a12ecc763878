/** Runs complete sweeps over a trivial workload, with each trial in its own process. */

import { spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { extname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import Papa from 'papaparse';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { until, within } from '../../shared-memory/testing/within.ts';
import { ResultsFolder } from './results-folder.ts';
import type { RunFile } from './run-file.ts';
import { runSweep, type Sweep, type SweepContext } from './sweep.ts';
import { formatSweepResults } from './sweep-output.ts';
import { select } from './testing/select.ts';
import { PIDS_FILE } from './testing/tiny-workloads.ts';
import type { KnobValue } from './trial.ts';

const WORKLOADS = new URL(`./testing/tiny-workloads${extname(import.meta.url)}`, import.meta.url);
const SWEEP_MS_MAX = 120_000;

const sweeps = suite('sweep');

let folder = '';
let out = '';
let pids = '';
sweeps.before.each(() => {
  folder = temporaryDirectory();
  out = join(folder, 'results');
  pids = join(folder, 'pids');
});
sweeps.after.each(() => {
  delete process.env[PIDS_FILE];
});

type Knobs = Readonly<Record<string, KnobValue>>;

type Plan = Omit<Sweep, 'folder'>;

function sweepOf(points: readonly Knobs[], repeats = 1): Plan {
  return {
    points: points.map((knobs) => ({ workload: 'tiny', knobs })),
    seconds: 0.1,
    repeats,
    seed: 1,
    command: ['bench', 'tiny'],
  };
}

async function run(plan: Plan, context: SweepContext = {}, escapesFormulas?: boolean) {
  const said = { text: '', progress: '' };
  const sweep = { ...plan, folder: await ResultsFolder.create(out, escapesFormulas) };
  const done = runSweep(sweep, {
    workloads: WORKLOADS,
    measureCoreToCoreNs: async () => 50,
    print: (line) => (said.text += `${line}\n`),
    progress: { write: (line) => (said.progress += line) },
    ...context,
  });
  const { exitCode: code } = await within(SWEEP_MS_MAX, 'the sweep', done);
  const file: RunFile = JSON.parse(readFileSync(join(out, 'run.json'), 'utf8'));
  return { code, ...said, run: file };
}

sweeps('escapes text that a spreadsheet would run, unless that is turned off', async () => {
  for (const prefix of ["'", '']) {
    out = join(folder, `results${prefix.length}`);
    const plan = sweepOf([{ units: 2, fate: 'well', '=name': '@word', offset: -1 }]);
    const { progress } = await run(plan, {}, prefix !== '');
    const [head, row] = readFileSync(join(out, 'results.csv'), 'utf8').split('\r\n');
    assert.match(head, `,${prefix}=name,`);
    assert.match(row, `,${prefix}@word,-1,`);
    const report = readFileSync(join(out, 'report.html'), 'utf8').replaceAll('&#39;', "'");
    assert.match(report, encodeURIComponent(`,${prefix}@word,-1,`));
    assert.is(progress.split('--no-escape-formulas').length - 1, prefix.length);
  }
});

sweeps('writes every trial to the folder, and prints the medians of all points', async () => {
  const points = [
    { units: 2, fate: 'well' },
    { units: 4, fate: 'well' },
  ];
  const { code, text, progress, run: found } = await run(sweepOf(points, 2));
  assert.is(code, 0, text + progress);
  assert.match(text, /^units +rate +warm-up +latency p50$/m);
  assert.match(text, /^ +2 +2.00 K\/s \(2.00 K\/s–2.00 K\/s\) +1.50 s +2 µs$/m);
  assert.match(text, /^ +4 .* 1.50 s, still rising in 1 of 2 +4 µs$/m);
  assert.match(text, /^At 1 of 2 points, the rate was still rising/m);
  const trials = found.trials.map((trial) =>
    trial.repeat === 1 ? { ...trial, figures: { ...trial.figures, latency_p999_us: 9 } } : trial,
  );
  assert.match(formatSweepResults({ ...found, trials }, 200), / 2 µs +9 µs in 1 of 2 trials$/m);
  assert.match(text, /^It did next to nothing\.$/m);
  assert.match(progress, /^trial 1 of 4: units=\d, repeat 1\ntrial 2 of 4, \d+ s left: /);
  assert.equal(readdirSync(out).sort(), [
    'histograms',
    'report.html',
    'results.csv',
    'run.json',
    'timeline.csv',
  ]);
  const [heads, ...rows] = readFileSync(join(out, 'results.csv'), 'utf8').split('\r\n');
  assert.is(
    heads,
    'workload,units,fate,point,repeat,rate_per_s,latency_p50_us,target_rate_per_s,other_load,' +
      'is_still_rising,warmed_up_ms',
  );
  const shares = rows.sort().map((row) => row.replace(/,,[\d.]+/, ',,share'));
  assert.equal(shares, [
    '',
    'tiny,2,well,0,1,2001,2,,share,0,1000',
    'tiny,2,well,0,2,2002,2,,share,0,2000',
    'tiny,4,well,1,1,4001,4,,share,0,1000',
    'tiny,4,well,1,2,4002,4,,share,1,2000',
  ]);
  assert.match(readFileSync(join(out, 'timeline.csv'), 'utf8'), /,10,3,"a ""unit"", killed"\r\n/);
  assert.is(found.coreToCoreNs, 50);
  assert.is(found.trials.length, 4);
  for (const { point, repeat, histogramFiles } of found.trials) {
    assert.equal(histogramFiles, { latency: `histograms/${point}-${repeat}-latency.hgrm` });
    // The values are in microseconds.
    const lowest = point === 0 ? / 2\.000 0\.0000/ : / 4\.\d+ 0\.0000/;
    assert.match(readFileSync(join(out, histogramFiles.latency), 'utf8'), lowest);
  }
});

sweeps('records a single target rate for the whole run too', async () => {
  const plan = sweepOf([{ units: 2, fate: 'well' }]);
  const { run: found } = await run({ ...plan, points: [{ ...plan.points[0], rate: 50 }] });
  assert.is(found.rate, 50);
});

sweeps('runs YCSB on both links at each target rate, and records its properties', async () => {
  const args =
    '-p recordcount=50 -p fieldcount=3 --mix a --link direct,mailbox --rate 100,1000000000';
  const { points } = await select('ycsb', ...args.split(' '), '--warm-up-ms', '10');
  const workloads = new URL(`../workloads/workloads${extname(import.meta.url)}`, import.meta.url);
  const { code, text, progress, run: found } = await run({ ...sweepOf([]), points }, { workloads });
  assert.is(code, 0, progress);
  assert.match(
    text,
    /^Properties: recordcount=50 fieldcount=3 fieldlength=100 readproportion=0.5 /m,
  );
  assert.match(text, /^link +target_rate +rate /m);
  assert.equal(found.points, points);
  assert.is(found.rate, undefined);
  const { data } = Papa.parse<Record<string, string>>(
    readFileSync(join(out, 'results.csv'), 'utf8').trim(),
    { header: true },
  );
  assert.equal(data.map((row) => `${row.link} ${row.target_rate_per_s}`).sort(), [
    'direct 100',
    'direct 1000000000',
    'mailbox 100',
    'mailbox 1000000000',
  ]);
  for (const { warmUp } of found.trials)
    assert.equal([warmUp?.rule, warmUp?.rates.length], [10, 2]);
  // The schedule of the low rate has 10 calls, or 11 after a rounding error.
  for (const { point, figures, notes } of found.trials) {
    if (points[point].rate === 100) assert.ok(figures.count <= 11, `count=${figures.count}`);
    else assert.match(notes.join(), 'The target was 1,000,000,000 operations per second');
  }
});

sweeps('continues after failed trials, and reports why they failed', async () => {
  const fates = ['fail', 'die', 'crash', 'well'];
  const { code, text, progress, run: found } = await run(sweepOf(fates.map((fate) => ({ fate }))));
  assert.is(code, 1);
  const notes = found.trials.map(({ point, notes: [note] }) => `${fates[point]}: ${note}`);
  assert.equal(notes.sort(), [
    'crash: This trial exited with code 1: Error: not caught.',
    'die: This trial was killed by SIGKILL.',
    'fail: This trial failed: requested failure.',
    'well: It did next to nothing.',
  ]);
  assert.match(progress, /^The trial fate=fail, repeat 1 failed: requested failure\.$/m);
  assert.match(text, /^die +- +-$/m);
  assert.ok(existsSync(join(out, 'report.html')), progress);
});

sweeps('runs a trial again with the short warm-up if it runs out of space', async () => {
  const path = join(folder, 'grows.mjs');
  // Only the first trial fails. The workload's own knob does not set the warm-up.
  const source = `import fs from 'node:fs';
    export default { name: 'tiny', knobs: { warmUpMs: 9 }, settings: () => ({ log: false }), client() {
      const seen = new URL('seen', import.meta.url);
      if (fs.existsSync(seen)) return () => {};
      fs.writeFileSync(seen, '');
      return () => Promise.reject(Object.assign(new Error('full'), { code: 'ERR_LOG_FULL' }));
    } };`;
  writeFileSync(path, source);
  const {
    code,
    text,
    run: found,
  } = await run(sweepOf([{ warmUpMs: 9 }]), { workloads: pathToFileURL(path) });
  assert.equal([code, found.trials[0].warmUp?.rule], [0, 'short']);
  assert.match(text, /^The warm-up was short, .*^A trial failed with ERR_LOG_FULL and ran again/ms);
});

sweeps('kills a trial that hangs', async () => {
  const place = { deadlineMs: 200 };
  const { code, run: found } = await run(sweepOf([{ fate: 'block' }]), place);
  assert.is(code, 1);
  assert.equal(found.trials[0].notes, ['This trial timed out after 0.2 s and was killed.']);
});

/** Returns the process ids of the trial and its child. The list is empty until the trial runs. */
function startedPids(): number[] {
  if (!existsSync(pids)) return [];
  return readFileSync(pids, 'utf8').split(/\s+/).filter(Boolean).map(Number);
}

function isGone(pid: number): boolean {
  try {
    process.kill(pid, 0);
    // A zombie has exited but still has its process id.
    return / Z /.test(readFileSync(`/proc/${pid}/stat`, 'latin1'));
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EPERM';
  }
}

sweeps(
  'kills the trial and its children on an interrupt, and still writes the report',
  async () => {
    process.env[PIDS_FILE] = pids;
    const ended = run(sweepOf([{ fate: 'wait' }]));
    await until('the trial runs', () => startedPids().length === 2);
    process.kill(process.pid, 'SIGINT');
    const { code, text, run: found } = await ended;
    assert.is(code, 130);
    assert.match(text, /^Interrupted/m);
    assert.equal(found.trials, []);
    assert.ok(existsSync(join(out, 'report.html')), text);
    await until('no process is left', () => startedPids().every(isGone));
  },
);

sweeps('leaves no process behind if the sweep itself is killed', async () => {
  const sweep = JSON.stringify(sweepOf([{ fate: 'block' }]));
  const module = new URL(`./sweep${extname(import.meta.url)}`, import.meta.url).href;
  const program = join(folder, 'program.mjs');
  const text = `
    import { runSweep } from ${JSON.stringify(module)};
    const workloads = new URL(${JSON.stringify(WORKLOADS.href)});
    await runSweep(${sweep}, { workloads, measureCoreToCoreNs: async () => 50 });`;
  writeFileSync(program, text);
  const parent = spawn(process.execPath, [program], {
    stdio: 'ignore',
    env: { ...process.env, [PIDS_FILE]: pids },
  });
  try {
    await until('the trial runs', () => startedPids().length === 2);
  } finally {
    parent.kill('SIGKILL');
  }
  await until('no process is left', () => startedPids().every(isGone));
});

sweeps.run();
