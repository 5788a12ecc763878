/** Tests reports of synthetic runs: their content, their accuracy, and that the page is self-contained. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import type { RunTrial } from '../sweep/run-file.ts';
import type { KnobValue } from '../sweep/trial.ts';
import type { Figure } from './plot.ts';
import {
  type SyntheticRun,
  shapes,
  syntheticRun,
  writeHistograms,
} from './testing/synthetic-runs.ts';
import { writeReport } from './write-report.ts';

const report = suite('report of a sweep');
let folder = '';

report.before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'tangolog-report-'));
});

report.after(() => rm(folder, { recursive: true, force: true }));

async function reportOf(run: SyntheticRun): Promise<string> {
  const place = await mkdtemp(join(folder, 'run-'));
  await writeHistograms(place, run);
  await writeReport(place, run.file);
  return readFile(join(place, 'report.html'), 'utf8');
}

const made = new Map<keyof typeof shapes, SyntheticRun>();

/** Caches the runs, because their histograms take longer to build than the reports. */
function madeUp(name: keyof typeof shapes): SyntheticRun {
  const run = made.get(name) ?? syntheticRun(shapes[name]);
  made.set(name, run);
  return run;
}

/** Returns the visible text of a page, with normalized spaces. */
function textOf(html: string): string {
  return html
    .replace(/<(script|style)[^>]*>.*?<\/\1>/gs, '')
    .replace(/<[^>]+>/g, ' ')
    .replace(/[\s\u00a0]+/g, ' ')
    .replace(/ ([.,])/g, '$1');
}

function sectionsOf(html: string): string[] {
  return Array.from(html.matchAll(/<section class="figure" id="(\w+)"/g), ([, id]) => id);
}

/** Builds a run along one knob. `rates` has one rate per repeat, and `latency` is in microseconds. */
function runOf(
  knob: string,
  points: readonly { value: KnobValue; rates: readonly number[]; latency?: number }[],
): SyntheticRun {
  const values = points.map(({ value }) => value);
  const repeats = points[0].rates.length;
  const { file } = syntheticRun({
    workload: 'append',
    knobs: { [knob]: values },
    repeats,
    trialsDone: 1,
  });
  const trials = points.flatMap(({ rates, latency = 10 }, point) =>
    rates.map((rate, index): RunTrial => {
      const figures = { rate_per_s: rate, latency_p50_us: latency * (1 + index / 100) };
      return { ...file.trials[0], point, repeat: index + 1, figures, histogramFiles: {} };
    }),
  );
  return { file: { ...file, trials }, histograms: new Map() };
}

for (const [name, sections] of [
  ['append', ['load', 'knobs', 'percentiles']],
  ['rate', ['knobs', 'percentiles']],
  ['failover', ['timeline', 'load', 'knobs', 'percentiles']],
  ['single', ['percentiles']],
  ['interrupted', ['load', 'knobs', 'percentiles']],
] as const) {
  report(`has the expected sections for the run: ${name}`, async () => {
    const html = await reportOf(madeUp(name));
    assert.equal(sectionsOf(html), sections);
    const measured = new Set(madeUp(name).file.trials.map(({ point }) => point));
    assert.is(
      html.match(/<tr><t[hd] (?:scope="row" )?data-value/g)?.length,
      measured.size,
      'a row for each point',
    );
  });
}

report('fetches nothing, and lets no other script run', async () => {
  const html = await reportOf(madeUp('append'));
  assert.match(html, /Content-Security-Policy" content="default-src 'none'/);
  assert.not.match(html, /\b(?:src|href|action)="(?!data:|#)/);
  assert.not.match(html, /@import|url\(|\bfetch\(|XMLHttpRequest|WebSocket|\bimport\(/);
  // uPlot's license notice contains its URL.
  const addresses = new Set(html.match(/https?:\/\/[^\s"')]+/g));
  assert.equal([...addresses], ['https://github.com/leeoniya/uPlot']);
  assert.match(html, /Permission is hereby granted, free of charge/);
});

report('escapes knob values that contain HTML', async () => {
  const evil = '</script><script>alert(1)</script>"><img src=x>';
  const run = syntheticRun({ workload: 'append', knobs: { store: ['a&b', evil] }, repeats: 2 });
  const html = await reportOf(run);
  assert.not.match(html, /<script>alert|<img/);
  assert.is(html.match(/<script/g)?.length, 3);
  assert.ok(html.includes('&lt;/script&gt;&lt;script&gt;alert(1)'));
  const [, data] = /id="figures">(.*?)<\/script>/s.exec(html) ?? [];
  assert.ok(JSON.stringify(JSON.parse(data)).includes('<script>alert(1)'));
});

report('names the point with the highest rate in the headline', async () => {
  const text = textOf(
    await reportOf(
      runOf('window', [
        { value: 1, rates: [100e3, 101e3, 102e3, 103e3], latency: 10 },
        { value: 64, rates: [1.88e6, 1.9e6, 1.91e6, 1.92e6], latency: 33 },
        { value: 256, rates: [1.89e6, 1.9e6, 1.92e6, 1.93e6], latency: 120 },
      ]),
    ),
  );
  assert.match(
    text,
    /Highest rate: 1\.91 M appends\/s with a window of 256; the median latency is 122 µs\./,
  );
});

report('ends the percentile curve where fewer than ten values remain', async () => {
  const { file, histograms } = madeUp('single');
  const { count } = file.trials[0].figures;
  assert.ok(count > 1e5 && count < 1e6, 'ten are beyond 99.99 %, fewer beyond 99.999 %');
  const html = await reportOf({ file, histograms });
  const [, data] = /id="figures">(.*?)<\/script>/s.exec(html) ?? [];
  const [{ views }] = JSON.parse(data) as Figure[];
  const last = views[0].panels[0].curves[0].line.at(-1)?.x ?? 0;
  assert.ok(last >= 99.99 && last < 99.999, `the curve ends at ${last} %`);
  assert.match(textOf(html), /Each point was measured once, so differences may be noise/);
});

report('warns of points that missed the target rate', async () => {
  const text = textOf(await reportOf(madeUp('rate')));
  assert.match(text, /The target rate of 900 K\/s was not reached at 1 of 4 points/);
  assert.match(text, /The target of 900 K appends\/s was reached with .*; the p99 latency is /);
});

report('reports how long service stopped after a failure', async () => {
  const text = textOf(await reportOf(madeUp('failover')));
  assert.match(text, /Sequencer killed at 600 ms: no operations for at least 40\.?0? ms\./);
  assert.match(text, /Unit replaced at 900 ms: no pause in operations was detected\./);
});

report('warns of missing, failed and disturbed trials', async () => {
  const { file, histograms } = madeUp('interrupted');
  const [first, second, ...rest] = file.trials;
  const failed = { ...first, figures: {}, histogramFiles: {}, notes: ['This trial failed: x.'] };
  const trials = [failed, { ...second, otherLoad: 0.4 }, ...rest];
  const text = textOf(await reportOf({ file: { ...file, trials }, histograms }));
  assert.match(text, /Incomplete: 28 of 45 trials are missing/);
  assert.match(text, /1 of 45 trials failed and are omitted/);
  assert.match(text, /Other processes used over 10 % of the CPU in 1 of 16 trials, up to 40 %/);
  assert.match(text, /This trial failed: x\./);
});

report('writes a page for a run that was interrupted before its first trial', async () => {
  const { file, histograms } = syntheticRun({ ...shapes.interrupted, trialsDone: 0 });
  const html = await reportOf({ file, histograms });
  assert.equal(sectionsOf(html), []);
  assert.match(textOf(html), /No trial finished, so there are no results/);
});

report('adds filters if there are many curves', async () => {
  const knobs = {
    clients: [1, 2, 4],
    window: [1, 4, 16, 64],
    entryBytes: [64, 256],
    units: [2, 4, 6],
  };
  const html = await reportOf(syntheticRun({ workload: 'append', knobs, repeats: 1 }));
  assert.match(html, /<fieldset class="filter"><legend>Entry bytes<\/legend>/);
  const [, legend] = /<ul class="legend">(.*?)<\/ul>/s.exec(html) ?? [];
  assert.match(
    textOf(legend),
    /^ ?1 client 2 clients 4 clients ?$/m,
    'the legend names only the knob that varies',
  );
});

report.run();
