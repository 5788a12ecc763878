/** Tests reports of synthetic runs: their content, their accuracy, and that the page is self-contained. */
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { suite } from 'uvu';
import * as assert from 'uvu/assert';
import { onlyIf } from '../../shared-memory/testing/amounts.ts';
import { temporaryDirectory } from '../../shared-memory/testing/fixtures.ts';
import { summarizeRun } from '../sweep/measured-run.ts';
import { ResultsFolder } from '../sweep/results-folder.ts';
import { select } from '../sweep/testing/select.ts';
import type { Section } from './chart.ts';
import { knobChart } from './knob-chart.ts';
import { type SyntheticRun, shapes, syntheticRun } from './testing/synthetic-runs.ts';
import { outagesOf } from './timeline-section.ts';
import { writeReport } from './write-report.ts';

const report = suite('write-report');

async function reportOf({ file, histograms }: SyntheticRun): Promise<string> {
  const folder = await ResultsFolder.create(temporaryDirectory());
  for (const [path, text] of histograms) writeFileSync(join(folder.path, path), text);
  await writeReport(folder, file);
  return readFileSync(join(folder.path, 'report.html'), 'utf8');
}

/** Returns the visible text of a page, with normalized spaces. */
function textOf(html: string): string {
  return html
    .replace(/<(script|style)[^>]*>.*?<\/\1>/gs, '')
    .replace(/<[^>]+>/g, ' ')
    .replace(/[\s\u00a0]+/g, ' ')
    .replace(/ ([.,])/g, '$1');
}

function sectionsOf(html: string): Section[] {
  return JSON.parse(/^reportPage\.start\((.*)\);$/m.exec(html)?.[1] ?? '');
}

/** For each shape of a run: the sections of its report, and sentences that the report contains. */
for (const [name, sections, ...sentences] of [
  ['single', 'percentiles', 'Each point was measured once, so differences may be noise.'],
  [
    'interrupted',
    'load knobs percentiles',
    'Incomplete: 28 of 45 trials are missing',
    '3 points with 5 trials, 1 point with 2 trials and 5 points with 0 trials of 1 s each',
    '1 point was measured twice, so differences may be noise.',
  ],
  [
    'rate',
    'knobs percentiles',
    'The target rate of 900 K/s was not reached at 1 of 4 points',
    /The target of 900 K appends\/s was reached with .*; the p99 latency is /,
  ],
  [
    'rates',
    'rates knobs percentiles',
    'The target rate was not reached at 3 of 8 points.',
    'Highest target reached: 800 K appends/s with the direct link; the p99 latency is ',
    /mailbox link: first fell behind at a target of 800,000\/s, and achieved at most 4\d\d K\/s/,
  ],
  [
    'failover',
    'timeline load knobs percentiles',
    'Sequencer killed at 600 ms: no operations for at least 40 ms.',
    'Unit replaced at 900 ms: no pause in operations was detected.',
  ],
] as const) {
  report(`has the sections and findings of the run: ${name}`, async () => {
    const run = syntheticRun(shapes[name]);
    const html = await reportOf(run);
    const ids = sectionsOf(html).map(({ id }) => id);
    assert.is(ids.join(' '), sections);
    const measured = new Set(run.file.trials.map(({ point }) => point));
    assert.is(html.match(/<tr><td/g)?.length, measured.size, 'a row for each point');
    for (const sentence of sentences) assert.match(textOf(html), sentence);
  });
}

report('loads nothing, and has the licenses of its script', async () => {
  const html = await reportOf(syntheticRun(shapes.single));
  assert.match(html, /Content-Security-Policy" content="default-src 'none'/);
  assert.not.match(html, /\b(?:src|href|action)="(?!data:)|@import|\bfetch\(|\bimport\(/);
  for (const name of ['@observablehq/plot', 'd3-scale', 'internmap']) {
    assert.match(html, new RegExp(`^${name} [\\d.]+\\s+Copyright`, 'm'));
  }
});

report('escapes knob values in the HTML, in the script and in the CSV', async () => {
  const store = ['a,"b"', '</script><script>alert(1)</script>"><img src=x>'];
  const html = await reportOf(syntheticRun({ workload: 'append', knobs: { store }, repeats: 2 }));
  assert.not.match(html, /<script>alert|<img/);
  assert.is(html.match(/<\/script/g)?.length, 1);
  assert.equal(sectionsOf(html)[1].charts[0].panels[0].x.ticks, store);
  const lines = decodeURIComponent(/text\/csv.*?,(.*?)"/.exec(html)?.[1] ?? '').split('\r\n');
  assert.match(lines[0], /^workload,store,repeats,rate_per_s_median,rate_per_s_min,/);
  assert.match(lines[1], /^append,"a,""b""",2,\d+/);
});

report('names the point with the highest rate in the headline', async () => {
  const run = syntheticRun({ workload: 'append', knobs: { window: [1, 256, 4] }, repeats: 3 });
  const headline =
    /Highest rate: 1\.0\d M appends\/s with a window of 256; the median latency is 2\d\d µs/;
  assert.match(textOf(await reportOf(run)), headline);
});

report('draws both latencies against the achieved rate, and marks the missed targets', async () => {
  const [{ charts }] = sectionsOf(await reportOf(syntheticRun(shapes.rates)));
  const { panels } = charts[0];
  assert.equal(
    panels.map(({ y }) => y.name),
    ['latency_p50_us', 'latency_p99_us'],
  );
  for (const { curves } of panels) {
    const lines = curves.map(({ name, points }) => {
      const rates = points.map(
        ({ x, isBehind }) => `${Math.floor(Number(x) / 1e5)}${isBehind ? '×' : ''}`,
      );
      return `${name}: ${rates.join(' ')}`;
    });
    assert.equal(lines, ['direct link: 1 4 8 10×', 'mailbox link: 1 4 4× 4×']);
  }
});

report(
  'tells slow calls on schedule from an overload, and explains missing percentiles',
  async () => {
    const { file, histograms } = syntheticRun({
      workload: 'append',
      knobs: { rate: [1000, 1030] },
      repeats: 1,
    });
    // Each call takes 25 ms, and the capacity is 1,000 per second.
    const result = { figures: { rate_per_s: 975 }, tenths: [75, ...Array(9).fill(100)] };
    const trials = file.trials.map((trial) => ({ ...trial, ...result }));
    const text = textOf(await reportOf({ file: { ...file, trials }, histograms }));
    assert.match(text, 'Highest target reached: 1 K appends/s.');
    assert.match(text, 'not reached at 1 of 2 points');
    assert.match(text, 'The charts omit percentiles of 2 of 2 points');
  },
);

report('gives another store one line, without a link', async () => {
  const lists = {
    store: ['postMessage', 'tangolog'],
    link: ['direct', 'mailbox'],
    rate: [100, 200],
  };
  const { file, histograms } = syntheticRun({ workload: 'ycsb', knobs: lists, repeats: 1 });
  const { points } = await select(
    'ycsb',
    ...Object.entries(lists).map(([name, list]) => `--${name}=${list}`),
  );
  const html = await reportOf({
    file: { ...file, points, trials: file.trials.slice(0, 6) },
    histograms,
  });
  assert.equal(sectionsOf(html)[0].charts[0].panels[0].colours, [
    'postMessage',
    'tangolog, direct link',
    'tangolog, mailbox link',
  ]);
  assert.match(
    textOf(html),
    /Fixed: mix a, .*, replicas 2, units 2\. .* Properties recordcount=10000 /,
  );
});

report('ends the percentile curve where fewer than ten values remain', async () => {
  const run = syntheticRun(shapes.single);
  const { count, latency_p50_us: median } = run.file.trials[0].figures;
  const [{ points }] = sectionsOf(await reportOf(run))[0].charts[0].panels[0].curves;
  const above = count / Number(points.at(-1)?.x);
  assert.ok(above >= 10 && above < 15, `${above} values lie above the end`);
  assert.ok(Math.abs(points[2].y / median - 1) < 0.1, 'the third vertex is near the median');
});

/** Adds a warm-up of 500 ms to a run. Its rate was still rising in the last trial. */
function withWarmUps({ file, histograms }: SyntheticRun): SyntheticRun {
  const rates = [250, 500].map((ms) => ({ ms, perSecond: ms / 10 }));
  const trials = file.trials.map((trial, i, { length }) => {
    const warmUp = { rule: 'steady', ms: 500, isRising: i === length - 1, rates } as const;
    return { ...trial, tenths: [5, 7, 4], warmUp };
  });
  return { file: { ...file, seconds: 0.25, trials }, histograms };
}

report('draws the rate over time, and marks a point that was still rising', async () => {
  const run = syntheticRun({ workload: 'append', knobs: { clients: [1, 2] }, repeats: 2 });
  const html = await reportOf(withWarmUps(run));
  assert.match(
    textOf(html),
    /At 1 of 2 points, the rate was still rising .* 500 ms still rising in 1 of 2/,
  );
  const [{ charts }] = sectionsOf(html).filter(({ id }) => id === 'warm-up');
  assert.is(charts.map(({ name }) => name).join(), '2 clients (still rising),1 client');
  const lines = charts[0].panels[0].curves.map(
    ({ name, style, points }) => `${name}, ${style}: ${points.map(({ x, y }) => `${x}=${y}`)}`,
  );
  assert.equal(lines.slice(2), [
    'repeat 2 (still rising), thin: 125=25,375=50,500=60',
    'repeat 2 (still rising), thick: 500=60,600=60,725=80,750=80',
  ]);
});

report('warns of failed and disturbed trials', async () => {
  const { file, histograms } = syntheticRun(shapes.interrupted);
  const [first, second, ...rest] = file.trials;
  const failed = { ...first, figures: {}, histogramFiles: {}, notes: ['This trial failed: x.'] };
  const trials = [failed, { ...second, otherLoad: 0.4 }, ...rest];
  const text = textOf(await reportOf({ file: { ...file, trials }, histograms }));
  assert.match(text, /1 of 45 trials failed and are omitted/);
  assert.match(text, /Other processes used over 10 % of the CPU in 1 of 16 trials, up to 40 %/);
  assert.match(text, /This trial failed: x\./);
});

report('speaks of no medians if a sweep was interrupted after its first repeat', async () => {
  const { file, histograms } = syntheticRun({ ...shapes.interrupted, trialsDone: 45 });
  const trials = file.trials.filter(({ repeat }) => repeat === 1);
  const text = textOf(await reportOf({ file: { ...file, trials }, histograms }));
  assert.match(text, 'Each point was measured once, so differences may be noise.');
  assert.match(text, '9 points with 1 trial of 1 s each');
  assert.not.match(text, /medians|of the repeats/);
});

/** Returns a run of transactions with results of its own, one of which has markup in its name. */
function withAborts(keys: number[]): SyntheticRun {
  const knobs = { clients: [2], keys, window: keys.length > 1 ? [1, 64] : [1] };
  const { file, histograms } = syntheticRun({ workload: 'transactions', knobs, repeats: 1 });
  const trials = file.trials.map((trial) => {
    const count = Number(file.points[trial.point].knobs.keys);
    const own = { aborted: 7, aborted_percent: 400 / count, lag_ms: count, '<img>_bytes': 1 };
    return { ...trial, figures: { ...trial.figures, ...own } };
  });
  return { file: { ...file, trials }, histograms };
}

report('starts with the aborts by keys, and names them even for a single point', async () => {
  const html = await reportOf(withAborts([10, 100]));
  const [{ id, charts }] = sectionsOf(html);
  const [{ x, y, curves }] = charts[0].panels;
  assert.equal([id, x.name, y.name, y.scale], ['aborts', 'keys', 'aborted_percent', 'linear']);
  assert.is(curves[0].points.map((point) => `${point.x}=${point.y}`).join(), '10=40,100=4');
  assert.match(textOf(html), 'Aborted attempts: 4 % to 40 %.');
  assert.match(textOf(await reportOf(withAborts([10]))), 'Aborted attempts: 40 %.');
});

report(
  'draws whole curves over the replicas of one chain, and names the actor threads',
  async () => {
    const { points } = await select('append', '--replicas=1,2,3', '--chains=1', '--clients=1,2');
    const { file, histograms } = syntheticRun({ ...shapes.interrupted, repeats: 1, trialsDone: 6 });
    const html = await reportOf({ file: { ...file, points }, histograms });
    const [, { charts }] = sectionsOf(html);
    const lengths = charts.map(
      ({ name, panels }) => `${name} ${panels[0].curves.map(({ points }) => points.length)}`,
    );
    assert.equal(lengths, ['clients 2,2,2', 'replicas 3,3']);
    assert.match(textOf(html), /Fixed: .* actor threads [1-9]\d*, batch 1, chains 1\./);
  },
);

report('says so if no point has both a result and a knob', () => {
  const run = summarizeRun(syntheticRun(shapes.interrupted).file);
  assert.is(knobChart(run, 'window', 'aborted').caption, 'No point has this result and knob.');
});

report('writes a page for a run that was interrupted before its first trial', async () => {
  const { file, histograms } = syntheticRun({ ...shapes.interrupted, trialsDone: 0 });
  const html = await reportOf({ file, histograms });
  assert.equal(sectionsOf(html), []);
  assert.match(textOf(html), /No trial finished, so there are no results/);
});

report('shows the knobs that exceed the palette as facets with the same scales', async () => {
  const knobs = {
    clients: [1, 2, 4],
    window: [1, 4, 16, 64],
    entryBytes: [64, 256],
    units: [2, 4],
  };
  const html = await reportOf(syntheticRun({ workload: 'append', knobs, repeats: 1 }));
  const [two, four] = sectionsOf(html)[0].charts[0].panels;
  assert.equal([two.note, four.note], ['2 units', '4 units']);
  assert.equal([two.x, two.y, two.colours], [four.x, four.y, four.colours]);
  assert.is(two.curves[1].name, '1 client, entries of 256 B');
  assert.is(two.curves.flatMap(({ points }) => points).length, 3 * 4 * 2);
});

report('finds the longest outage between one event and the next', () => {
  const events: Record<number, string> = { 3: 'a', 6: 'b', 9: 'c' };
  const rows = [5, 0, 5, 0, 0, 5, 0, 0, 0, 5, 5].map((operations, index) => {
    return { ms: (index + 1) * 10, operations, event: events[index] };
  });
  const outages = outagesOf(rows).map(({ event, atMs, ms }) => `${event} ${atMs} ${ms}`);
  assert.equal(outages, ['a 30 20', 'b 60 30', 'c 90 0']);
});

const chromium = (process.env.PATH ?? '')
  .split(delimiter)
  .flatMap((folder) =>
    ['chromium', 'chromium-browser', 'google-chrome'].map((name) => join(folder, name)),
  )
  .find((path) => existsSync(path));

/** With these flags, Chromium opens no connections. Its sandbox does not work for root. */
const FLAGS = [
  ...['--headless', '--disable-gpu', '--disable-quic', '--no-first-run', '--disable-sync'],
  ...['--disable-background-networking', '--disable-component-update', '--enable-logging=stderr'],
  ...(process.getuid?.() === 0 ? ['--no-sandbox'] : []),
];

/** Resolves to the DOM after the scripts have run (`stdout`), and to the browser's log (`stderr`). */
function open(page: string) {
  const folder = temporaryDirectory();
  const path = join(folder, 'report.html');
  writeFileSync(path, page);
  const args = [...FLAGS, `--user-data-dir=${folder}`, '--dump-dom', pathToFileURL(path).href];
  return promisify(execFile)(chromium ?? '', args, { timeout: 300_000, maxBuffer: 2 ** 26 });
}

const inBrowser = onlyIf(chromium !== undefined, report);

inBrowser('is drawn without console messages', async () => {
  const { stdout, stderr } = await open(await reportOf(withWarmUps(syntheticRun(shapes.failover))));
  assert.is(stdout.match(/<g aria-label="tip"/g)?.length, 5, 'one chart of each section is drawn');
  assert.match(stdout, 'aria-description="still rising"');
  assert.match(stdout, '>sequencer killed</text>');
  assert.not.match(stderr, /CONSOLE/);
});

inBrowser('draws a cross for each point that fell behind', async () => {
  const { stdout, stderr } = await open(await reportOf(syntheticRun(shapes.rates)));
  const [section] = /<section id="rates">.*?<\/section>/s.exec(stdout) ?? [''];
  const marks = section.match(/aria-description="fell behind".*?<\/g>/g) ?? [];
  assert.equal(
    marks.map((mark) => mark.match(/<path/g)?.length),
    [1, 2, 1, 2],
  );
  assert.not.match(stderr, /CONSOLE/);
});

inBrowser('draws every result against every knob', async () => {
  const page = (await reportOf(withAborts([10, 100]))).replace(/<meta http-equiv[^>]+>/, '');
  const { stdout, stderr } = await open(`${page}<script>
    const [results, knobs] = document.querySelectorAll('#knobs select');
    const seen = [];
    for (const result of results.options) for (const knob of knobs.options) {
      result.selected = knob.selected = true;
      (knob.index ? knobs : results).dispatchEvent(new Event('change'));
      const plot = document.querySelector('#knobs .plot');
      seen.push(result.text + ': ' + plot.ariaLabel + ' ' + plot.querySelectorAll('circle').length);
    }
    document.title = seen.join('|');
  </script>`);
  const expected = [
    ...['rate: Transactions', 'median latency: Median latency', 'p99 latency: P99 latency'],
    ...[
      'count: Count',
      'aborted: Aborted',
      'aborted, %: Aborted',
      'lag: Lag',
      '&lt;img&gt;: &lt;img&gt;',
    ],
  ].flatMap((chart) => [`${chart} by keys 4`, `${chart} by window 4`]);
  assert.equal(/<title>(.*?)<\/title>/.exec(stdout)?.[1].split('|'), expected);
  assert.not.match(stderr, /CONSOLE/);
});

inBrowser('fits the width of a phone even with a very long word', async () => {
  const knobs = { clients: [1, 2], store: ['tangolog', 'x'.repeat(200)] };
  const { file, histograms } = syntheticRun({ workload: 'objects', knobs, repeats: 1 });
  Object.assign(file.trials[0].figures, { ['y'.repeat(200)]: 1 });
  const page = (await reportOf({ file, histograms }))
    .replace(/<meta http-equiv[^>]+>/, '')
    .replace('<body>', '<body style="width: 360px">');
  const { stdout } = await open(
    `${page}<script>document.title = document.body.scrollWidth</script>`,
  );
  assert.match(stdout, '<title>360</title>');
});

report.run();
